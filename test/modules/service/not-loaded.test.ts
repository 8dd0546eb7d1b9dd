// Tests that a node which was restarted without a quorum does not report its empty or outdated table as the cluster's state.
import t from 'tap'
import { newestClusterVersion } from '../../../src/lockfsm/state/version.ts'
import { startIdentityCluster } from './identity-cluster.ts'

const stale = { query: { consistency: 'stale' }, params: { lock: 'a/1' } }
const staleReads = ['listLocks', 'readLock', 'listJobs', 'listSessions', 'listPauses', 'readLastEvents'] as const

for (const hasCheckpoint of [false, true])
  t.test(`a restarted node ${hasCheckpoint ? 'with' : 'without'} a checkpoint waits for a leader`, async (t) => {
    const { leader, follower: node, other, admin, ann, time } = await startIdentityCluster(t)
    const read = (name: Parameters<typeof node.call>[1], input = {}) => node.call(admin.key, name, input)
    const metrics = async () => String((await read('metrics'))['content'])
    if (hasCheckpoint) leader.member.node?.replica?.compaction.schedule.snapshotWanted()
    await time.advance(1000)
    await node.acquire(ann.key, 'a/1', { ttlMs: 600_000 })
    for (const each of [leader, other]) await each.stop()
    await time.advance(5000)
    t.match(await read('readLock', stale), { holders: [{ identity: 'ann' }] }, 'losing the quorum hides nothing')
    t.match(await read('readCluster'), { leader: null, isLoaded: true, totals: { held: 1 } })

    await node.stop()
    node.start()
    await time.advance(5000)
    t.equal(node.member.node?.replica?.appliedIndex !== 0, hasCheckpoint)
    const view = await read('readCluster')
    t.match(view, { isLoaded: false, upgrade: null })
    t.strictSame([view['version'], view['totals'], view['memory']], [undefined, undefined, undefined])
    t.match(await node.call(ann.key, 'readAccess'), { identity: 'ann', isLoaded: false })
    const notLoaded = { code: 'no_leader', detail: /has not loaded its data yet: this node knows no leader/ }
    for (const name of staleReads) {
      const params = ['readLock', 'readLastEvents'].includes(name) ? stale.params : {}
      t.match(await read(name, { ...stale, params }), notLoaded, name)
    }
    t.match(await read('readUsage'), notLoaded)
    t.match(await read('backup', { query: stale.query }), { code: 'no_leader', detail: /not loaded.*backup --data/ })
    t.match(await metrics(), /^holdfast_has_leader 0$/m)
    t.notMatch(await metrics(), /^holdfast_(cluster_version|held|sessions|pauses|memory_used_bytes|\w+_unlisted) /m)
    t.notMatch(await metrics(), /^holdfast_limit_usage\{limit="sessions"/m)

    other.start()
    await time.advance(5000)
    t.match(await read('readCluster'), { isLoaded: true, version: newestClusterVersion, totals: { held: 1 } })
    t.match(await read('readLock', stale), { holders: [{ identity: 'ann' }] })
    t.match(await metrics(), /^holdfast_held 1$/m)
    t.match(await metrics(), /^holdfast_limit_usage\{limit="sessions"/m)
  })
