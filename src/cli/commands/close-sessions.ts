// `close-sessions`: revokes sessions, or with `--force` closes them at once. All sessions are selected before any is
// ended, so a program that replaces each of its sessions cannot keep the command running forever.
import { InvalidArgumentError } from 'commander'
import type { Command } from 'commander'
import { isHoldfastError } from '../../client/internal.ts'
import type { Operations } from '../../client/internal.ts'
import { forEachConcurrently } from '../common/concurrency.ts'
import { readPages, withCluster } from '../common/connection.ts'
import type { Cluster } from '../common/connection.ts'
import { Failure, failureOf } from '../common/failures.ts'
import { withExamples } from '../common/flags.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import { requireOneCluster } from '../common/nodes.ts'
import { tableLines } from '../output/table.ts'
import type { SessionSummary } from '../output/lock-tables.ts'

interface CloseFlags extends ConnectionFlags {
  readonly identity?: string
  readonly name?: string
  readonly owner?: string
  readonly prefix?: string
  readonly holding?: string
  readonly reason?: string
  readonly force: boolean
  readonly dryRun: boolean
}

/** A session without its metadata, which could add up to gigabytes over all sessions. */
type SelectedSession = Pick<SessionSummary, 'session' | 'name' | 'identity' | 'requests'>

export function addCloseSessions(program: Command): void {
  const command = withExamples(
    program.command('close-sessions'),
    'holdfast close-sessions --prefix worker-7: --dry-run  # list the matching sessions',
    'holdfast close-sessions --identity billing',
    'holdfast close-sessions --force s-42 s-43             # their clients have stopped',
  )
    .summary('revoke sessions, so that their locks pass on safely')
    .description(
      'Revoke the sessions that match all given filters. Their clients can no longer renew them. A connected Holdfast client is notified at once, and any other finds out when it next renews. Each lock stays held until it is released or its session expires. Locks without a session are not affected; use `holdfast revoke` or wait for their TTL.',
    )
    .argument('[sessions...]', 'session IDs')
    .option(
      '--force',
      'close the sessions at once; their locks pass on (after any lock delay) although a client may still be working',
      false,
    )
    .option('--identity <identity>', 'select sessions that this authenticated identity opened', notEmpty)
    .option('--name <name>', 'select sessions with this name, which any client can choose', notEmpty)
    .option(
      '--owner <name>',
      'select sessions of this identity, and sessions with this name that have no identity',
      notEmpty,
    )
    .option('--prefix <text>', 'select sessions whose names start with this text', notEmpty)
    .option('--holding <prefix>', 'select sessions that hold or wait for a lock with this prefix', notEmpty)
    .option('--reason <text>', 'reason to record in the audit log and, without --force, to send to the holders')
    .option('--dry-run', 'list the matching sessions without ending them', false)
  withCluster(command, closeSessions)
}

/** Rejects an empty filter, so that an unset shell variable does not select every session. */
function notEmpty(text: string): string {
  if (text === '') throw new InvalidArgumentError('The value must not be empty')
  return text
}

async function closeSessions(cluster: Cluster, ids: readonly string[], flags: CloseFlags): Promise<void> {
  if (ids.length === 0 && (flags.identity ?? flags.name ?? flags.owner ?? flags.prefix ?? flags.holding) === undefined)
    throw new Failure(
      'usage',
      'no sessions selected. Specify session IDs, --identity, --name, --owner, --prefix or --holding. Nothing was done',
    )
  const wrong = ids.find((id) => !/^s-\d+$/.test(id))
  if (wrong !== undefined)
    throw new Failure(
      'usage',
      `${JSON.stringify(wrong)} is not a session ID. To select sessions by name, use --name. Nothing was done`,
    )
  await requireOneCluster(cluster)
  const { operations, output } = cluster
  const matching = await selectSessions(operations, new Set(ids), flags)
  // A client can name its session after another identity.
  const sessions = matching.filter(
    ({ identity }) => flags.owner === undefined || (identity ?? flags.owner) === flags.owner,
  )
  if (sessions.length < matching.length)
    output.remark(
      `skipped ${matching.length - sessions.length} with this name but another identity. To select sessions by name, use --name`,
    )
  if (flags.dryRun) {
    const rows = sessions.map(({ session, name, identity, requests }) => [session, name, requests, identity ?? null])
    return output.result({ closed: 0, sessions }, () => tableLines(['SESSION', 'NAME', 'REQUESTS', 'IDENTITY'], rows))
  }
  const done = flags.force ? 'closed' : 'revoked'
  let count = 0
  await forEachConcurrently(sessions, async ({ session }) => {
    if (flags.force) await operations.closeSession({ session, reason: flags.reason, force: true })
    else await operations.revokeSession({ session, reason: flags.reason })
    count++
  }).catch((cause: unknown) => {
    const { ending, message } = failureOf(cause)
    throw new Failure(ending, `${done} ${count} of ${sessions.length} sessions before an error: ${message}`, { cause })
  })
  output.result({ closed: 0, [done]: count, sessions }, () => [
    `${done} ${count} ${count === 1 ? 'session' : 'sessions'}`,
  ])
  if (!flags.force && sessions.some(({ requests }) => requests > 0))
    output.remark(
      'each lock stays held until it is released or expires. If the clients have stopped, --force frees it now',
    )
}

async function selectSessions(
  operations: Operations,
  ids: ReadonlySet<string>,
  flags: CloseFlags,
): Promise<readonly SelectedSession[]> {
  const { owner, prefix, holding } = flags
  const isSelected = ({ session, name, identity }: SessionSummary): boolean =>
    (ids.size === 0 || ids.has(session)) &&
    (flags.identity === undefined || identity === flags.identity) &&
    (flags.name === undefined || name === flags.name) &&
    (owner === undefined || name === owner || identity === owner) &&
    (prefix === undefined || name?.startsWith(prefix) === true)
  const { items } = await readPages<SelectedSession>(Infinity, async (page) => {
    const { sessions, cursor } = await operations.sessions(page)
    return {
      items: sessions
        .filter(isSelected)
        .map(({ session, name, identity, requests }) => ({ session, name, identity, requests })),
      cursor,
    }
  })
  if (holding === undefined) return items
  const matching = new Set<string>()
  await forEachConcurrently(items, async ({ session, requests }) => {
    if (requests > 0 && (await hasLock(operations, session, holding))) matching.add(session)
  })
  return items.filter(({ session }) => matching.has(session))
}

async function hasLock(operations: Operations, session: string, prefix: string): Promise<boolean> {
  try {
    const { holds, waits } = await operations.session(session)
    return [...holds, ...waits].some(({ lock }) => lock.startsWith(prefix))
  } catch (error) {
    if (isHoldfastError(error) && error.code === 'session_ended') return false
    throw error
  }
}
