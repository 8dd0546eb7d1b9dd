// A listener at a follower gets the events of a quiet cluster without waiting for a heartbeat. Time is virtual.
import t from 'tap'
import { defaultRaftOptions } from '../../../../src/raft/options.ts'
import { precondition } from '../../../support/harness-error.ts'
import { createRandom } from '../../../support/random.ts'
import { ServiceCluster } from './cluster.ts'

t.test('each follower reports a grant at the leader within a fraction of the heartbeat interval', async (t) => {
  await using cluster = await ServiceCluster.start({ nodes: 3, random: createRandom('watch delay'), file: null })
  const { members, time } = cluster
  const { leader } = members
  precondition(leader !== null, 'the cluster has a leader')
  let granted = 0
  const onPage = (page: readonly object[]): void => {
    granted += page.filter((item) => Object(item).event.type === 'granted').length
  }
  for (const member of members.all.filter((each) => each !== leader))
    void cluster.call(member, { operation: 'listen', key: null }, { onPage })
  await time.advance(2000)
  for (let count = 1; count <= 10; count++) {
    void cluster.call(leader, { operation: 'acquireLock', params: { lock: `lock-${count}` }, body: {}, key: null })
    await time.advance(defaultRaftOptions.heartbeatMs / 5)
    t.equal(granted, 2 * count)
    await time.advance(10 * count)
  }
})
