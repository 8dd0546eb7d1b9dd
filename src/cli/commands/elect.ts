// Leader election. Leadership is a lock, and the leader's `--value` is stored in the lock's metadata.
//
// `holdfast elect NAME -- command` campaigns indefinitely and runs the command while this process is the leader. If it
// loses leadership, it stops the command as `run` does and campaigns again. If the command exits by itself, `elect`
// exits with the same code and leaves a restart to its caller. Without a command, it prints each leader change.
//
// `holdfast proclaim` changes the value, for example when a leader learns its address only after it has started.
import { isHoldfastError, Proclaimer } from '../../client/internal.ts'
import type { ErrorCode, Lock, LockClient } from '../../client/internal.ts'
import { closeClient, openClient, openConnection } from '../common/connection.ts'
import {
  count,
  graceOption,
  ownerOption,
  plainText,
  pollOption,
  ttlOption,
  withConnection,
  withExamples,
} from '../common/flags.ts'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import { Option } from 'commander'
import { failureOf } from '../common/failures.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import { Output } from '../output/output.ts'
import { SignalHandler } from '../supervise/signals.ts'
import { commandAfterDashes, prepare, runUnderLock } from '../supervise/under-lock.ts'
import { watchHolder } from './watch.ts'

interface ElectFlags extends ConnectionFlags {
  readonly ttl: number
  readonly grace?: number
  readonly owner?: string
  readonly value?: string
  readonly interval: number
}

export function addElect(program: Command): void {
  const command = withExamples(
    program.command('elect'),
    'holdfast elect scheduler --value "$(hostname):8080" -- ./scheduler',
    'holdfast elect scheduler                # only watch, and print each new leader',
  )
    .summary('run a command as the elected leader, or watch an election')
    .description(about)
    .usage('[options] <name> [-- <command> [args...]]')
    .argument('<name>', 'election name')
    .argument('[command...]', 'command to run and its arguments, after --')
    .addOption(ttlOption())
    .addOption(graceOption())
    .addOption(ownerOption())
    .addOption(new Option('--value <text>', 'value to publish while leader, such as an address').argParser(plainText))
    .addOption(pollOption())
  withConnection(command)
    .addHelpText('after', details)
    .action(async (name: string, words: readonly string[], flags: ElectFlags) => {
      const isWatching = words.length === 0 && !process.argv.includes('--')
      process.exitCode = isWatching
        ? await watchLeader(name, flags)
        : await elect(name, commandAfterDashes(words), flags)
    })
}

const about =
  'Campaign in a leader election, and run the command while this process is the leader. Without a command, print ' +
  'the current leader and every change of leader.'

const details = `
See \`holdfast run --help\` for signals, --grace, environment variables and exit
codes. If this process loses leadership, it terminates the command and campaigns
again. If the command exits, this process resigns and exits with the same code.`

async function elect(name: string, command: readonly string[], flags: ElectFlags): Promise<number> {
  const output = new Output(flags)
  using signals = new SignalHandler()
  const client = openClient(flags, { ttlMs: flags.ttl, owner: flags.owner })
  try {
    for (;;) {
      const prepared = await prepare({ command, ttlMs: flags.ttl, graceMs: flags.grace, output })
      const lock = await campaign({ client, name, flags, signals, output })
      output.remark(`elected leader of ${name}, token ${lock.token}`)
      const end = await runUnderLock({ lock, callerReleases: false, prepared, signals, output })
      if (end.kind === 'ended') return end.code
      output.remark(`lost leadership of ${name}; terminated the command and campaigning again`)
    }
  } catch (error) {
    if (signals.code !== null) return signals.code
    throw error
  } finally {
    await closeClient(client, output)
  }
}

interface CampaignOptions {
  readonly client: LockClient
  readonly name: string
  readonly flags: ElectFlags
  readonly signals: SignalHandler
  readonly output: Output
}

/** Transient errors, after which the candidate keeps campaigning. */
const transientErrors: ReadonlySet<ErrorCode> = new Set([
  'unreachable',
  'bad_answer',
  'outcome_unknown',
  'no_leader',
  'overloaded',
  'disk_low',
  'wait_timeout',
  'session_ended',
  'session_unknown',
  'lock_lost',
])
const retryDelayMs = 1000
/**
 * The longest wait allowed without a session; after it the candidate queues again. A session would preserve the queue
 * position. But without one, a leader whose lock was released by another client finds out at its next renewal, which
 * matters more.
 */
const waitMs = 240_000

async function campaign({ client, name, flags, signals, output }: CampaignOptions): Promise<Lock> {
  const metadata = { value: flags.value ?? null }
  let lastCode: ErrorCode | null = null
  for (;;) {
    try {
      return await client.acquire(name, { waitMs, signal: signals.ended, metadata })
    } catch (error) {
      if (!isHoldfastError(error) || !transientErrors.has(error.code)) throw error
      if (error.code === 'wait_timeout') continue
      // Report an error only when its code differs from that of the previous attempt.
      if (error.code !== lastCode) output.remark(`${failureOf(error).message} (still campaigning)`)
      lastCode = error.code
      await sleep(retryDelayMs * (0.5 + Math.random()), undefined, { signal: signals.ended })
    }
  }
}

function watchLeader(name: string, flags: ElectFlags): Promise<number> {
  return watchHolder(name, flags, { held: 'leader', free: 'no leader' })
}

export function addProclaim(program: Command): void {
  const command = withExamples(
    program.command('proclaim'),
    'holdfast proclaim scheduler "$HOLDFAST_TOKEN" "$(hostname):$port"',
  )
    .summary('update the value published by an elected leader')
    .description('Replace the metadata of the holder with a new value. Watchers are notified immediately.')
    .argument('<name>', 'election or lock name')
    .argument('<token>', 'fencing token of the holder', count({ min: 1 }))
    .argument('<value>', 'new value, such as an address', plainText)
  withConnection(command).action(async (lock: string, token: number, value: string, flags: ConnectionFlags) => {
    await using store = openConnection(flags)
    await new Proclaimer(store.operations.proclaiming, (proclamation) =>
      store.operations.proclaim(lock, token, proclamation),
    ).proclaim({ value }, {})
    new Output(flags).result({ lock, token, value }, () => [])
  })
}
