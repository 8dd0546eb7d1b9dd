// `holdfast watch NAME`: prints a line for every change of a lock's holder, or for every event, until it is
// interrupted. During a cluster outage it prints a warning and keeps watching.
import type { Command } from 'commander'
import { checkLockName, firstHolders, StreamReader } from '../../client/internal.ts'
import type { Holder, WatchTarget, WatchEvent } from '../../client/internal.ts'
import { withCluster } from '../common/connection.ts'
import type { Cluster } from '../common/connection.ts'
import { failureOf } from '../common/failures.ts'
import { withExamples } from '../common/flags.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import { ownerText } from '../output/lock-tables.ts'
import type { Output } from '../output/output.ts'
import { SignalHandler } from '../supervise/signals.ts'
import { printable } from '../output/table.ts'

interface WatchFlags extends ConnectionFlags {
  readonly events?: true
  readonly prefix?: true
  readonly state?: boolean
}

export function addWatch(program: Command): void {
  const command = withExamples(
    program.command('watch'),
    'holdfast watch nightly-report',
    'holdfast watch --prefix billing/ --no-state --json',
  )
    .summary('print changes to a lock as they happen')
    .description('Print the current holder of a lock, then one line for each change, until interrupted.')
    .argument('<name>', 'lock name')
    .option('--events', 'print all events, including waiters and why each grant ended')
    .option('--prefix', 'print the events of all locks whose names start with <name>')
    .option('--no-state', 'print only new events, without the initial state')
  withCluster(command, (cluster, name: string, flags: WatchFlags) => {
    if (flags.prefix === true) return watchEvents(cluster, { prefix: name }, flags)
    if (flags.events === true || flags.state === false) return watchEvents(cluster, name, flags)
    return watchHolder(cluster, name, flags, { held: 'held by', free: 'free' })
  })
}

/** Prints each change of the lock's holder until a signal arrives, then resolves to the exit code. */
export function watchHolder(
  cluster: Cluster,
  lock: string,
  flags: WatchFlags,
  words: { readonly held: string; readonly free: string },
): Promise<number> {
  return subscribe(cluster, lock, flags, async (reader, output) => {
    for await (const { holder, queueLength } of firstHolders(reader)) {
      const at = new Date().toISOString()
      const text =
        holder === null ? words.free : holder.mode === 'resting' ? 'resting' : `${words.held} ${holderText(holder)}`
      output.result({ at, lock, holder, queueLength }, () => [`${at}  ${text}`])
    }
  })
}

function watchEvents(cluster: Cluster, watched: WatchTarget, flags: WatchFlags): Promise<number> {
  return subscribe(cluster, watched, flags, async (reader, output) => {
    for await (const batch of reader) {
      const at = new Date().toISOString()
      for (const event of batch) output.result({ at, ...event }, () => [`${at}  ${eventText(event)}`])
    }
  })
}

async function subscribe(
  cluster: Cluster,
  watched: WatchTarget,
  flags: WatchFlags,
  print: (reader: StreamReader, output: Output) => Promise<void>,
): Promise<number> {
  if (typeof watched === 'string') checkLockName(watched)
  const { output } = cluster
  const signals = cluster.keepUntilClosed(new SignalHandler())
  const onOutage = (error: unknown): void => output.remark(`${failureOf(error).message} (still watching)`)
  const onKeyRejected = (error: unknown): void => (error === null ? undefined : onOutage(error))
  const options = {
    watched,
    state: flags.state,
    signal: signals.ended,
    onOutage,
    onKeyRejected,
  }
  await print(new StreamReader(cluster, options), output)
  return signals.code ?? 0
}

function eventText(event: WatchEvent): string {
  if (!('lock' in event)) return event.type
  const what = `${event.type.padEnd('released'.length)}  ${printable(event.lock)}`
  if ('waiter' in event) return `${what}  ${printable(ownerText(event.waiter))}`
  if (event.holder.mode === 'resting') return what
  const why = event.reason ?? event.endedBy ?? event.type
  return `${what}  ${holderText(event.holder)}${why === event.type ? '' : `  (${printable(why)})`}`
}

function holderText(holder: Holder): string {
  const value = holder.metadata?.['value'] ?? null
  const valueText = value === null ? '' : `  ${printable(typeof value === 'string' ? value : JSON.stringify(value))}`
  return `${printable(ownerText(holder))}  token ${holder.token}${valueText}`
}
