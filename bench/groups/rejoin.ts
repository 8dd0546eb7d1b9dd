// Measures how soon all members of a group have joined again after an outage that outlasts their sessions. Each sample
// has a new cluster and only one client library, because rejoining is limited by the CPU.
import { setTimeout as sleep } from 'node:timers/promises'
import { BenchCluster } from '../cluster.ts'
import { poll } from '../peers/servers.ts'
import { groupDirectory } from '../peers/system.ts'
import { Participant, stageOf } from '../reactions/participant.ts'
import type { Subject } from '../reactions/subjects.ts'
import type { Figures } from '../report.ts'

const processes = 4
const ttlMs = 5000
const outageMs = 6000
/** The first joins are not measured. They are paced, so that they cost no member its session. */
const joinsAtOnce = 100

export async function measureRejoin(subject: Subject, size: number): Promise<Figures> {
  await using cluster = await BenchCluster.start(3)
  using cleanup = new DisposableStack()
  const addresses = cluster.nodes.map(({ http }) => http)
  const stage = stageOf(addresses, { leader: cluster.nodes.indexOf(await cluster.leader()), cleanup })
  const participants = await Promise.all(Array.from({ length: processes }, () => Participant.start(subject, stage)))
  const fleet = new Fleet()
  while (fleet.size < size) {
    for (const participant of participants) if (fleet.size < size) fleet.add(participant)
    if (fleet.size - fleet.joined >= joinsAtOnce) await fleet.untilJoined(fleet.size)
  }
  await fleet.untilJoined(size)

  const leader = await cluster.leader()
  const survivor = cluster.nodes.find((node) => node !== leader)
  if (survivor === undefined) throw new Error('the cluster has no follower')
  const failing = cluster.nodes.filter((node) => node !== survivor)
  await Promise.all(failing.map((node) => cluster.end(node, 'SIGKILL')))
  await Promise.all([sleep(outageMs), fleet.untilJoined(0)])

  const lossesBefore = fleet.losses
  const restartedAt = performance.now()
  for (const node of failing) cluster.restart(node)
  await cluster.ready(survivor)
  const quorumAt = performance.now()
  await fleet.untilJoined(size)
  return {
    'from quorum': [fleet.lastJoinAt - quorumAt, 'ms'],
    'from restart': [fleet.lastJoinAt - restartedAt, 'ms'],
    'lost again': [fleet.losses - lossesBefore, ''],
  }
}

/** Members whose work returns as soon as it is told to stop. */
class Fleet {
  size = 0
  /** The members whose work is running. */
  joined = 0
  losses = 0
  lastJoinAt = NaN
  #failure: string | null = null

  add(participant: Participant): void {
    const lock = `${groupDirectory}/member-${this.size++}`
    const member = participant.call('runInSession', { lock, member: true, ttlMs, metadata: { address: lock } })
    member.listen((report) => {
      if (report.report === 'started') {
        this.joined++
        this.lastJoinAt = performance.now()
      } else if (report.report === 'stopped') {
        this.joined--
        this.losses++
        member.send({ command: 'return' })
      } else if (report.report === 'settled') {
        this.#failure ??= `${lock} has ended: ${JSON.stringify(report)}`
      }
    })
  }

  /** Resolves when exactly `count` members are joined at once. */
  async untilJoined(count: number): Promise<void> {
    const hasFailed = (): boolean => this.#failure !== null
    await poll('the group', async () => (this.joined === count ? true : null), hasFailed).catch(() => {
      throw new Error(this.#failure ?? `${this.joined} members are joined instead of ${count}`)
    })
  }
}
