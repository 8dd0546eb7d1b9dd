// The soak test: runs a mix of every feature through leader changes, samples the resources of the nodes and of this
// process, and fails if any of them keeps growing or an operation fails.
//
// Two identities start random scenarios (scenarios.ts), mostly on new lock names. A leader change follows each sample. A
// call that is not retried may fail during a change or in the 3 s after it, and counts as interrupted. Any other error,
// or a scenario that takes a minute, fails the test.
//
// The samples after the warm-up are cut into thirds. A series is growing if its minimum rises by more than the tolerance
// both times, which ignores spikes and the sawtooth of the log. A verdict needs 15 minutes after the warm-up. The heap of
// the client excludes its renewal threads, but its resident memory includes them.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { checkFlag } from '../../test/support/commands/flags.ts'
import type { Node } from '../cluster.ts'
import { diskMiB, openFiles, probe, residentMemory } from '../node-stats.ts'
import type { Collector, Report } from '../report.ts'
import type { Settings } from '../settings.ts'
import { deploy } from './deployment.ts'
import type { Deployment } from './deployment.ts'
import { growthOf } from './growth.ts'
import { Workload } from './workload.ts'

const sampleMinutes = 0.5
const mebibyte = 2 ** 20

/**
 * How much each series may rise from one third of the run to the next. Disk usage and resident memory include the 32 MiB
 * write buffer of the state database, which can take the whole run to fill.
 */
const tolerances: Readonly<Record<string, number>> = { heap: 0.5, RSS: 16, disk: 16, files: 3, handles: 10, p99: 10 }

/** The measurements of one process. */
type Figures = Parameters<Collector['add']>[1]
/** The measurements of one moment, by process. */
type Sample = Readonly<Record<string, Figures>>

/** Prints every sample, and collects those after the warm-up. */
export async function measureSoak({ minutes, rate }: Settings, collector: Collector): Promise<void> {
  checkFlag(rate > 0, '--rate must be greater than 0')
  // It takes about 18,000 scenarios to fill the histories of events, job runs and expired grants.
  const warmUpMinutes = Math.ceil(Math.max(10, 300 / rate))
  console.log(`${rate} scenarios per second for ${minutes} minutes, of which ${warmUpMinutes} are the warm-up.\n`)
  await using deployment = await deploy(rate)
  const changes = leaderChanges(deployment)
  const workload = new Workload(deployment, await deployment.app.session(), rate)
  const beganAt = performance.now()
  for (let minute = sampleMinutes; minute <= minutes; minute += sampleMinutes) {
    await sleep(Math.max(0, beganAt + minute * 60_000 - performance.now()))
    const sample = await takeSample(deployment, workload)
    if (minute === sampleMinutes) printHeadings(sample)
    printRow(minute.toFixed(1), sample, (_, [value, unit]) => value.toFixed(unit === '' ? 0 : 1))
    if (minute > warmUpMinutes) for (const [subject, figures] of Object.entries(sample)) collector.add(subject, figures)
    await workload.disrupt(changes.next().value)
  }
  await workload.stop()
  for (const [result, count] of Object.entries(workload.counts)) collector.add('scenarios', { [result]: [count, ''] })
}

/** Prints a verdict for each series, and sets the exit code. */
export function judgeSoak({ figures }: Report): void {
  const verdicts = figures.flatMap(({ load, figure, values }) => {
    const growth = growthOf(values.filter(Number.isFinite), tolerances[figure] ?? 0)
    return growth === null ? [] : [{ series: `${load} ${figure}`, ...growth }]
  })
  console.log(verdicts.length > 0 ? '\nThe minimum in each third:' : '\nThe run was too short to detect growth.')
  for (const { series, minima, isGrowing } of verdicts) {
    const cells = minima.map((value) => value.toFixed(1).padStart(8))
    console.log(`  ${series.padEnd(16)}${cells.join('')}  ${isGrowing ? 'GROWING' : 'steady'}`)
  }
  const hasFailures = figures.some(({ figure, spread }) => figure === 'failed' && spread.max > 0)
  if (!hasFailures && !verdicts.some(({ isGrowing }) => isGrowing)) return
  console.log(`\nThe soak test failed: ${hasFailures ? 'see the errors above' : 'a series keeps growing'}.`)
  process.exitCode = 1
}

/** The step that follows each sample. Only n3 is restarted, because a restart hides leaks. */
function* leaderChanges({ cluster, request }: Deployment): Generator<() => Promise<unknown>, never> {
  const n3 = cluster.nodes[2] ?? assert.fail()
  const transfer = (to: string) => request('POST', '/v1/cluster/transfer', { to })
  for (;;) {
    yield () => transfer('n3')
    yield async () => {
      await cluster.end(n3, 'SIGKILL')
      // A linearizable read waits for the next leader.
      await request('GET', '/v1/locks?limit=1')
    }
    yield async () => {
      cluster.restart(n3)
      await cluster.ready(n3)
    }
    yield () => transfer('n1')
    yield () => transfer('n2')
  }
}

async function takeSample({ cluster }: Deployment, workload: Workload): Promise<Sample> {
  const [n1, n2, n3] = cluster.nodes
  assert.ok(n1 && n2 && n3)
  return {
    n1: await measureNode(n1),
    n2: await measureNode(n2),
    n3: { disk: [await diskMiB(n3), 'MiB'] },
    client: { ...measureThisProcess(), p99: [workload.takeP99Ms(), 'ms'] },
  }
}

async function measureNode(node: Node): Promise<Figures> {
  assert.ok(node.process.connected, `${node.id} has exited`)
  const { heapBytes, handles } = await probe(node, 'memory')
  return {
    heap: [(heapBytes ?? NaN) / mebibyte, 'MiB'],
    RSS: [residentMemory(node).nowMiB, 'MiB'],
    disk: [await diskMiB(node), 'MiB'],
    files: [openFiles(node.process.pid), ''],
    handles: [handles, ''],
  }
}

function measureThisProcess(): Figures {
  // A new context gets `gc` even though the process started without the flag.
  setFlagsFromString('--expose-gc')
  runInNewContext('gc()')
  const { heapUsed, external, rss } = process.memoryUsage()
  return {
    heap: [(heapUsed + external) / mebibyte, 'MiB'],
    RSS: [rss / mebibyte, 'MiB'],
    files: [openFiles(process.pid), ''],
    handles: [process.getActiveResourcesInfo().length, ''],
  }
}

function printHeadings(sample: Sample): void {
  for (const line of [0, 1, 2])
    printRow(line === 1 ? 'minute' : '', sample, (name, [, unit], subject) => [subject, name, unit][line] ?? '')
}

function printRow(
  label: string,
  sample: Sample,
  cell: (name: string, figure: Figures[string], subject: string) => string,
): void {
  const groups = Object.entries(sample).map(([subject, figures]) =>
    Object.entries(figures)
      .map(([name, figure]) => cell(name, figure, subject).padStart(Math.max(6, name.length)))
      .join(' '),
  )
  console.log([label.padStart(6), ...groups].join(' |'))
}
