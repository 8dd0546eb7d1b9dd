// Tests the console during outages, replication lag and behind a proxy.
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import t from 'tap'
import type { Test } from 'tap'
import { TestCluster } from '../../../src/testing/index.ts'
import { call, callCluster } from '../../support/processes/http-client.ts'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'
import { authority, days, issuePeerTls } from '../../support/tls/test-certificates.ts'
import { column, launch, open, sizes, visit } from './browser.ts'
import { enterKey, keys, startKeyedConsole, writeAccessFile } from './keyed-node.ts'
import { openSession, pagesWith, take } from './sample-data.ts'
import { findings } from './accessibility.ts'

t.setTimeout(600_000)

const browser = await launch()
t.teardown(() => browser.close())

async function startWithPeerTls(t: Test, cluster: ProcessCluster, validDaysOf: (id: string) => number): Promise<void> {
  const ca = await authority()
  for (const node of cluster.nodes) {
    const validity = days(-1, validDaysOf(node.id))
    node.start(await issuePeerTls(t, ca, [node.id], validity))
  }
  await Promise.all(cluster.nodes.map((node) => node.ready()))
}

t.test('every page reports a quarantine until it ends', async (t) => {
  // A single node never loses its leader, so the copied view below always has one.
  const cluster = await TestCluster.start({ nodes: 1 })
  t.teardown(() => cluster.stop())
  const [url = ''] = cluster.endpoints
  const page = await open(t, browser, `${url}/#/locks`)
  // An in-process cluster cannot be restored. system/cluster/recovery.release.test.ts checks this field on one that was.
  const view = {
    ...(await call(`${url}/v1/cluster`, { method: 'GET' })).body,
    quarantine: { remainingMs: 300_000, allLocksMs: 300_000, scopes: [] },
  }
  await page.route('**/v1/cluster?*', (route) => route.fulfill({ json: view }))
  const banner = page.getByRole('heading', { name: 'The cluster is in quarantine' })
  await banner.waitFor()
  await page.getByText(/grants no lock for another 5/).waitFor()
  t.same(await findings(page), [])
  // A poll may be in the handler, whose `fulfill` would reject if the route were removed under it.
  await page.unrouteAll({ behavior: 'wait' })
  await banner.waitFor({ state: 'detached' })
})

t.test('without a leader or a reachable node, a page reports the outage and shows the last known data', async (t) => {
  const cluster = await TestCluster.start()
  t.teardown(() => cluster.stop())
  const [url = ''] = cluster.endpoints
  await take(url, 'held', { session: await openSession(url, 'somebody'), owner: 'somebody' })
  const page = await open(t, browser, `${url}/#/lock?name=held`)
  const held = page.getByText('Held by somebody')
  await held.waitFor()

  await cluster.failover()
  await page.goto(`${url}/#/locks`)
  await page.getByRole('link', { name: 'held', exact: true }).waitFor()

  const partition = cluster.partition(['n1'])
  const headless = page.getByRole('heading', { name: 'n1 cannot reach a quorum' })
  await headless.waitFor()
  await page.getByText('n1 can reach only 1 of 3 voters').waitFor()
  t.same(await findings(page), [])
  await page.getByRole('link', { name: 'held', exact: true }).click()
  await held.waitFor()
  await page.getByText('somebody acquired the lock').waitFor()
  const holderText = () => page.locator('.card', { has: held }).textContent()
  t.notMatch(await holderText(), /active|renewed \d|\d.s ago|unless renewed/, 'the holder may have stopped')
  t.equal(await page.locator('.lead .badge.good').count(), 0)
  await partition.heal()
  await headless.waitFor({ state: 'detached' })
  t.match(await holderText(), /active.*unless renewed.* ago/s)

  await cluster.stop()
  await page.getByRole('heading', { name: 'n1 is not responding' }).waitFor()
  await held.waitFor()
  t.notMatch(await holderText(), /active/)
  t.equal(await page.getByRole('link', { name: 'n2' }).getAttribute('href'), `${cluster.endpoints[1]}/#/lock?name=held`)
  t.same(await findings(page), [])
  for (const { place } of Object.values(pagesWith('s-1')).slice(1)) {
    await visit(page, { place: '', heading: 'Cluster' })
    await page.goto(`${url}/#/${place}`)
    await t.resolves(page.getByText('Could not load this data: the node did not respond.').waitFor(), place)
  }
})

t.test(
  "when the leader is killed, a follower's page names it, and its own page recovers after its restart",
  async (t) => {
    const cluster = await ProcessCluster.start(t, 3)
    const leader = await cluster.leader()
    const { url } = cluster.node(leader.id === 'n1' ? 'n2' : 'n1')
    const ofFollower = await open(t, browser, url)
    const ofLeader = await open(t, browser, `${leader.url}/#/locks`)
    await ofFollower.getByText('tolerates 1 failure').waitFor()
    await ofLeader.getByText('· live').waitFor()

    await leader.kill()
    await ofFollower.getByRole('heading', { name: `${leader.id} is unreachable` }).waitFor()
    await ofFollower.getByText('no fault tolerance').waitFor()
    t.same(await findings(ofFollower), [])
    await ofLeader.getByText('· stale').waitFor()
    await take(url, 'meanwhile')

    leader.start()
    await ofLeader.getByText('· live').waitFor()
    t.same(await column(ofLeader, 'Locks', 1), ['meanwhile'])
  },
)

t.test('the members are unknown while the node does not respond, and so is the data of a restarted node', async (t) => {
  const cluster = await ProcessCluster.start(t, 3)
  const node = await cluster.leader()
  await take(node.url, 'held', { once: 'today' })
  const page = await open(t, browser, node.url)
  await page.getByText('tolerates 1 failure').waitFor()

  for (const each of cluster.nodes) await each.kill()
  await page.getByRole('heading', { name: `${node.id} is not responding` }).waitFor()
  for (const index of [2, 3]) t.same(await column(page, 'Members', index), ['unknown', 'unknown', 'unknown'])
  t.equal(await page.locator('.good').count(), 0)

  node.start()
  await page.getByRole('heading', { name: `${node.id} has not loaded its data yet` }).waitFor()
  t.notMatch(await page.locator('main').innerText(), /Holders|upgrade|last state known|No locks/)
  t.equal(await page.locator('dt:text-is("Cluster version") + dd').innerText(), 'unknown')
  t.same(await findings(page), [])
  for (const place of ['locks', 'lock?name=held', 'jobs', 'partitions', 'sessions']) {
    await page.goto(`${node.url}/#/${place}`)
    await page.reload()
    await t.resolves(page.getByText(`Could not load this data: ${node.id} has not loaded`).waitFor(), place)
  }
})

t.test('a key that is removed or restricted during an outage clears the screen', async (t) => {
  const file = writeAccessFile(t.testdir())
  const cluster = await ProcessCluster.prepare(t, 3, { 'access-file': file })
  await startWithPeerTls(t, cluster, () => 365)
  const { url } = cluster.node('n1')
  const headers = { authorization: `Bearer ${keys.admin.key}` }
  await callCluster(`${url}/v1/pauses`, { headers, body: { scope: 'billing/', reason: 'wrong totals' } })
  await callCluster(`${url}/v1/locks/payroll/acquire`, { headers, body: { owner: 'web-1', ttlMs: 600_000 } })
  const page = await open(t, browser, url)
  await enterKey(page, keys.billing.key)
  await page.getByText('wrong totals').waitFor()
  const restricted = await open(t, browser, `${url}/#/lock?name=payroll`)
  await enterKey(restricted, keys.admin.key)
  await restricted.getByText('Held by').waitFor()
  for (const id of ['n2', 'n3']) await cluster.node(id).kill()
  await page.getByRole('heading', { name: 'n1 cannot reach a quorum' }).waitFor()
  const { billing: _, ...identities } = JSON.parse(readFileSync(file, 'utf8')).identities
  writeFileSync(
    file,
    JSON.stringify({ identities: { ...identities, admin: { read: ['billing/'], keys: identities.admin.keys } } }),
  )
  await page.getByRole('heading', { name: 'This node does not accept your key' }).waitFor()
  t.notMatch(await page.locator('body').innerText(), /billing|wrong totals|may also be new/)
  t.same(await findings(page), [])
  await restricted.getByText('This key can read billing/.').waitFor()
  t.notMatch(await restricted.content(), 'web-1')
  await page.reload()
  await page.getByText('The last request failed').waitFor()
  await t.resolves(page.getByRole('button', { name: 'Sign out' }).waitFor(), 'another key can be tried')
})

t.test('a check that fails does not look like one that found nothing', async (t) => {
  const cluster = await TestCluster.start({ nodes: 1 })
  t.teardown(() => cluster.stop())
  const page = await open(t, browser, `${cluster.endpoints[0]}/#/sessions`)
  await page.getByText('No sessions are open.').waitFor()
  const json = { code: 'overloaded', detail: 'too many reads' }
  await page.route(/v1\/(pauses|deadlocks|partitions|jobs|sessions)/, (route) => route.fulfill({ status: 503, json }))
  await page.getByText('This data may be out of date: too many reads.').waitFor()
  await visit(page, { place: '', heading: 'The only member is up' })
  t.equal(await page.getByText('Could not load this data: too many reads.').count(), 4)
  await page.unrouteAll({ behavior: 'ignoreErrors' })
})

t.test('an outage does not move the page by wrapping the header', async (t) => {
  const cluster = await TestCluster.start({ nodes: 1 })
  t.teardown(() => cluster.stop())
  const page = await open(t, browser, `${cluster.endpoints[0]}/#/sessions`, { viewport: sizes.medium })
  await page.getByText('· live').waitFor()
  const before = await page.getByRole('banner').boundingBox()
  await page.route('**/v1/cluster?*', (route) => route.abort())
  await page.getByText('· stale').waitFor()
  t.same(await page.getByRole('banner').boundingBox(), before)
})

t.test('a learner does not count toward the quorum, and lag and resource shortages are shown', async (t) => {
  const cluster = await TestCluster.start({ nodes: 1 })
  t.teardown(() => cluster.stop())
  const page = await open(t, browser, cluster.endpoints[0] ?? '')
  // Fake the response, because a real learner would be promoted before the page polls.
  const { body } = await call(`${cluster.endpoints[0]}/v1/cluster`, { method: 'GET' })
  const [self] = body['members'] as object[]
  const follower = { ...self, id: 'n2', role: 'follower', lagEntries: 0, shortOf: 'disk', slowness: 'link' }
  const learner = { ...self, id: 'n3', role: 'follower', lagEntries: 4000, learner: true }
  await page.route('**/v1/cluster?*', (route) =>
    route.fulfill({ json: { ...body, commitIndex: 5000, members: [self, follower, learner] } }),
  )
  await page.getByText('n2 is low on disk space').waitFor()
  t.same(await column(page, 'Members', 2), ['leader', 'follower', 'learner'])
  t.same(await column(page, 'Members', 3), ['up to date', 'up to date', '4,000 entries behind'])
  t.ok(await page.getByText('n2 is slower than the other members (cause: link)').isVisible())
  t.ok(await page.getByText('n3 is 4,000 log entries behind the leader').isVisible())
  t.ok(await page.getByText('no fault tolerance').isVisible())
})

t.test('a follower that has applied its whole log but is behind the leader is shown as lagging', async (t) => {
  const cluster = await TestCluster.start()
  t.teardown(() => cluster.stop())
  const url = cluster.endpoints[cluster.leader === 'n1' ? 1 : 0] ?? ''
  const { body } = await call(`${url}/v1/cluster`, { method: 'GET' })
  t.type(body['leaderCommitIndex'], 'number')
  const page = await open(t, browser, url)
  const json = { ...body, appliedIndex: 100, commitIndex: 100, leaderCommitIndex: 900 }
  await page.route('**/v1/cluster?*', (route) => route.fulfill({ json }))
  await t.resolves(page.getByText('800 entries behind').waitFor())
})

t.test("a follower shows every member's lag, and the expiring certificate of another member", async (t) => {
  t.testdir()
  const cluster = await ProcessCluster.prepare(t, 3)
  await startWithPeerTls(t, cluster, (id) => (id === 'n3' ? 12.5 : 365))
  const follower = (await cluster.followers()).find(({ id }) => id !== 'n3')
  const page = await open(t, browser, follower?.url ?? '', { viewport: sizes.narrow })
  t.same(await column(page, 'Expiring certificates', 1), ['n3'])
  t.match(await column(page, 'Expiring certificates', 3), [/^expires in 12\sd$/])
  await page.getByText('unknown').first().waitFor({ state: 'detached' })
  t.same(await column(page, 'Members', 3), ['up to date', 'up to date', 'up to date'])
  t.same(await findings(page), [])
})

/** Serves the node at `url` under a path prefix, and records the requests for any other path. */
async function startProxy(t: Test, url: string): Promise<{ url: string; outside: string[] }> {
  const prefix = '/tools/locks'
  const outside: string[] = []
  const proxy = createServer(({ url: path = '', method, headers }, response) => {
    if (!path.startsWith(`${prefix}/`)) {
      outside.push(path)
      return void response.writeHead(404).end()
    }
    const passed = request(url + path.slice(prefix.length), { method, headers }, (got) => {
      response.writeHead(got.statusCode ?? 502, got.headers)
      got.pipe(response)
    })
    passed.on('error', () => response.destroy())
    response.on('close', () => passed.destroy())
    passed.end()
  })
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve))
  t.teardown(() => void proxy.close())
  return { url: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}${prefix}/`, outside }
}

t.test("the console works under a proxy's path prefix", async (t) => {
  const cluster = await TestCluster.start({ nodes: 1 })
  t.teardown(() => cluster.stop())
  const [url = ''] = cluster.endpoints
  const page = await open(t, browser, (await startProxy(t, url)).url, { polls: false })
  await page.getByRole('heading', { name: 'The only member is up' }).waitFor()
  await page.getByRole('link', { name: 'Locks' }).click()
  await page.getByText('No locks are in use.').waitFor()
  await page.getByText('· live').waitFor()
  await take(url, 'new')
  t.same(await column(page, 'Locks', 1), ['new'])
})

t.test("no page sends a request, and with it the access key, outside a proxy's path prefix", async (t) => {
  const { node, take: takeAsAdmin } = await startKeyedConsole(t, browser)
  const session = await takeAsAdmin('import/orders', 'web-1')
  const proxy = await startProxy(t, node.url)
  const page = await open(t, browser, proxy.url)
  const usageRead = page.waitForResponse(/\/v1\/usage/)
  await enterKey(page, keys.admin.key)
  t.equal((await usageRead).status(), 200, 'the overview reads the quotas')
  const { cluster: _, ...others } = pagesWith(session)
  for (const other of Object.values(others)) await visit(page, other)
  t.same(proxy.outside, [])
})
