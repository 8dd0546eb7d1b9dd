// `revoke` and `break`: take a lock away from its holders, either safely at their deadline or immediately.
import type { Command } from 'commander'
import { isHoldfastError } from '../../client/internal.ts'
import type { BreakResult, RevokeResult } from '../../client/internal.ts'
import { withCluster } from '../common/connection.ts'
import type { Cluster } from '../common/connection.ts'
import { enclosingCluster } from '../common/enclosing-runs.ts'
import { durationText } from '../output/durations.ts'
import { Failure, withLockName } from '../common/failures.ts'
import { count, plainText, withExamples } from '../common/flags.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import { ownerText } from '../output/lock-tables.ts'
import { printable } from '../output/table.ts'

interface BreakFlags extends ConnectionFlags {
  readonly reason?: string
  readonly token?: number
  readonly mustBeHeld: boolean
}

export function addRevoke(program: Command): void {
  const command = withExamples(program.command('revoke'), "holdfast revoke deploy --token 41 --reason 'build-7 hangs'")
    .summary('take a lock from its holders, without overlapping grants')
    .description(
      'Reject the renewals of the holders of a lock. A connected Holdfast client is notified at once, and any other holder finds out when it next renews. The next waiter gets the lock when they release it or their leases expire, at most one TTL from now. Work that ignores the revocation can still overlap with the next holder, so the protected resource must check fencing tokens. This command returns without waiting. A session that was opened without `supportsRevoke` cannot give up a single lock, so it is revoked with all its locks.',
    )
  withCluster(withHolderFlags(command), async (cluster, lock: string, flags: BreakFlags) => {
    const { reason, token } = flags
    const revoked = await cluster.operations
      .revoke(lock, { reason, token, cluster: enclosingCluster(lock, token) })
      .catch(adviseOperator('revoked', lock, flags))
    if (revoked.revoked === 0) reportNotHeld(cluster, lock, flags)
    cluster.output.result({ lock, ...revoked }, () => revokedLines(lock, revoked).map((line) => printable(line)))
  })
}

export function addBreak(program: Command): void {
  const command = withExamples(program.command('break'), "holdfast break deploy --token 41 --reason 'build-7 is gone'")
    .summary('force-release a lock now; its holders may still be working')
    .description(
      'Force-release a lock and grant it to the next waiter. Prefer `holdfast revoke`: after a break, the old holder keeps working until it notices, for up to its TTL, so the protected resource must check fencing tokens. A lock delay shorter than the TTL does not prevent that overlap. Breaking a lock during its cooldown ends the cooldown.',
    )
  withCluster(withHolderFlags(command), async (cluster, lock: string, flags: BreakFlags) => {
    const { reason, token } = flags
    const broken = await cluster.operations
      .break(lock, { reason, token, cluster: enclosingCluster(lock, token) })
      .catch(adviseOperator('broken', lock, flags))
    if (broken.ended === 0) reportNotHeld(cluster, lock, flags)
    cluster.output.result({ lock, ...broken }, () => brokenLines(lock, broken).map((line) => printable(line)))
  })
}

function withHolderFlags(command: Command): Command {
  return command
    .argument('<name>', 'lock name')
    .option('--reason <text>', 'reason to send to the holders and listeners', plainText)
    .option(
      '--token <token>',
      'affect only the holder with this fencing token (see `holdfast show`), never a later holder',
      count({ min: 1 }),
    )
    .option('--must-be-held', 'exit with 117 instead of 0 if the lock is not held', false)
}

/** A free lock is the desired result, and released scripts rely on exit code 0. But the name may have been mistyped. */
function reportNotHeld(cluster: Cluster, lock: string, flags: BreakFlags): void {
  const message = `${printable(lock)} is not held, so nothing was done. Run \`holdfast ls\` to check the name`
  if (flags.mustBeHeld) throw new Failure('refused', message)
  cluster.output.remark(message)
}

/** Returns an error handler with advice for operators. The default advice for these errors addresses lock holders. */
function adviseOperator(done: 'revoked' | 'broken', lock: string, { token }: BreakFlags): (cause: unknown) => never {
  return (cause) => {
    const code = isHoldfastError(cause) ? cause.code : null
    const look = withLockName('Run `holdfast show NAME` to see the current holder', lock)
    if (code === 'token_stale')
      throw new Failure('refused', `${printable(lock)} is not held with that token. Nothing was done. ${look}`, {
        cause,
      })
    if (code !== 'outcome_unknown') throw cause
    const again = token === undefined ? 'a retry could affect the next holder' : 'it is safe to retry'
    throw new Failure(code, `${printable(lock)} may have been ${done}; ${again}. ${look}`, { cause })
  }
}

function revokedLines(
  lock: string,
  { revoked, endsInMs, holders, sessionCount, sessions }: RevokeResult,
): readonly string[] {
  if (revoked === 0) return [`${lock} was not held`]
  const more = (count: number): readonly string[] => (count > 0 ? [`and ${count} more`] : [])
  return [
    ...holders.map((holder) => `revoked ${lock} from ${formerHolderText(holder)}`),
    ...more(revoked - holders.length),
    ...sessions.map(
      ({ session, requests }) =>
        `session ${session} cannot give up a single lock, so the whole session is revoked (${requests} ${requests === 1 ? 'lock' : 'locks'})`,
    ),
    ...more(sessionCount - sessions.length),
    `the lock becomes available when it is released, or in ${durationText(endsInMs)} at the latest`,
  ]
}

function brokenLines(lock: string, { ended, holders }: BreakResult): readonly string[] {
  if (ended === 0) return [`${lock} was not held`]
  const lines = holders.map((holder) =>
    holder.mode === 'resting' ? `ended the cooldown of ${lock}` : `took ${lock} from ${formerHolderText(holder)}`,
  )
  return ended > holders.length ? [...lines, `and ${ended - holders.length} more`] : lines
}

function formerHolderText(holder: BreakResult['holders'][number]): string {
  return `${ownerText(holder, 'an unnamed client')} (token ${holder.token}, held for ${durationText(holder.heldMs)})`
}
