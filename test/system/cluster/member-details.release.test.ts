// Tests `GET /v1/cluster?details=true` with real processes.
import t from 'tap'
import type { Static } from 'typebox'
import type { ClusterView } from '../../../src/api/cluster.ts'
import { callCluster, lockUrl } from '../../support/processes/http-client.ts'
import { ProcessCluster, stableLeader, until } from '../../support/processes/process-cluster.ts'
import type { ClusterNode } from '../../support/processes/process-cluster.ts'
import { authority, dayMs, days, issuePeerTls } from '../../support/tls/test-certificates.ts'

t.setTimeout(300_000)

async function membersAt(
  { url }: ClusterNode,
  query = '?details=true',
): Promise<Static<typeof ClusterView>['members']> {
  return JSON.parse((await callCluster(`${url}/v1/cluster${query}`, { method: 'GET' })).text).members
}

t.test("every node reports every member's certificates and replication lag", async (t) => {
  t.testdir()
  // A new leader would not know the lag of the paused member.
  const cluster = await ProcessCluster.prepare(t, 3, stableLeader)
  const ca = await authority()
  const issue = (id: string, validDays: number) => issuePeerTls(t, ca, [id], days(-1, validDays + 0.5))
  for (const [index, node] of cluster.nodes.entries()) node.start(await issue(node.id, 10 * (index + 1)))
  await Promise.all(cluster.nodes.map((node) => node.ready()))
  const reports = (node: ClusterNode, expected: string) =>
    until(`${node.id} reports ${expected}`, async () => {
      const members = await membersAt(node)
      const left = members.flatMap(({ certificates = [] }) =>
        certificates.map(({ port, expiresInMs }) => `${port} ${Math.floor(expiresInMs / dayMs)}`),
      )
      return left.join() === expected && members.every(({ lagEntries }) => lagEntries === 0)
    })
  for (const node of cluster.nodes) await t.resolves(reports(node, 'peer 10,peer 20,peer 30'))
  await issue('n3', 90)
  await t.resolves(reports(cluster.node('n1'), 'peer 10,peer 20,peer 90'), 'a reloaded certificate is reported')

  const [observer, paused] = await cluster.followers()
  if (observer === undefined || paused === undefined) throw new Error('there must be two followers')
  t.notMatch(JSON.stringify(await membersAt(observer, '')), /lagEntries|certificates/, 'only with `details`')
  paused.signal('SIGSTOP')
  const statusOfPaused = async () => (await membersAt(observer)).find(({ id }) => id === paused.id)
  t.equal((await statusOfPaused())?.certificates, undefined, 'an unresponsive member does not block the response')
  for (let n = 0; n < 30; n++) await callCluster(lockUrl(observer.url, `lock-${n}`, 'acquire'), { body: {} })
  await t.resolves(until('a follower sees the lag', async () => ((await statusOfPaused())?.lagEntries ?? 0) >= 30))
})
