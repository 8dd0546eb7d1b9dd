// `acquire`, `renew` and `release`: locks for shell scripts, which identify a grant only by its fencing token. The
// script renews the lock itself, so the lock expires after its TTL if the script dies.
import { hostname } from 'node:os'
import { Option } from 'commander'
import type { Command } from 'commander'
import { checkLockNames, checkRun, checkShare, elapsedMs, systemClock } from '../../client/internal.ts'
import type { Instant, NamedGrant, RunOptions } from '../../client/internal.ts'
import { withCluster } from '../common/connection.ts'
import type { Cluster } from '../common/connection.ts'
import { enclosingCluster } from '../common/enclosing-runs.ts'
import { durationText } from '../output/durations.ts'
import { Failure, failureOf } from '../common/failures.ts'
import { clusterOption, count, duration, ownerOption, ttlOption, withExamples } from '../common/flags.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import {
  alsoOption,
  holdLimitsOf,
  holdLimitOptions,
  onceOptions,
  runOf,
  modeOf,
  modeOptions,
  positionReportOf,
  showPositionOption,
} from '../common/lock-flags.ts'
import type { HoldLimitFlags, MultiLockFlags, ModeFlags, PositionFlags } from '../common/lock-flags.ts'
import { SignalHandler } from '../supervise/signals.ts'
import { printable } from '../output/table.ts'

/** The default owner names the parent process (the script), because this process exits right after the acquire. */
const defaultOwner = `${hostname()}:${process.ppid}`
/** The longest wait allowed for a request without a session. */
const waitMaxMs = 240_000

interface AcquireFlags extends ConnectionFlags, ModeFlags, RunOptions, HoldLimitFlags, MultiLockFlags, PositionFlags {
  readonly ttl: number
  readonly wait: number
  readonly owner?: string
}

interface RenewFlags extends ConnectionFlags {
  readonly cluster?: string
  readonly ttl?: number
}

interface ReleaseFlags extends ConnectionFlags {
  readonly cluster?: string
  readonly done: boolean
  readonly failed: boolean
  readonly cause?: string
}

export function addAcquire(program: Command): void {
  const command = withExamples(
    program.command('acquire'),
    'token=$(holdfast acquire --ttl 1m --wait 10s backup) || exit',
    './backup.sh "$token"; holdfast release backup "$token"',
  )
    .summary('acquire a lock and print its fencing token')
    .description(
      'Acquire a lock and print its fencing token (with --also, one line per lock). The lock expires after --ttl unless you renew it with `holdfast renew`. For automatic renewal, use `holdfast run`.',
    )
    .argument('<name>', 'lock name')
    .addOption(ttlOption())
    .addOption(
      new Option('--wait <duration>', 'how long to wait for the lock, up to 4m; 0 tries once')
        .default(10_000, '10s')
        .argParser(duration({ maxMs: waitMaxMs })),
    )
    .addOption(showPositionOption())
    .addOption(ownerOption())
  for (const option of [...holdLimitOptions(), alsoOption(), ...modeOptions(), ...onceOptions()])
    command.addOption(option)
  withCluster(command, acquire)
}

export function addRenew(program: Command): void {
  const command = withExamples(program.command('renew'), 'holdfast renew backup "$token" || exit')
    .summary('renew a lock by its fencing token')
    .description('Renew a lock for a full TTL, and print how long it is guaranteed to remain held.')
    .argument('<name>', 'lock name')
    .argument('<token>', 'fencing token printed by `holdfast acquire`', count({ min: 1 }))
    .addOption(new Option('--ttl <duration>', 'new TTL (default: unchanged)').argParser(duration({ minMs: 1000 })))
    .addOption(clusterOption())
  withCluster(command, renew)
}

export function addRelease(program: Command): void {
  const command = withExamples(
    program.command('release'),
    'holdfast release backup "$token"',
    'holdfast release --done invoices "$token"   # after `holdfast acquire --once`',
  )
    .summary('release a lock by its fencing token')
    .description(
      'Release a lock. This command is idempotent. A lock acquired with --once needs --done or --failed. Without either, its run is given up until `holdfast retry-run`, and the exit code is 117. To take a lock from a stuck holder, use `holdfast revoke`.',
    )
    .argument('<name>', 'lock name')
    .argument('<token>', 'fencing token printed by `holdfast acquire`', count({ min: 1 }))
    .argument('[more...]', 'more pairs of name and token, to release in the same request')
    .addOption(
      new Option('--done', 'for a lock acquired with --once: mark the run as done').default(false).conflicts('failed'),
    )
    .option(
      '--failed',
      'for a lock acquired with --once: mark the attempt as failed, so that the next waiter retries the run',
      false,
    )
    .option('--cause <text>', 'with --failed: why the attempt failed, for the history of the job')
    .addOption(clusterOption())
  withCluster(command, (cluster, name: string, token: number, more: readonly string[], flags: ReleaseFlags) => {
    if (flags.cause !== undefined && !flags.failed)
      throw new Failure('usage', '--cause requires --failed. Nothing was sent')
    const others = parseGrants(more)
    return others.length === 0
      ? release(cluster, name, token, flags)
      : releaseAll(cluster, [{ lock: name, token }, ...others], flags)
  })
}

async function acquire(cluster: Cluster, lock: string, flags: AcquireFlags): Promise<number> {
  const { output } = cluster
  const signals = cluster.keepUntilClosed(new SignalHandler())
  try {
    const share = modeOf(flags)
    checkShare(share)
    const run = runOf(flags)
    checkRun(run)
    if (flags.also !== undefined) checkLockNames([lock, ...flags.also])
    const request = { lock, ttlMs: flags.ttl, waitMs: flags.wait, signal: signals.ended, timeoutMs: flags.timeout }
    const granted = await cluster.operations.acquire(
      { ...request, ...positionReportOf(lock, flags, output), others: flags.also },
      { ...share, ...run, ...holdLimitsOf(flags), owner: flags.owner ?? defaultOwner },
    )
    const { token, mode, fence, sequence, ttlMs, validForMs, sentAt } = granted
    const attempt = granted.run === null ? {} : { run: granted.run.name, attempt: granted.run.attempt }
    const locks = [{ lock, token }, ...granted.others]
    const issuer = { cluster: granted.cluster }
    const multiLock = flags.also === undefined ? {} : { locks }
    try {
      output.result(
        {
          lock,
          token,
          mode,
          fence,
          sequence,
          ttlMs,
          ...issuer,
          ...multiLock,
          ...attempt,
          ...validity({ validForMs, sentAt }),
        },
        () => locks.map((each) => String(each.token)),
      )
    } catch (error) {
      // The caller has no token with which to release the lock. A release without an outcome would give a run up.
      const outcome = granted.run === null ? undefined : 'failed'
      const releases = await Promise.allSettled(
        locks.map((grant) => cluster.operations.release({ outcome, ...issuer, ...grant })),
      )
      const fate = releases.every(({ status }) => status === 'fulfilled') ? 'was released' : 'expires after its TTL'
      throw new Failure('bad_file', `${failureOf(error).message}. The lock ${fate}`, { cause: error })
    }
    return 0
  } catch (error) {
    if (signals.code !== null) return signals.code
    throw error
  }
}

async function renew(cluster: Cluster, lock: string, token: number, flags: RenewFlags): Promise<void> {
  const ttl = flags.ttl === undefined ? {} : { ttlMs: flags.ttl }
  const issuer = flags.cluster ?? enclosingCluster(lock, token)
  const renewed = validity(await cluster.operations.renewLock({ lock, token, cluster: issuer, ...ttl }))
  cluster.output.result({ lock, token, ...renewed }, () => [durationText(renewed.remainingMs)])
}

async function release(cluster: Cluster, lock: string, token: number, flags: ReleaseFlags): Promise<void> {
  const issuer = flags.cluster ?? enclosingCluster(lock, token)
  const request = { lock, token, cluster: issuer, outcome: outcomeOf(flags), cause: flags.cause }
  const { isGivenUp } = await cluster.operations.release(request)
  if (isGivenUp)
    throw new Failure(
      'refused',
      `${printable(lock)} was released without --done or --failed, so its run is given up. ` +
        'If its work is complete, release it again with --done. To execute it again, use `holdfast retry-run`',
    )
  cluster.output.result({ lock, token, released: true }, () => [])
}

function outcomeOf({ done, failed }: ReleaseFlags): 'done' | 'failed' | undefined {
  if (done) return 'done'
  return failed ? 'failed' : undefined
}

/** Releases multiple locks in one request. Fails if a token is stale, but still releases the other locks. */
async function releaseAll(cluster: Cluster, locks: readonly NamedGrant[], flags: ReleaseFlags): Promise<void> {
  const outcome = outcomeOf(flags)
  if (outcome !== undefined)
    throw new Failure('usage', `--${outcome} cannot be used with multiple locks. Nothing was sent`)
  const issuer = flags.cluster ?? locks.flatMap(({ lock, token }) => enclosingCluster(lock, token) ?? [])[0]
  const confirm = await cluster.operations.releaseAll({ locks, cluster: issuer })
  for (const grant of locks) confirm(grant)
  cluster.output.result({ locks, released: true }, () => [])
}

/** `deadlineMs` uses the same clock as HOLDFAST_DEADLINE_MS, which scripts can read from /proc/uptime. */
function validity({ validForMs, sentAt }: { readonly validForMs: number; readonly sentAt: Instant }): {
  readonly remainingMs: number
  readonly deadlineMs: number
} {
  const remainingMs = Math.max(0, Math.floor(validForMs - elapsedMs({ from: sentAt, to: systemClock.now() })))
  return { remainingMs, deadlineMs: Math.floor((sentAt.sinceBootMs ?? sentAt.monotonicMs) + validForMs) }
}

/** Parses arguments of the form `name token name token ..`. */
function parseGrants([lock, token = '', ...rest]: readonly string[]): readonly NamedGrant[] {
  if (lock === undefined) return []
  if (!/^[1-9]\d*$/.test(token))
    throw new Failure('usage', `${printable(lock)} must be followed by its token. Nothing was sent`)
  return [{ lock, token: Number(token) }, ...parseGrants(rest)]
}
