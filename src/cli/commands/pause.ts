// `pause` and `resume`: stop and allow new grants for a lock, a job, a partition or a whole prefix.
import { hostname } from 'node:os'
import { Option } from 'commander'
import type { Command } from 'commander'
import { needsExactForm, requestedScope, scopeText } from '../../base/name-scope.ts'
import type { NameScope } from '../../base/name-scope.ts'
import { describePause } from '../../base/pause-text.ts'
import { checkLockName, descriptionOf, isHoldfastError, pauseScope } from '../../client/internal.ts'
import type { Pause, PauseResult, ResumeResult } from '../../client/internal.ts'
import { labelMax, pauseMaxMs } from '../../client/settings/options.ts'
import { withCluster } from '../common/connection.ts'
import type { Cluster } from '../common/connection.ts'
import { ifAvailable } from '../common/diagnostics.ts'
import { Failure, withLockName } from '../common/failures.ts'
import { duration, plainText, withExamples } from '../common/flags.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import { describeMatches, findMatches, suggestScope } from '../common/scope-matches.ts'
import type { Matches } from '../common/scope-matches.ts'
import { durationText } from '../output/durations.ts'
import { pauseLines } from '../output/lock-tables.ts'
import { printable } from '../output/table.ts'

interface ScopeFlags extends ConnectionFlags {
  readonly exact: boolean
}

interface PauseFlags extends ScopeFlags {
  readonly reason?: string
  readonly for?: number
  readonly shorten: boolean
  readonly owner?: string
  readonly revoke: boolean
  readonly wait: boolean
  readonly waitTimeout?: number
}

const scopeHelp = 'a lock name, a prefix that ends in /, or any prefix followed by *'
const exactHelp = 'treat the scope as the name of one lock, even if it ends in * or /'

export function addPause(program: Command): void {
  const command = withExamples(
    program.command('pause'),
    "holdfast pause deploy/ --reason 'release freeze' --for 2d",
    'holdfast pause nightly-report --revoke --wait   # stop a job, and wait until it has stopped',
    'holdfast pause                                  # list the pauses',
  )
    .summary('stop new grants for a lock, job, partition or prefix')
    .description(
      'Stop new grants for a lock or a prefix until `holdfast resume`. Holders keep and renew their locks, and waiters keep their order. Pausing a scope again replaces its reason and its duration, but a pause that ends later is kept. Without a scope, list the pauses.',
    )
    .argument('[scope]', scopeHelp)
    .option('--exact', exactHelp, false)
    .option('--reason <text>', 'reason to show to rejected and waiting callers', plainText)
    .addOption(
      new Option('--for <duration>', 'end the pause after this time (default: when it is resumed)').argParser(
        duration({ minMs: 1, maxMs: pauseMaxMs }),
      ),
    )
    .option('--shorten', 'with --for, replace a pause of this scope that ends later', false)
    .option('--owner <text>', 'who pauses the scope (default: user and host name)', plainText)
    .option('--revoke', 'also revoke the current holders', false)
    .option('--wait', 'return only when no holder is left', false)
    .option(
      '--wait-timeout <duration>',
      'like --wait, but fail after this time; the pause stays',
      duration({ minMs: 1 }),
    )
  withCluster(command, (cluster, scope: string | undefined, flags: PauseFlags) =>
    scope === undefined ? list(cluster, flags) : pause(cluster, scope, flags),
  )
}

export function addResume(program: Command): void {
  const command = withExamples(program.command('resume'), 'holdfast resume deploy/')
    .summary('end a pause')
    .description(
      'End the pause that has exactly this scope, and grant its locks to their waiters in order. Other pauses and a quarantine stay in effect. Exits with 117 if only pauses with other scopes cover these locks.',
    )
    .argument('<scope>', scopeHelp)
    .option('--exact', exactHelp, false)
  withCluster(command, resume)
}

async function pause(cluster: Cluster, text: string, flags: PauseFlags): Promise<void> {
  checkLockName(text)
  const { output } = cluster
  const { exact, reason, shorten, revoke, owner = defaultOwner() } = flags
  const { waitTimeout: waitMs = flags.wait ? Infinity : 0 } = flags
  const scope = requestedScope({ scope: text, exact })
  // The search must not delay the pause, and must see the locks before their holders are revoked.
  let matches = null as Matches | null
  const onPaused = async (paused: Omit<PauseResult, 'revoked'>): Promise<void> => {
    // These remarks must also appear if revoking or waiting fails.
    if (paused.previous !== undefined) output.remark(printable(previousRemark(paused.previous, paused)))
    matches = await ifAvailable(findMatches(cluster, scope))
    if (scope.isPrefix && [...(matches?.locks ?? []), ...(matches?.jobs ?? [])].includes(text))
      output.remark(printable(`${text} was read as a prefix. To pause only the lock or job of that name, use --exact`))
    if (waitMs > 0) output.remark(`${printable(paused.scope)} is paused; waiting until no holder is left`)
  }
  const options = { exact, reason, owner, durationMs: flags.for, shorten, revoke, waitMs, onPaused }
  const result = await pauseScope(cluster, text, options).catch(explainWait)
  const matched = matches === null ? null : describeMatches(matches)
  output.result({ ...result, matches }, () => [
    printable(`${result.scope} is ${describePause(result)}`),
    ...(matched === null ? [] : [printable(`it matches ${matched}`)]),
    ...(revoke ? [`revoked ${result.revoked} ${result.revoked === 1 ? 'holder' : 'holders'}`] : []),
    ...(waitMs > 0 ? ['no holder is left'] : []),
  ])
  if (matches === null)
    output.remark('could not check what the scope matches. Run `holdfast ls` and `holdfast jobs` to check it')
  else if (matched === null) await warnOfNoMatch(cluster, scope)
}

function previousRemark(previous: Pause, { kept }: Pick<PauseResult, 'kept'>): string {
  const outcome =
    kept === true ? 'That pause ends later, so it was kept. Use --shorten to replace it' : 'That pause was replaced'
  return `${previous.scope} was already ${describePause(previous)}. ${outcome}`
}

function defaultOwner(): string {
  const user = process.env['SUDO_USER'] ?? process.env['USER'] ?? process.env['LOGNAME']
  return `${user === undefined ? '' : `${user}@`}${hostname()}`.slice(0, labelMax)
}

/** The default advice for `wait_timeout` addresses a caller that wants the lock. */
function explainWait(cause: unknown): never {
  if (!isHoldfastError(cause) || cause.code !== 'wait_timeout') throw cause
  const advice = withLockName('Run `holdfast show NAME` to see the holders', cause.details.lock)
  throw new Failure('not_acquired', `${printable(descriptionOf(cause))}. ${advice}`, { cause })
}

/** Only a warning, because a lock has no record while it is not in use, and may be paused in advance. */
async function warnOfNoMatch(cluster: Cluster, scope: NameScope): Promise<void> {
  const text = scopeText(scope)
  const similar = await suggestScope(cluster, scope)
  const question = similar === null ? '' : ` Did you mean ${similar}?`
  const undo = withLockName(
    `If the scope is wrong, run \`holdfast resume NAME${needsExactForm(scope) ? ' --exact' : ''}\``,
    text,
  )
  cluster.output.remark(printable(`${text} matches no job, no partition group and no lock in use.${question} ${undo}`))
}

async function list(cluster: Cluster, flags: PauseFlags): Promise<void> {
  // With an unset variable as the scope, a script must not continue as if it had paused something.
  const hasSwitch = flags.exact || flags.shorten || flags.revoke || flags.wait
  if (hasSwitch || (flags.reason ?? flags.for ?? flags.owner ?? flags.waitTimeout) !== undefined)
    throw new Failure(
      'usage',
      'the scope is missing. Name the lock or prefix to pause, or omit the flags to list the pauses',
    )
  const pauses = await cluster.operations.pauses()
  cluster.output.result({ pauses }, () => (pauses.length === 0 ? ['nothing is paused'] : pauseLines(pauses)))
}

async function resume(cluster: Cluster, text: string, { exact }: ScopeFlags): Promise<void> {
  checkLockName(text)
  const { output } = cluster
  const requested = requestedScope({ scope: text, exact })
  const scope = exact ? scopeText(requested) : text
  const result = await cluster.operations.resume(requested, {})
  const [other] = result.remaining
  if (result.resumed === null && other !== undefined) {
    const message = `no pause has exactly the scope ${scope}, so nothing was done. ${stillPaused(other)}`
    throw new Failure('refused', printable(message))
  }
  output.result(result, () => [printable(result.resumed === null ? `${scope} was not paused` : `resumed ${scope}`)])
  for (const remark of resumeRemarks(result)) output.remark(printable(remark))
}

function resumeRemarks({ resumed, remaining, quarantineMs }: ResumeResult): readonly string[] {
  const remarks = remaining.map(stillPaused)
  if (resumed === null) remarks.push('run `holdfast pause` to check the scope')
  if (quarantineMs !== undefined)
    remarks.push(`the quarantine withholds locks of this scope for up to ${durationText(quarantineMs)} more`)
  return remarks
}

function stillPaused(other: Pause): string {
  const advice = other.lock === undefined ? '' : '. Use --exact to resume it'
  return `${other.scope} is still ${describePause(other)}${advice}`
}
