// Leader election. Leadership is a lock, and the leader's `--value` is stored in the lock's metadata.
//
// `holdfast elect NAME -- command` campaigns indefinitely and runs the command while this process is the leader. If it
// loses leadership, it stops the command as `run` does and campaigns again. If the command exits by itself, `elect`
// exits with the same code and leaves a restart to its caller. Without a command, it prints each leader change.
//
// `holdfast proclaim` changes the value, for example when a leader learns its address only after it has started.
import { categoryOf, Proclaimer, runCampaign, Scope, systemClock, systemTimers } from '../../client/internal.ts'
import type { Campaign, ClientLock, Trouble } from '../../client/internal.ts'
import { withCluster } from '../common/connection.ts'
import type { Cluster } from '../common/connection.ts'
import { enclosingCluster } from '../common/enclosing-runs.ts'
import {
  count,
  forwardReloadOption,
  graceOption,
  lingerOption,
  ownerOption,
  plainText,
  rejectFlags,
  ttlOption,
  withExamples,
} from '../common/flags.ts'
import type { Command } from 'commander'
import { Option } from 'commander'
import { Failure, failureOf } from '../common/failures.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import { positionReportOf, showPositionOption } from '../common/lock-flags.ts'
import type { PositionFlags } from '../common/lock-flags.ts'
import { isUnderNohup } from '../supervise/inheritance.ts'
import { SignalHandler } from '../supervise/signals.ts'
import { commandAfterDashes, prepare, runUnderLock } from '../supervise/under-lock.ts'
import type { PreparedCommand } from '../supervise/under-lock.ts'
import { printable } from '../output/table.ts'
import { watchHolder } from './watch.ts'

interface ElectFlags extends ConnectionFlags, PositionFlags {
  readonly ttl: number
  readonly grace?: number
  readonly linger?: number
  readonly forwardReload: boolean
  readonly owner?: string
  readonly value?: string
}

interface Term {
  readonly lock: ClientLock
  readonly prepared: PreparedCommand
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
    .addOption(lingerOption({ isService: true }))
    .addOption(forwardReloadOption())
    .addOption(ownerOption())
    .addOption(new Option('--value <text>', 'value to publish while leader, such as an address').argParser(plainText))
    .addOption(showPositionOption())
  command.addHelpText('after', details)
  withCluster(command, async (cluster, name: string, words: readonly string[], flags: ElectFlags) => {
    const isWatching = words.length === 0 && !process.argv.includes('--')
    if (isWatching) {
      rejectFlags(
        command,
        candidateFlags,
        'without a command, because elect then only watches. Add the command after --',
      )
      return watchHolder(cluster, name, flags, { held: 'leader', free: 'no leader' })
    }
    return elect(cluster, name, commandAfterDashes(words), flags)
  })
}

const candidateFlags = ['--ttl', '--grace', '--linger', '--forward-reload', '--owner', '--value', '--show-position']

const about =
  'Campaign in a leader election, and run the command while this process is the leader. Without a command, print ' +
  'the current leader and every change of leader.'

const details = `
See \`holdfast run --help\` for signals, --grace, environment variables and exit
codes. If this process loses leadership, it terminates the command and campaigns
again. If the command exits, this process resigns and exits with the same code.`

/**
 * The longest wait without a session, after which the candidate queues again. A session would preserve the queue
 * position, but the command could then no longer renew or adopt the lock by its token.
 */
const waitMs = 240_000

async function elect(cluster: Cluster, name: string, command: readonly string[], flags: ElectFlags): Promise<number> {
  const { output } = cluster
  const signals = cluster.keepUntilClosed(new SignalHandler({ ignoresHangup: isUnderNohup }))
  const prepareTerm = (): Promise<PreparedCommand> =>
    prepare({
      command,
      ttlMs: flags.ttl,
      graceMs: flags.grace,
      lingerMs: flags.linger,
      isService: true,
      forwardsReload: flags.forwardReload,
      output,
    })
  let prepared: PreparedCommand | null = null
  let code: number | undefined
  const onTrouble = ({ kind, message }: Trouble): void => {
    if (kind === 'unreachable' && prepared !== null) output.remark(`${printable(message)} (still campaigning)`)
  }
  const client = cluster.openClient({ ttlMs: flags.ttl, owner: flags.owner, onTrouble })
  const environment = { ...systemTimers, clock: systemClock, random: Math.random }
  const campaign: Campaign<Term> = {
    signal: signals.ended,
    enter: async () => {
      const term = (prepared ??= await prepareTerm())
      const metadata = { value: flags.value ?? null }
      const options = { waitMs, signal: signals.ended, metadata, ...positionReportOf(name, flags, output) }
      return { prepared: term, lock: await client.acquire(name, options) }
    },
    serve: async (term) => {
      prepared = null
      output.remark(`elected leader of ${name}, token ${term.lock.token}`)
      const end = await runUnderLock({ ...term, signals, output })
      if (end.kind === 'ended') code = end.code
      else if (end.hasSurvivors)
        throw new Failure('lost', `lost leadership of ${name}, but the command could not be stopped`)
      else {
        const effect = end.isUnstarted ? 'did not start the command' : 'terminated the command'
        output.remark(`lost leadership of ${name}; ${effect}${signals.ended.aborted ? '' : ' and campaigning again'}`)
      }
      return end.kind === 'ended' ? 'finished' : 'lost'
    },
    onError: (error) => {
      // A supervisor sees an exit code, so a denial or another rejection ends the command.
      const category = categoryOf(error)
      if (category === 'busy') return
      if (category !== 'outage' && category !== 'ended') throw error
      output.remark(`${failureOf(error).message} (still campaigning)`)
    },
  }
  await runCampaign({ environment, scope: new Scope() }, campaign)
  return code ?? signals.code ?? 0
}

export function addProclaim(program: Command): void {
  const command = withExamples(
    program.command('proclaim'),
    'holdfast proclaim scheduler "$HOLDFAST_TOKEN" "$(hostname):$port"',
  )
    .summary('update the value published by an elected leader')
    .description('Replace the metadata of the holder with a new value. Listeners are notified immediately.')
    .argument('<name>', 'election or lock name')
    .argument('<token>', 'fencing token of the holder', count({ min: 1 }))
    .argument('<value>', 'new value, such as an address', plainText)
  withCluster(command, async (cluster, lock: string, token: number, value: string) => {
    await new Proclaimer(cluster.operations.proclaiming, (proclamation) =>
      cluster.operations.proclaim(lock, token, { cluster: enclosingCluster(lock, token), ...proclamation }),
    ).proclaim({ value }, {})
    cluster.output.result({ lock, token, value }, () => [])
  })
}
