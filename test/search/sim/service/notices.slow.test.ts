// The notices of real nodes through a change of leader and an outage.
import t from 'tap'
import type { Member } from '../../../../src/testing/member.ts'
import { precondition } from '../../../support/harness-error.ts'
import { createRandom } from '../../../support/random.ts'
import { ServiceCluster } from './cluster.ts'

/** Returns the addresses that the stream has named so far. */
function leadersAt(cluster: ServiceCluster, member: Member): readonly (string | null)[] {
  const leaders: (string | null)[] = []
  const onPage = (page: readonly object[]): void => {
    for (const { type, json } of page.map(Object)) if (type === 'leader') leaders.push(JSON.parse(json).leader)
  }
  void cluster.call(member, { operation: 'streamNotices', key: null }, { onPage })
  return leaders
}

t.test('a follower names the next leader, and an isolated node names none until it is back', async (t) => {
  await using cluster = await ServiceCluster.start({ nodes: 3, random: createRandom('notices'), file: null })
  const { members, time } = cluster
  const former = members.leader
  const follower = members.all.find((member) => member !== former)
  precondition(former !== null && follower !== undefined, 'the cluster has a leader')
  const formerUrl = former.httpUrl
  const atFollower = leadersAt(cluster, follower)
  await time.advance(10_000)
  t.same(atFollower, [formerUrl])

  const heal = cluster.isolate(former)
  await time.advance(2000)
  const nextUrl = members.all.find(({ id }) => id === follower.node?.replica?.leader)?.httpUrl
  t.not(nextUrl, formerUrl)
  t.equal(atFollower.at(-1), nextUrl)

  const atIsolated = leadersAt(cluster, former)
  await time.advance(60_000)
  t.same(atIsolated, [null])
  heal()
  await time.advance(10_000)
  t.same(atIsolated, [null, nextUrl])
})
