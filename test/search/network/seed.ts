// Plays all histories of a seed side by side against one cluster, and prints those that fail.
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import type { Test } from 'tap'
import { startAdapter } from '../../clients/conformance/adapter-process.ts'
import { hasFeature } from '../../clients/conformance/protocol.ts'
import { root } from '../../support/checkout.ts'
import type { Command } from './clients.ts'
import { Cluster } from './cluster.ts'
import { Network } from './network.ts'
import { drawPlan } from './plan.ts'
import type { ClientName, Outage } from './plan.ts'
import { Player } from './player.ts'
import type { Stage } from './player.ts'
import type { Tally } from './tally.ts'
import { formatNotes, seconds, Timeline } from './timeline.ts'

export interface Subject {
  readonly command: Command
  readonly tally: Tally
}

interface Failure {
  readonly name: string
  /** The history up to its violation, and the end of the process's log. */
  readonly lines: readonly string[]
}

const logLinesMax = 10
const printedFailuresMax = 3

/** Makes one assertion for each history of the given clients. */
export async function playSeed(t: Test, seed: number, subjects: ReadonlyMap<ClientName, Subject>): Promise<void> {
  const { outages, histories } = drawPlan(seed)
  const cluster = await Cluster.start(t)
  const rival = cluster.connectDirectly()
  t.teardown(() => rival.close())

  // All processes are started first, because starting them would delay the calls of the others.
  const prepared: Omit<Stage, 'timeline'>[] = []
  for (const history of histories) {
    const subject = subjects.get(history.client)
    if (subject === undefined) continue
    const network = await Network.open(t, cluster)
    const adapter = await startAdapter(t, network.enter(subject.command), cluster.clientVariables)
    // The client of an older checkout may have no sessions.
    const usesSession = history.usesSession && hasFeature(adapter, 'sessions')
    prepared.push({ history: { ...history, usesSession }, network, adapter, rival, tally: subject.tally })
  }

  const startedAt = performance.now()
  const clusterTimeline = new Timeline(startedAt)
  const failures: Failure[] = []
  const relayDelay = monitorEventLoopDelay()
  relayDelay.enable()
  await Promise.all([
    t.resolves(playOutages(t, { cluster, outages, timeline: clusterTimeline }), 'all outages end in time'),
    ...prepared.map(async (stage) => {
      const failure = await playHistory(t, { ...stage, timeline: new Timeline(startedAt) }, clusterTimeline)
      if (failure === null) return
      if (failures.push(failure) <= printedFailuresMax) for (const line of failure.lines) t.comment(line)
    }),
  ])
  relayDelay.disable()
  t.comment(`The machine delayed the relays by at most ${seconds(relayDelay.max / 1e6)}.`)
  if (!t.passing())
    t.comment(`All failed histories and the nodes' logs are in ${saveEvidence(seed, cluster, failures)}.`)
}

async function playOutages(
  t: Test,
  { cluster, outages, timeline }: { cluster: Cluster; outages: readonly Outage[]; timeline: Timeline },
): Promise<void> {
  const played: string[] = []
  for (const outage of outages) played.push(await cluster.play(outage, timeline))
  t.comment(`The cluster has had these outages: ${played.join(', ')}.`)
}

async function playHistory(t: Test, stage: Stage, clusterTimeline: Timeline): Promise<Failure | null> {
  const { history, adapter, timeline, tally } = stage
  const title = `${history.name}, with ${history.usesSession ? 'a session and ' : ''}a TTL of ${history.ttlMs / 1000} s`
  const violation = await new Player(stage).play()
  tally.add('histories')
  if (history.usesSession) tally.add('histories with a session')
  if (violation === null) {
    t.pass(title)
    return null
  }
  tally.add('failed histories')
  // Looking up the source of a failure would block the relays of the other histories.
  t.fail(`${title}: ${violation}`, { diagnostic: false, at: null, stack: '' })
  const logLines = adapter.log().split('\n').filter(Boolean).slice(-logLinesMax)
  const notes = formatNotes([...clusterTimeline.notes, ...timeline.notes])
  return { name: history.name, lines: [...notes, ...logLines.map((line) => `stderr: ${line}`)] }
}

function saveEvidence(seed: number, cluster: Cluster, failures: readonly Failure[]): string {
  const directory = join(root, '.holdfast', `network-${seed}`)
  rmSync(directory, { recursive: true, force: true })
  mkdirSync(directory, { recursive: true })
  for (const { id, log } of cluster.nodes) writeFileSync(join(directory, `${id}.log`), log)
  for (const { name, lines } of failures) writeFileSync(join(directory, `${name}.txt`), `${lines.join('\n')}\n`)
  return directory
}
