// Running clusters at the oldest served version and below it: members of 2.0.0, which this release accepts, and of 1.3.0,
// which it rejects.
import { rmSync } from 'node:fs'
import t from 'tap'
import type { Test } from 'tap'
import { tokenIn } from '../../support/processes/http-client.ts'
import { stableLeader, until } from '../../support/processes/process-cluster.ts'
import { current, releaseOf } from '../../support/releases/builds.ts'
import type { Build } from '../../support/releases/builds.ts'
import { MixedCluster } from '../../support/releases/mixed-cluster.ts'
import type { Member } from '../../support/releases/mixed-cluster.ts'

const previous = releaseOf('2.0.0')
const tooOld = releaseOf('1.3.0')
const options = { isSecure: false, flags: { ...stableLeader, 'finalize-after-ms': '86400000' } }

async function hold(member: Member): Promise<number> {
  return tokenIn(await member.post('/v1/locks/held/acquire', { ttlMs: 600_000 }))
}

async function checkHeld(t: Test, member: Member, token: number): Promise<void> {
  t.has(await member.post('/v1/locks/held/renew', { token }), { status: 200 }, `${member.id} renews the lock`)
}

async function untilUnready(member: Member, reason: RegExp): Promise<void> {
  await until(`${member.id} is not ready: ${reason.source}`, async () => {
    const { status, body } = await member.get('/readyz')
    return status === 503 && reason.test(String(body['detail']))
  })
}

async function replaceDisk(member: Member, build: Build, through: Member): Promise<void> {
  await member.stop()
  rmSync(member.node.directory, { recursive: true })
  member.start(build)
  await member.node.exited()
  const incarnation = [...member.node.log.matchAll(/replace-disk \w+ (\w{32})/g)].at(-1)?.[1]
  await until('the disk is replaced', async () => {
    const { status } = await through.post(`/v1/cluster/members/${member.id}/replace`, { incarnation })
    return status === 200
  })
  member.start(build)
  await member.ready()
}

/** n2 leads a cluster of 2.0.0 that is still at the version of 1.3.0, and n1 has just started with this release. */
async function upgradeUnfinalized(t: Test): Promise<{ cluster: MixedCluster; token: number }> {
  const cluster = await MixedCluster.start(t, tooOld, options)
  await cluster.restartAll(previous)
  await cluster.transferTo(cluster.member(1))
  const token = await hold(cluster.member(1))
  await cluster.member(0).stop()
  cluster.member(0).start(current)
  await untilUnready(cluster.member(0), /n2, runs Holdfast 2\.0\.0 at cluster version 10.*holdfast finalize-upgrade/)
  return { cluster, token }
}

t.test('a disk is replaced with either release in the middle of an upgrade from 2.0.0', async (t) => {
  const cluster = await MixedCluster.start(t, previous, options)
  const upgraded = cluster.member(0)
  const waiting = cluster.member(1)
  const replaced = cluster.member(2)
  const token = await hold(upgraded)
  await upgraded.switchTo(current)
  for (const [build, leader] of [
    [current, waiting],
    [previous, upgraded],
  ] as const) {
    await cluster.transferTo(leader)
    await replaceDisk(replaced, build, leader)
    // The check succeeds only if the member reads the status of the other two.
    for (const member of cluster.members) {
      const path = `/v1/cluster/members/${member.id}/can-stop`
      await until(`${member.id} can be stopped`, async () => (await member.get(path)).status === 200)
      await checkHeld(t, member, token)
    }
  }
  for (const { node } of cluster.members) t.notMatch(node.log, /invalid data/)
  t.equal(await replaced.version(), 11)
})

t.test('a node beside members of 1.3.0 names their release and the remedy, and can be rolled back', async (t) => {
  const cluster = await MixedCluster.start(t, tooOld, options)
  const first = cluster.member(0)
  const second = cluster.member(1)
  await cluster.transferTo(second)
  const token = await hold(second)
  await first.stop()
  first.start(current)
  const remedy = /n2 runs Holdfast 1\.3\.0, but .*upgrade every node to 2\.0\.0.*finalize-upgrade.*or stop all nodes/
  await untilUnready(first, remedy)
  const explains = (member: Member, event: string): boolean =>
    member.node.log.split('\n').some((line) => line.includes(event) && remedy.test(line))
  await until('its log has the remedy', async () => explains(first, 'this node rejected n2'))
  await until("the old member's log has the remedy", async () => explains(second, 'n1 rejected this node'))
  await checkHeld(t, second, token)
  await first.switchTo(tooOld)
  await checkHeld(t, first, token)
})

t.test('a quorum with this release leaves a member of 1.3.0 behind, which returns once it is upgraded', async (t) => {
  const cluster = await MixedCluster.start(t, tooOld, options)
  const first = cluster.member(0)
  const second = cluster.member(1)
  const last = cluster.member(2)
  const token = await hold(first)
  for (const member of [first, second]) await member.node.kill()
  for (const member of [first, second]) member.start(current)
  await first.ready()
  t.equal(await first.version(), 11)
  await checkHeld(t, first, token)
  await until('the old member learns why', async () => last.node.log.includes('n3 runs Holdfast 1.3.0'))
  await last.switchTo(current)
  await checkHeld(t, last, token)
  t.equal(await last.version(), 11, 'version 12 waits for its finalization')
})

t.test('a node of an unfinalized cluster serves after finalize-upgrade, and can return to 2.0.0', async (t) => {
  const { cluster, token } = await upgradeUnfinalized(t)
  const first = cluster.member(0)
  const second = cluster.member(1)
  const rejection = await first.post('/v1/locks/other/acquire')
  t.match(rejection, { status: 503, body: { code: 'no_leader', detail: /finalize-upgrade/ } })
  await checkHeld(t, second, token)
  t.equal(await second.version(), 10)
  t.match((await first.get('/v1/cluster')).body['upgrade'], { to: 12, waitingFor: /n2 runs Holdfast 2\.0\.0/ })
  await until('it is finalized', async () => (await first.post('/v1/cluster/finalize-upgrade')).status === 200)
  await first.ready()
  await checkHeld(t, first, token)
  await first.switchTo(previous)
  await checkHeld(t, first, token)
})

t.test('an unfinalized cluster goes to version 11 under its old leader once a quorum runs this release', async (t) => {
  const { cluster, token } = await upgradeUnfinalized(t)
  await cluster.member(2).switchTo(current)
  await cluster.reachesVersion(11)
  await checkHeld(t, cluster.member(0), token)
})
