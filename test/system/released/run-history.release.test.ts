// A cluster with a full history of job runs is killed on 1.0.0, and opened by the current build, which evicts other
// runs. It must lose no run on the way, and its replicas must stay equal.
import t from 'tap'
import type { Test } from 'tap'
import type { LockClient } from '../../../src/client/index.ts'
import { stableLeader, until } from '../../support/processes/process-cluster.ts'
import { backUp } from './backups.ts'
import { current, importClient, releaseOf } from '../../support/releases/builds.ts'
import { frequentCheckpoints, MixedCluster } from '../../support/releases/mixed-cluster.ts'
import type { Member } from '../../support/releases/mixed-cluster.ts'

const release = releaseOf('1.0.0')
const released = await importClient(release)
/** The history gets a quarter of the memory, which is enough for about 1,000 runs with the long owner below. */
const flags = { ...frequentCheckpoints, ...stableLeader, 'memory-bytes': String(4 * 2 ** 20) }
const frequentJobs = Array.from({ length: 10 }, (_, index) => `poll-${index}`)
/** The frequent jobs replace the whole history in this many minutes. */
const turnoverMinutes = 110

interface Digest {
  readonly index: number
  readonly value: string
}

class Jobs {
  readonly #client: LockClient
  #minute = 0

  constructor(t: Test, cluster: MixedCluster) {
    this.#client = new released.LockClient({
      ...cluster.clientOptions,
      owner: 'o'.repeat(256),
      ttlMs: 600_000,
      timeoutMs: 120_000,
    })
    t.teardown(() => this.#client.close())
  }

  async complete(job: string, runs: readonly string[]): Promise<void> {
    for (const run of runs) await this.#client.once(job, run, () => {})
  }

  async runFrequentJobs(minutes: number): Promise<void> {
    const times = Array.from({ length: minutes }, () => new Date(Date.UTC(2027, 0, 1, 0, this.#minute++)).toISOString())
    await Promise.all(frequentJobs.map((job) => this.complete(job, times)))
  }
}

/** Reads the member's own replica. */
async function runsAt(member: Member, job: string): Promise<readonly string[]> {
  const { runs } = (await member.get(`/v1/jobs/${job}?limit=1000`)).body as { runs: { name: string }[] }
  return runs.map(({ name }) => name).sort()
}

async function historyAt(member: Member): Promise<readonly (readonly string[])[]> {
  return Promise.all([...frequentJobs, 'daily', 'backfill', 'migrate'].map((job) => runsAt(member, job)))
}

async function expectEqualReplicas(t: Test, cluster: MixedCluster): Promise<void> {
  await cluster.member(0).checkpoint()
  const digests = await until('all members have the same latest checkpoint', async () => {
    const views = await Promise.all(cluster.members.map((member) => member.get('/v1/cluster')))
    const found = views.map(({ body }) => body['digest'] as Digest | null)
    return found.every((digest) => digest !== null && digest.index === found[0]?.index) && found
  })
  const histories = await Promise.all(cluster.members.map(historyAt))
  for (const position of [1, 2]) {
    t.match(digests[position], { value: digests[0]?.value, differences: 0 }, 'the digests are equal')
    t.same(histories[position], histories[0], 'the histories are equal')
  }
}

t.test('a cluster of 1.0.0 with a full history', async (t) => {
  const cluster = await MixedCluster.start(t, release, { flags, isSecure: false })
  const first = cluster.member(0)
  const jobs = new Jobs(t, cluster)
  const evict = async (t: Test, minutes = 15): Promise<void> => {
    const [oldest = ''] = await runsAt(first, 'poll-0')
    await jobs.runFrequentJobs(minutes)
    t.notOk((await runsAt(first, 'poll-0')).includes(oldest), 'runs are evicted')
    await expectEqualReplicas(t, cluster)
  }
  await jobs.complete('migrate', ['schema-1'])
  await jobs.runFrequentJobs(turnoverMinutes)
  const days = ['2026-12-01', '2026-12-02', '2026-12-03', '2026-12-04']
  await jobs.complete('daily', days.slice(0, 2))
  await evict(t)

  // These records precede the cluster version that protects the greatest name.
  await jobs.complete('backfill', ['2026-12-24', '2026-12-01'])
  await jobs.complete('daily', days.slice(2))
  await t.test('is opened and finalized without losing a run', async (t) => {
    const before = await historyAt(first)
    await cluster.restartAll(current)
    for (const member of cluster.members) t.same(await historyAt(member), before)
    await cluster.finalize()
    t.same(await historyAt(first), before)
  })
  await t.test('keeps the runs of rare jobs, also at a member that loaded a checkpoint', async (t) => {
    await first.checkpoint()
    await first.node.kill()
    first.start(current)
    await first.ready()
    await evict(t, turnoverMinutes)
    t.same([await runsAt(first, 'daily'), await runsAt(first, 'backfill')], [days, ['2026-12-01', '2026-12-24']])
  })

  await t.test('is restored with the same history, and keeps evicting alike', async (t) => {
    const { file } = await backUp(cluster)
    const restored = await MixedCluster.prepare(t, current, 3, { flags, isSecure: false })
    await restored.restartAll(current, { restore: file })
    const member = restored.member(0)
    t.same(await historyAt(member), await historyAt(first))
    await member.post('/v1/cluster/quarantine/shorten', { remainingMs: 0 })
    const later = Array.from({ length: 100 }, (_, day) => new Date(Date.UTC(2028, 0, day)).toISOString())
    for (const each of [cluster, restored]) await new Jobs(t, each).complete('poll-0', later)
    await expectEqualReplicas(t, restored)
    t.same(await historyAt(member), await historyAt(first), 'both clusters evict the same runs')
    t.same([await runsAt(member, 'daily'), await runsAt(member, 'migrate')], [days, ['schema-1']])
  })
})
