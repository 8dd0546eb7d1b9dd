// Tests the first tokens of a cluster beside the last release that always counts from 1.
import t from 'tap'
import { tokenIn } from '../support/processes/http-client.ts'
import { current, releaseOf } from './builds.ts'
import { MixedCluster } from './mixed-cluster.ts'

t.setTimeout(300_000)

const older = releaseOf('1.3.0')

/** Each member responds from its own lock table, so the tokens are consecutive only if the tables agree. */
async function tokenOfEachMember({ members }: MixedCluster, prefix: string): Promise<readonly number[]> {
  const tokens: number[] = []
  for (const member of members) tokens.push(tokenIn(await member.post(`/v1/locks/${prefix}-${member.id}/acquire`)))
  return tokens
}

for (const position of [0, 2]) {
  t.test(`with 1.3.0 as initial member n${position + 1}, all count from 1, also after the upgrade`, async (t) => {
    const cluster = await MixedCluster.prepare(t, older, 3, { isSecure: false, flags: { 'finalize-after-ms': '0' } })
    const olderMember = cluster.member(position)
    for (const member of cluster.members) member.start(member === olderMember ? older : current)
    await cluster.reachesVersion(older.clusterVersion)
    t.same(await tokenOfEachMember(cluster, 'mixed'), [1, 2, 3])
    t.match(cluster.member(1).node.log, /fencing tokens start at 1, because an initial member runs an older release/)
    await olderMember.switchTo(current)
    await cluster.reachesVersion(current.clusterVersion)
    await cluster.restartAll(current)
    t.same(await tokenOfEachMember(cluster, 'upgraded'), [4, 5, 6])
  })
}

t.test('a cluster that counts from the clock admits no node that would count from 1', async (t) => {
  const cluster = await MixedCluster.start(t, current, { isSecure: false })
  const [first = 0, ...later] = await tokenOfEachMember(cluster, 'new')
  t.match(String(first), /^\d{16}$/)
  t.same(later, [first + 1, first + 2])
  const member = cluster.member(2)
  await member.node.kill()
  member.start(older)
  t.not(await member.node.exited(), 0)
  t.match(member.node.log, /written by a later version/)
})
