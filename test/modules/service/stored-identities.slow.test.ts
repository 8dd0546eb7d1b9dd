// Tests that a node never returns to older identities than it has used, across crashes, hung disks and a loss of quorum.
import t from 'tap'
import type { Test } from 'tap'
import { fc } from '../../support/fast-check.ts'
import { runCount } from '../../support/run-count.ts'
import { startIdentityCluster } from './identity-cluster.ts'

type Cluster = Awaited<ReturnType<typeof startIdentityCluster>>
type Node = Cluster['leader']

async function startReplicated(t: Pick<Test, 'teardown' | 'fail'>): Promise<Cluster> {
  const cluster = await startIdentityCluster(t)
  await cluster.administer('replicateIdentities')
  await cluster.time.advance(1000)
  return cluster
}

async function restart({ time }: Cluster, node: Node): Promise<void> {
  await node.stop()
  node.start()
  await time.until(() => (node.member.node?.replica ?? null) !== null, 'the node has loaded its data')
}

/** The revision by which the node authorizes a stale read, or null if it does not serve one. */
async function revisionAt(node: Node, key: string): Promise<number | null> {
  const { code, revision } = await node.call(key, 'readIdentities', { query: { consistency: 'stale' } })
  return code === 'ok' ? Number(revision) : null
}

const actions = ['change', 'change', 'change', 'checkpoint', 'hang', 'cut', 'heal', 'crash', 'crash'] as const
const histories = fc.array(fc.tuple(fc.constantFrom(...actions), fc.nat(2)), { minLength: 10, maxLength: 20 })

t.test('the revision that a node has applied and used never decreases', async (t) => {
  let crashesAfterChange = 0
  const property = fc.property(histories, async (history) => {
    const teardowns: (() => unknown)[] = []
    const cluster = await startReplicated({ teardown: (end) => void teardowns.push(end), fail: t.fail })
    const { leader, follower, other, admin, time } = cluster
    const nodes = [leader, follower, other]
    const highest = new Map<Node, number>()
    const repairs: (() => unknown)[] = []
    try {
      for (const [step, [action, at]] of history.entries()) {
        const node = nodes[at] ?? leader
        const change = { params: { identity: 'ann' }, body: { limit: step } }
        if (action === 'change') void node.begin(admin.key, 'setIdentity', change)
        if (action === 'checkpoint')
          for (const each of nodes) each.member.node?.replica?.compaction.schedule.snapshotWanted()
        if (action === 'hang') repairs.push(node.hangDisk())
        if (action === 'cut') repairs.push(node.isolate())
        if (action === 'heal') for (const repair of repairs.splice(0)) repair()
        if (action === 'crash') {
          repairs.push(node.isolate())
          await restart(cluster, node)
          if (Number(highest.get(node)) > 1) crashesAfterChange++
        }
        await time.advance(action === 'heal' ? 2000 : 300)
        for (const each of nodes) {
          const revision = await revisionAt(each, admin.key)
          const before = highest.get(each) ?? 0
          if (revision === null) continue
          if (revision < before) throw new Error(`${each.member.id} has gone from revision ${before} to ${revision}`)
          // A node may use a revision from its log that is never committed, and has not applied that one.
          if (revision <= (each.member.node?.replica?.table.identities?.revision ?? 0)) highest.set(each, revision)
        }
      }
    } finally {
      for (const end of teardowns) await end()
    }
  })
  await fc.assert(property, { numRuns: runCount(30) })
  t.ok(crashesAfterChange > 0)
})

t.test('a survivor that restarts without a quorum accepts the new key, and never the revoked one', async (t) => {
  const cluster = await startReplicated(t)
  const { administer, leader, follower, other, admin, time } = cluster
  const key = String((await administer('rotateKey', {}, 'admin'))['key'])
  await follower.call(key, 'revokeCredentials', { body: { target: admin.id } })
  for (const node of [leader, other, follower]) await node.stop()
  follower.start()
  const duringLoad = follower.begin(admin.key, 'readCluster')
  await time.advance(1000)
  t.has(await duringLoad, { code: 'no_leader' })
  t.has(await follower.call(key, 'readCluster'), { code: 'ok' })
  t.has(await follower.call(admin.key, 'readCluster'), { code: 'no_leader' })
})

t.test('B71 the response to a read of the previous process does not bring back an older revision', async (t) => {
  const cluster = await startReplicated(t)
  const { administer, leader, follower, admin, time } = cluster
  await administer('removeCredentials', { target: 'ann' })
  await time.advance(1000)
  follower.isolate()
  await restart(cluster, follower)
  const replica = follower.member.node?.replica
  t.equal(await revisionAt(follower, admin.key), 2)
  replica?.receive(leader.member.id, {
    kind: 'raft',
    voter: null,
    message: { kind: 'readIndexResponse', term: replica.core.raft.currentTerm, id: 7, index: replica.appliedIndex },
  })
  await time.advance(1000)
  t.equal(replica?.identities.current?.revision, 2)
})

// `holdfast status` takes a 503 from `/v1/cluster` for a missing access file, and fails.
t.test('a node that is loading its data delays its status and metrics, and rejects other calls at once', async (t) => {
  const { follower, ann, time, until } = await startIdentityCluster(t)
  await follower.stop()
  const complete = follower.hangDisk()
  follower.start()
  const delayed = Promise.all([follower.begin(ann.key, 'readCluster'), follower.begin(ann.key, 'metrics')])
  t.has(await follower.call(ann.key, 'health'), { code: 'ok' })
  t.has(await follower.call(null, 'readCluster'), { code: 'unauthenticated' })
  t.has(await follower.acquire(ann.key, 'a/1'), { code: 'no_leader' })
  await time.advance(1000)
  complete()
  t.match(await until(delayed), [{ code: 'ok' }, { code: 'ok' }])
})

t.test('a change that lost its compare-and-set does not apply after a restart either', async (t) => {
  const cluster = await startReplicated(t)
  const { administer, follower, leader, ann, file, time } = cluster
  await administer('removeCredentials', { target: 'ann' })
  const command = { kind: 'setIdentities', replaces: 1, document: JSON.stringify(file) } as const
  leader.member.node?.replica?.call({ command, waitMs: 0, respond: () => true })
  await time.advance(1000)
  follower.isolate()
  await restart(cluster, follower)
  t.has(await follower.call(ann.key, 'readCluster'), { code: 'overloaded' })
})

for (const isFirst of [true, false]) {
  t.test(`a ${isFirst ? 'first' : 'later'} revision that was never committed ends when the node rejoins`, async (t) => {
    const cluster = isFirst ? await startIdentityCluster(t) : await startReplicated(t)
    const { leader, follower, admin, ann, time } = cluster
    const heal = leader.isolate()
    const document = JSON.stringify({ identities: { admin: admin.entry, ann: { ...ann.entry, hold: ['lost/'] } } })
    const command = { kind: 'setIdentities', replaces: isFirst ? 0 : 1, document } as const
    leader.member.node?.replica?.call({ command, waitMs: 0, respond: () => true })
    await time.advance(5000)
    await restart(cluster, leader)
    t.equal(await revisionAt(leader, admin.key), command.replaces + 1)
    t.has(await leader.acquire(ann.key, 'lost/1'), { code: 'no_leader' })
    if (!isFirst) await follower.call(admin.key, 'setIdentity', { params: { identity: 'ann' }, body: { limit: 7 } })
    heal()
    await time.until(() => leader.member.isReady, 'the node is back')
    t.has(await leader.acquire(ann.key, 'lost/1'), { code: 'forbidden' })
    t.has(await leader.acquire(ann.key, 'a/1'), { code: 'ok' })
  })
}

t.test('a node with a hung disk serves no revoked key, and still serves other identities', async (t) => {
  const { administer, follower, leader, admin, ann, time, until } = await startReplicated(t)
  await leader.acquire(admin.key, 'a/1')
  let code = ''
  const wait = { params: { lock: 'a/1' }, body: { waitMs: 20_000 } }
  void follower.begin(ann.key, 'acquireLock', wait).then((ended) => (code = ended.code))
  await time.advance(500)
  follower.hangDisk()
  await administer('revokeCredentials', { target: ann.id })
  await time.advance(300)
  const calls = [follower.begin(ann.key, 'readCluster'), follower.begin(ann.key, 'openSession', { body: {} })]
  const write = follower.setRedisKey(ann.key, 'a/2')
  t.has(await follower.acquire(admin.key, 'b'), { code: 'ok' })
  await time.advance(1500)
  t.not(code, '', 'its wait has ended')
  for (const response of await until(Promise.all(calls))) t.not(response.code, 'ok')
  t.equal(await until(write), 'failed')
  t.has(await follower.call(admin.key, 'readCluster'), { code: 'ok' })
})

t.test('at a node with a slow disk, a new key waits for the write and then works', async (t) => {
  const { administer, follower, ann, time, until } = await startReplicated(t)
  const complete = follower.hangDisk()
  const key = String((await administer('rotateKey', {}, 'ann'))['key'])
  await time.advance(300)
  const calls = [key, ann.key].map((each) => follower.begin(each, 'openSession', { body: {} }))
  await time.advance(1000)
  complete()
  t.match(await until(Promise.all(calls)), [{ code: 'ok' }, { code: 'ok' }])
})
