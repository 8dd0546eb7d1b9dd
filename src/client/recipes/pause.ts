// Pauses a lock or a prefix, and then optionally revokes its holders and waits until none is left. The cluster makes no
// new grant in the meantime, so one pass over the locks is enough for each step.
import { isSameScope, requestedScope, scopeOfPause } from '../../base/name-scope.ts'
import type { OperationOptions, Operations } from '../calls/operations.ts'
import type { LockPage } from '../calls/responses.ts'
import { elapsedMs } from '../runtime/clock.ts'
import type { Time } from '../runtime/clock.ts'
import { HoldfastError, isHoldfastError } from '../types/errors.ts'
import type { Holder, Pause } from '../types/status.ts'
import type { PauseOptions, PauseResult } from '../types/pauses.ts'
import { sleep } from '../runtime/stop-signal.ts'

type HeldLock = LockPage['locks'][number]
type Options = Omit<PauseOptions, 'signal'> &
  OperationOptions & {
    /** Called when the pause is in effect, before its holders are revoked or awaited. */
    readonly onPaused?: (pause: Omit<PauseResult, 'revoked'>) => Promise<void>
  }

interface PauseDeps {
  readonly operations: Operations
  readonly environment: Time
}

const pollIntervalMs = 250
/** The locks of one page are revoked concurrently. */
const pageSize = 100
/** The most grants that one revocation without a token covers. */
const revokedPerCall = 2000

export async function pauseScope(deps: PauseDeps, scope: string, options: Options): Promise<PauseResult> {
  const pause = await deps.operations.pause(requestedScope({ scope, exact: options.exact }), options)
  await options.onPaused?.(pause)
  const revoked = options.revoke === true ? await revokeHolders(deps, pause, options) : 0
  if ((options.waitMs ?? 0) > 0) await waitForHolders(deps, pause, options)
  return { ...pause, revoked }
}

/** A holder that cannot be revoked does not spare the others. Its error is thrown at the end. */
async function revokeHolders({ operations }: PauseDeps, pause: Pause, options: Options): Promise<number> {
  let revoked = 0
  const failures: { readonly lock: string; readonly error: HoldfastError }[] = []
  const revoke = async (lock: string, token?: number): Promise<void> => {
    await operations.revoke(lock, { ...options, token }).catch((error: unknown) => {
      if (!isHoldfastError(error) || !['token_stale', 'redis_key', 'forbidden'].includes(error.code)) throw error
      if (error.code !== 'token_stale') failures.push({ lock, error })
    })
  }
  const revokeAll = async ({ lock, holders, holderCount = holders.length }: HeldLock): Promise<void> => {
    const working = holders.filter((holder) => isWorking(holder) && holder.revoked !== true)
    revoked += working.length + holderCount - holders.length
    // A token cannot affect a later holder, should the pause end now. But a listing has only the first tokens.
    if (holderCount === holders.length) for (const { token } of working) await revoke(lock, token)
    else for (let left = holderCount; left > 0; left -= revokedPerCall) await revoke(lock)
  }
  for await (const locks of heldLocks(operations, pause, options)) {
    const resumed = locks.find((lock) => lock.pause === undefined)
    if (resumed !== undefined) throw stillHeld(`the pause of ${pause.scope} has ended`, resumed)
    await Promise.all(locks.map(revokeAll))
  }
  const [first] = failures
  if (first === undefined) return revoked
  const { code, message, details } = first.error
  const others = failures.length === 1 ? '' : ` and ${failures.length - 1} more`
  throw new HoldfastError(
    code,
    `${message}. ${pause.scope} is paused, but ${first.lock}${others} could not be revoked`,
    {
      details,
      cause: first.error,
    },
  )
}

async function waitForHolders({ operations, environment }: PauseDeps, pause: Pause, options: Options): Promise<void> {
  const { waitMs = 0, signal } = options
  const from = environment.clock.now()
  for await (const locks of heldLocks(operations, pause, options)) {
    for (const [index, listed] of locks.entries()) {
      const read = (): Promise<HeldLock> => operations.lock(listed.lock, options)
      // The wait for the first lock has outdated the other rows of the page.
      for (let lock = index === 0 ? listed : await read(); isHeld(lock); lock = await read()) {
        const leftMs = waitMs - elapsedMs({ from, to: environment.clock.now() })
        if (lock.pause === undefined) throw stillHeld(`the pause of ${pause.scope} has ended`, lock)
        if (leftMs <= 0) throw stillHeld(`${pause.scope} stays paused`, lock)
        await sleep(environment, { delayMs: Math.min(pollIntervalMs, leftMs), signal })
      }
    }
  }
  // If the pause has ended in between, a lock that was found free may have been granted again.
  const pauses = await operations.pauses(options)
  const scope = scopeOfPause(pause)
  if (!pauses.some((each) => isSameScope(scopeOfPause(each), scope) && each.pausedAt === pause.pausedAt))
    throw new HoldfastError('wait_timeout', `wait_timeout: the pause of ${pause.scope} ended during the wait`)
}

function stillHeld(what: string, { lock, holders, queueLength }: HeldLock): HoldfastError {
  const details = { lock, holders, queueLength }
  return new HoldfastError('wait_timeout', `wait_timeout: lock ${lock} is still held, and ${what}`, { details })
}

/** Yields the locks of the scope that have holders, page by page. */
async function* heldLocks(
  operations: Operations,
  pause: Pause,
  options: OperationOptions,
): AsyncGenerator<readonly HeldLock[], void> {
  const { name, isPrefix } = scopeOfPause(pause)
  if (!isPrefix) return yield [await operations.lock(name, options)].filter(isHeld)
  const query = { prefix: name, limit: pageSize }
  let cursor: string | null = null
  do {
    const page: LockPage = await operations.locks(cursor === null ? query : { cursor, ...query }, options)
    yield page.locks.filter(isHeld)
    cursor = page.cursor
  } while (cursor !== null)
}

function isHeld({ holders, holderCount = holders.length }: HeldLock): boolean {
  return holders.some(isWorking) || holderCount > holders.length
}

/** A cooldown is listed like a holder. */
function isWorking({ mode }: Holder): boolean {
  return mode !== 'resting'
}
