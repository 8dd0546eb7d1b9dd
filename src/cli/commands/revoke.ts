// `revoke` and `break`: take a lock away from its holders, either safely at their deadline or immediately.
import type { Command } from 'commander'
import { isHoldfastError } from '../../client/internal.ts'
import type { BreakResult, RevokeResult } from '../../client/internal.ts'
import { openConnection } from '../common/connection.ts'
import { durationText } from '../output/durations.ts'
import { Failure } from '../common/failures.ts'
import { count, plainText, withConnection, withExamples } from '../common/flags.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import { Output } from '../output/output.ts'
import { printable } from '../output/table.ts'

interface BreakFlags extends ConnectionFlags {
  readonly reason?: string
  readonly token?: number
}

export function addRevoke(program: Command): void {
  const command = withExamples(program.command('revoke'), "holdfast revoke deploy --token 41 --reason 'build-7 hangs'")
    .summary('takes a lock away safely, without two holders overlapping')
    .description(
      'Tells the holders of the lock to stop, and refuses their renewals. The lock passes on when they release it, or at the deadline that they were last promised, at most one TTL from now. This command does not wait for that. A session that an older client opened cannot give up a single lock, so it is revoked with all its locks.',
    )
  withHolderFlags(command).action(async (lock: string, flags: BreakFlags) => {
    await using store = openConnection(flags)
    const { reason, token } = flags
    const revoked = await store.operations.revoke(lock, { reason, token }).catch(adviseOperator('revoked', flags))
    new Output(flags).result({ lock, ...revoked }, () => revokedLines(lock, revoked).map((line) => printable(line)))
  })
}

export function addBreak(program: Command): void {
  const command = withExamples(program.command('break'), "holdfast break deploy --token 41 --reason 'build-7 is gone'")
    .summary('takes a lock away at once, while its holders may still be working')
    .description(
      'Ends the grants of the lock at once, and the next waiter gets it. Prefer `holdfast revoke`: after a break the old holder works on until it finds out, for up to its TTL, so the resource must check fencing tokens. A lock delay shorter than the TTL does not prevent that overlap. Breaking a lock during its cooldown ends the cooldown.',
    )
  withHolderFlags(command).action(async (lock: string, flags: BreakFlags) => {
    await using store = openConnection(flags)
    const { reason, token } = flags
    const broken = await store.operations.break(lock, { reason, token }).catch(adviseOperator('broken', flags))
    new Output(flags).result({ lock, ...broken }, () => brokenLines(lock, broken).map((line) => printable(line)))
  })
}

function withHolderFlags(command: Command): Command {
  command
    .argument('<name>', 'name of the lock')
    .option('--reason <text>', 'for the holder, and for those who watch', plainText)
    .option(
      '--token <token>',
      'only this holder, as `holdfast show` prints it, and none that has come since',
      count({ min: 1 }),
    )
  return withConnection(command)
}

/** Returns an error handler with advice for operators. The default advice for these errors addresses lock holders. */
function adviseOperator(done: 'revoked' | 'broken', { token }: BreakFlags): (cause: unknown) => never {
  return (cause) => {
    const code = isHoldfastError(cause) ? cause.code : null
    const look = '`holdfast show NAME` shows who holds it now'
    if (code === 'token_stale')
      throw new Failure('refused', `that token does not hold the lock. Nothing was done; ${look}`, { cause })
    if (code !== 'outcome_unknown') throw cause
    const again = token === undefined ? 'a second time would hit the next holder' : 'it is safe to try again'
    throw new Failure(code, `the lock may have been ${done}, and ${again}. ${look}`, { cause })
  }
}

function revokedLines(
  lock: string,
  { revoked, endsInMs, holders, sessionCount, sessions }: RevokeResult,
): readonly string[] {
  if (revoked === 0) return [`nobody held ${lock}`]
  const more = (count: number): readonly string[] => (count > 0 ? [`and ${count} more`] : [])
  return [
    ...holders.map(
      ({ owner, session, token, heldMs }) =>
        `revoked ${lock} from ${owner ?? session ?? 'somebody'} (token ${token}, held for ${durationText(heldMs)})`,
    ),
    ...more(revoked - holders.length),
    ...sessions.map(
      ({ session, requests }) =>
        `session ${session} cannot give up a single lock, so the whole session is revoked (${requests} ${requests === 1 ? 'lock' : 'locks'})`,
    ),
    ...more(sessionCount - sessions.length),
    `the lock passes on when it is released, or in ${durationText(endsInMs)} at the latest`,
  ]
}

function brokenLines(lock: string, { ended, holders }: BreakResult): readonly string[] {
  if (ended === 0) return [`nobody held ${lock}`]
  const lines = holders.map(({ mode, owner, session, token, heldMs }) =>
    mode === 'resting'
      ? `ended the rest of ${lock}`
      : `took ${lock} from ${owner ?? session ?? 'somebody'} (token ${token}, held for ${durationText(heldMs)})`,
  )
  return ended > holders.length ? [...lines, `and ${ended - holders.length} more`] : lines
}
