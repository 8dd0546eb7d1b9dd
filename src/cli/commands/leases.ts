// `acquire`, `renew` and `release`: locks for shell scripts, which identify a grant only by its fencing token. The
// script renews the lock itself, so the lock expires after its TTL if the script dies.
import { hostname } from 'node:os'
import { Option } from 'commander'
import type { Command } from 'commander'
import { checkLockNames, checkRun, checkShare, elapsedMs, systemClock } from '../../client/internal.ts'
import type { Instant, NamedGrant, RunOptions } from '../../client/internal.ts'
import { openConnection } from '../common/connection.ts'
import { durationText } from '../output/durations.ts'
import { Failure } from '../common/failures.ts'
import { count, duration, ownerOption, ttlOption, withConnection, withExamples } from '../common/flags.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import {
  alsoOption,
  holdLimitsOf,
  holdLimitOptions,
  onceOptions,
  runOf,
  modeOf,
  modeOptions,
} from '../common/lock-flags.ts'
import type { HoldLimitFlags, MultiLockFlags, ModeFlags } from '../common/lock-flags.ts'
import { Output } from '../output/output.ts'
import { SignalHandler } from '../supervise/signals.ts'
import { printable } from '../output/table.ts'

/** The default owner names the parent process (the script), because this process exits right after the acquire. */
const defaultOwner = `${hostname()}:${process.ppid}`
/** The longest wait allowed for a request without a session. */
const waitMaxMs = 240_000

interface AcquireFlags extends ConnectionFlags, ModeFlags, RunOptions, HoldLimitFlags, MultiLockFlags {
  readonly ttl: number
  readonly wait: number
  readonly owner?: string
}

interface RenewFlags extends ConnectionFlags {
  readonly ttl?: number
}

interface ReleaseFlags extends ConnectionFlags {
  readonly failed: boolean
}

export function addAcquire(program: Command): void {
  const command = withExamples(
    program.command('acquire'),
    'token=$(holdfast acquire --ttl 1m --wait 10s backup) || exit',
    './backup.sh "$token"; holdfast release backup "$token"',
  )
    .summary('takes a lock and prints its token; for scripts')
    .description(
      'Takes the lock and prints its fencing token; with --also, a line for each lock. The lock expires after --ttl unless `holdfast renew` renews it in time; `holdfast run` does that for you.',
    )
    .argument('<name>', 'name of the lock')
    .addOption(ttlOption())
    .addOption(
      new Option('--wait <duration>', 'how long to wait for the lock, up to 4m; 0 tries once')
        .default(10_000, '10s')
        .argParser(duration({ maxMs: waitMaxMs })),
    )
    .addOption(ownerOption())
  for (const option of [...holdLimitOptions(), alsoOption(), ...modeOptions(), ...onceOptions()])
    command.addOption(option)
  withConnection(command).action(async (name: string, flags: AcquireFlags) => {
    process.exitCode = await acquire(name, flags)
  })
}

export function addRenew(program: Command): void {
  const command = withExamples(program.command('renew'), 'holdfast renew backup "$token" || exit')
    .summary('renews a lock by its token; for scripts')
    .description('Renews the lock for a full TTL from now on, and prints for how long it is surely held.')
    .argument('<name>', 'name of the lock')
    .argument('<token>', 'the token that `holdfast acquire` printed', count({ min: 1 }))
    .addOption(
      new Option('--ttl <duration>', 'the new TTL, from now on (default: unchanged)').argParser(
        duration({ minMs: 1000 }),
      ),
    )
  withConnection(command).action(async (name: string, token: number, flags: RenewFlags) => {
    process.exitCode = await renew(name, token, flags)
  })
}

export function addRelease(program: Command): void {
  const command = withExamples(program.command('release'), 'holdfast release backup "$token"')
    .summary('releases a lock by its token; for scripts')
    .description(
      'Releases the lock. Repeating it is harmless. To take a lock away from a holder that hangs, use `holdfast revoke`.',
    )
    .argument('<name>', 'name of the lock')
    .argument('<token>', 'the token that `holdfast acquire` printed', count({ min: 1 }))
    .argument('[more...]', 'further names, each with its token: all are released in one step')
    .option('--failed', 'of a lock taken with --once: the run is not done, and the next in line tries it', false)
  withConnection(command).action(async (name: string, token: number, more: readonly string[], flags: ReleaseFlags) => {
    const others = parseGrants(more)
    process.exitCode = await (others.length === 0
      ? release(name, token, flags)
      : releaseAll([{ lock: name, token }, ...others], flags))
  })
}

async function acquire(lock: string, flags: AcquireFlags): Promise<number> {
  const output = new Output(flags)
  using signals = new SignalHandler()
  await using store = openConnection(flags, flags.owner ?? defaultOwner)
  try {
    const share = modeOf(flags)
    checkShare(share)
    const run = runOf(flags)
    checkRun(run)
    if (flags.also !== undefined) checkLockNames([lock, ...flags.also])
    const request = { lock, ttlMs: flags.ttl, waitMs: flags.wait, signal: signals.ended, timeoutMs: flags.timeout }
    const granted = await store.operations.acquire({
      ...request,
      ...share,
      ...run,
      ...holdLimitsOf(flags),
      others: flags.also,
    })
    const { token, mode, fence, sequence, ttlMs, validForMs, sentAt } = granted
    const attempt = granted.run === null ? {} : { run: granted.run.name, attempt: granted.run.attempt }
    const locks = [{ lock, token }, ...granted.others]
    const multiLock = flags.also === undefined ? {} : { locks }
    output.result(
      { lock, token, mode, fence, sequence, ttlMs, ...multiLock, ...attempt, ...validity({ validForMs, sentAt }) },
      () => locks.map((each) => String(each.token)),
    )
    return 0
  } catch (error) {
    if (signals.code !== null) return signals.code
    throw error
  }
}

async function renew(lock: string, token: number, flags: RenewFlags): Promise<number> {
  await using store = openConnection(flags)
  const ttl = flags.ttl === undefined ? {} : { ttlMs: flags.ttl }
  const renewed = validity(await store.operations.renewLock({ lock, token, ...ttl }))
  new Output(flags).result({ lock, token, ...renewed }, () => [durationText(renewed.remainingMs)])
  return 0
}

async function release(lock: string, token: number, flags: ReleaseFlags): Promise<number> {
  await using store = openConnection(flags)
  await store.operations.release({ lock, token, outcome: flags.failed ? 'failed' : undefined })
  new Output(flags).result({ lock, token, released: true }, () => [])
  return 0
}

/** Releases multiple locks in one request. Fails if a token is stale, but still releases the other locks. */
async function releaseAll(locks: readonly NamedGrant[], flags: ReleaseFlags): Promise<number> {
  if (flags.failed) throw new Failure('usage', '--failed is only for a single lock. Nothing was sent')
  await using store = openConnection(flags)
  const confirm = await store.operations.releaseAll({ locks })
  for (const grant of locks) confirm(grant)
  new Output(flags).result({ locks, released: true }, () => [])
  return 0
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
