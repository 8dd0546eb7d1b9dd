// Locks that several hold: the flags that ask for them, and how they are shown.
import { Option } from 'commander'
import type { ShareOptions } from '../client/shared/types.ts'
import type { Holder, LockSummary } from './connection.ts'
import { permitsMax } from '../client/shared/options.ts'
import { count } from './flags.ts'

export interface ShareFlags {
  readonly shared?: true
  readonly limit?: number
  readonly permits?: number
}

export function shareOptions(): readonly Option[] {
  return [
    new Option('--shared', 'holds the lock beside others who use --shared, as readers do').conflicts('limit'),
    new Option(
      '--limit <count>',
      'holds the lock beside others, up to so many; all must use the same number',
    ).argParser(count({ min: 1, max: permitsMax })),
    new Option('--permits <count>', 'counts as so many of --limit (default: 1)').argParser(
      count({ min: 1, max: permitsMax }),
    ),
  ]
}

export function shareOf({ shared, limit, permits }: ShareFlags): ShareOptions {
  return { ...(shared === true ? { mode: 'shared' } : {}), limit, permits }
}

/** Names a holder or waiter. The authenticated identity comes first, because a client can choose any owner name. */
export function whoText({ owner, session, identity }: Pick<Holder, 'owner' | 'session' | 'identity'>): string {
  const name = owner ?? session
  if (identity === undefined) return name ?? 'somebody'
  return name === null ? identity : `${identity} (${name})`
}

/** Names the first holder of a lock and counts the others. */
export function holderText({ holders, holderCount = holders.length }: LockSummary): string {
  const first = whoText(holders[0] ?? { owner: null, session: null })
  return holderCount > 1 ? `${first} and ${holderCount - 1} more` : first
}

/** Describes the mode of a holder or waiter: exclusive, shared, or a number of semaphore permits. */
export function modeText({ mode = 'exclusive', permits = 0, limit = 0 }: Mode): string {
  if (limit === 0) return mode
  return permits === 1 ? `1 permit of ${limit}` : `${permits} permits of ${limit}`
}

interface Mode {
  readonly mode?: string | undefined
  readonly permits?: number | undefined
  readonly limit?: number | undefined
}
