// The events to which the libraries react. Each case takes one sample on a new cluster, for all libraries of its system.
import { execFileSync } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Channel } from '../../test/clients/conformance/adapter-process.ts'
import type { ReplicatedSystem, Session } from '../peers/system.ts'
import { median } from '../statistics.ts'
import { expect } from './participant.ts'
import type { Participant } from './participant.ts'
import { nodeLabel } from './subjects.ts'

/** With default settings, some libraries wait for a silent server until TCP gives up. */
export const reactionMaxMs = 60_000
/** By this age of a wait or a grant, a Holdfast client reads its notices. */
const connectedMs = 2000
/** Events come at a random point of these cycles: a waiter's poll, and the renewal of etcd's default lease. */
const pollCycleMs = 3000
const renewalCycleMs = 20_000
const watchLoad = { serverWarmUp: 2000, warmUp: 200, changes: 200, pauseMs: 10 }

export interface Sample {
  readonly system: ReplicatedSystem
  /** The position of the leader among the system's nodes. */
  readonly leader: number
  readonly participants: readonly Participant[]
  readonly cleanup: DisposableStack
}

/** The milliseconds that each library took, by its label. */
type Reactions = Map<string, number>

export interface Case {
  readonly name: string
  /** The system or library to which the others get a ratio. */
  readonly baseline: string
  readonly measure: (sample: Sample) => Promise<Reactions>
}

type Fault = (sample: Sample) => void

export const cases: readonly Case[] = [
  { name: 'New call with a frozen leader', baseline: nodeLabel, measure: (sample) => newCall(sample, freezeLeader) },
  { name: 'New call with a lost host', baseline: nodeLabel, measure: (sample) => newCall(sample, loseLeadersHost) },
  { name: 'Waiter with a frozen leader', baseline: nodeLabel, measure: (sample) => queuedWaiter(sample, freezeLeader) },
  { name: 'Waiter with a lost host', baseline: nodeLabel, measure: (sample) => queuedWaiter(sample, loseLeadersHost) },
  { name: 'Revocation', baseline: nodeLabel, measure: revocation },
  { name: 'Watch', baseline: 'etcd', measure: watch },
]

function freezeLeader({ system, leader }: Sample): void {
  const pid = system.pids[leader]
  if (pid === undefined) throw new Error('the leader has no process')
  process.kill(pid, 'SIGSTOP')
}

/** The kernel of a frozen process still accepts connections and acknowledges data. That of a lost host does not. */
function loseLeadersHost(sample: Sample): void {
  const port = sample.system.addresses[sample.leader]?.port
  const chain = `chain input {\ntype filter hook input priority 0\ntcp dport ${port} drop\ntcp sport ${port} drop\n}`
  execFileSync('nft', ['-f', '-'], { input: `table ip bench {\n${chain}\n}\n` })
  sample.cleanup.defer(() => execFileSync('nft', ['delete', 'table', 'ip', 'bench']))
  freezeLeader(sample)
}

async function newCall(sample: Sample, fault: Fault): Promise<Reactions> {
  await sleep(Math.random() * pollCycleMs)
  await assertSameLeader(sample)
  fault(sample)
  return forEach(sample.participants, (participant) => timeOf(() => expect(participant.call('withLock'), 'started')))
}

async function queuedWaiter(sample: Sample, fault: Fault): Promise<Reactions> {
  const handovers = new Map<Participant, () => Promise<unknown>>()
  for (const participant of sample.participants) {
    const release = await participant.holdAsRival()
    const waiter = participant.call('withLock')
    handovers.set(participant, () => Promise.race([expect(waiter, 'started'), failureOf(release())]))
  }
  await sleep(connectedMs + Math.random() * pollCycleMs)
  await assertSameLeader(sample)
  fault(sample)
  const timed = [...handovers].map(async ([{ label }, handover]) => [label, await timeOf(handover)] as const)
  return new Map(await Promise.all(timed))
}

function revocation({ participants }: Sample): Promise<Reactions> {
  const revocable = participants.filter(({ isRevocable }) => isRevocable)
  return forEach(revocable, async (participant) => {
    // This connects the rival's client, which is not part of the measurement.
    const release = await participant.holdAsRival()
    await release()
    const holder = participant.call('withLock')
    await expect(holder, 'started')
    await sleep(connectedMs + Math.random() * renewalCycleMs)
    return timeOf(() => Promise.race([expect(holder, 'stopped'), failureOf(participant.revokeAsRival())]))
  })
}

/** The watchers take turns, so that none takes CPU time from another. */
async function watch({ system, participants, cleanup }: Sample): Promise<Reactions> {
  const [session] = await system.openSessions(1)
  if (session === undefined) throw new Error('no session was opened')
  cleanup.defer(() => session.disconnect())
  for (let change = 0; change < watchLoad.serverWarmUp; change++) await session.acquire(`bench/warm-up-${change}`)
  const reactions: Reactions = new Map()
  for (const participant of participants.filter(({ canWatch }) => canWatch)) {
    const prefix = `${participant.lock}-watched/`
    const watcher = participant.call('watch', { lock: prefix, prefix: true })
    await untilEvent(watcher, 'synced')
    reactions.set(participant.label, median(await delaysOfChanges(watcher, { session, prefix })))
  }
  return reactions
}

async function delaysOfChanges(watcher: Channel, { session, prefix }: { session: Session; prefix: string }) {
  const delaysMs: number[] = []
  for (let change = 0; change < watchLoad.warmUp + watchLoad.changes; change++) {
    const requestedAt = performance.now()
    const seenAt = untilEvent(watcher, 'granted').then(() => performance.now())
    const [at] = await Promise.all([seenAt, session.acquire(`${prefix}${change}`)])
    delaysMs.push(at - requestedAt)
    await sleep(watchLoad.pauseMs)
  }
  return delaysMs.slice(watchLoad.warmUp)
}

async function untilEvent(watcher: Channel, type: string): Promise<void> {
  for (;;) {
    const report = await expect(watcher, 'event')
    if ('type' in report && report.type === type) return
  }
}

async function assertSameLeader({ system, leader }: Sample): Promise<void> {
  if ((await system.leaderIndex()) !== leader) throw new Error('the leader changed before the fault')
}

async function forEach(
  participants: readonly Participant[],
  measure: (participant: Participant) => Promise<number>,
): Promise<Reactions> {
  return new Map(await Promise.all(participants.map(async (each) => [each.label, await measure(each)] as const)))
}

async function timeOf(reaction: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now()
  const timeout = sleep(reactionMaxMs, reactionMaxMs, { ref: false })
  return Promise.race([reaction().then(() => performance.now() - startedAt), timeout])
}

/** Settles only if the step fails, so that the rival's own response does not count toward a reaction. */
function failureOf(step: Promise<unknown>): Promise<never> {
  return new Promise((_, reject) => void step.catch(reject))
}
