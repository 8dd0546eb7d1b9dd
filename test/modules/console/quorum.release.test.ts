// Tests that the console of a node without a quorum speaks only for that node, and does so at once.
import type { Page } from 'playwright-core'
import t from 'tap'
import type { Test } from 'tap'
import { TestCluster } from '../../../src/testing/index.ts'
import { prepareScript } from '../../support/processes/cluster-script.ts'
import { call, callCluster, lockUrl } from '../../support/processes/http-client.ts'
import { freePort, ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { findings } from './accessibility.ts'
import { column, launch, open, visit } from './browser.ts'
import { take } from './sample-data.ts'

t.setTimeout(600_000)

const browser = await launch()
t.teardown(() => browser.close())

const mainText = (page: Page): Promise<string> => page.getByRole('main').innerText()

t.test(
  'in a split cluster, the minority speaks for itself and links to the majority, which grants locks',
  async (t) => {
    const { url, run } = await prepareScript(t)
    t.match(await run('up', '--faults'), { code: 0 })
    const minority = await open(t, browser, `${url(1)}/#/lock?name=report`)
    await minority.getByText('n1 · live').waitFor()

    await run('split', '1')
    const body = { owner: 'web-2', ttlMs: 600_000, requestId: 'during-the-split' }
    t.match(await callCluster(lockUrl(url(2), 'report', 'acquire'), { body }), { status: 200 })
    await minority.getByText('n1 can reach only 1 of 3 voters').waitFor()
    t.match(await mainText(minority), /^n1 cannot reach a quorum[^]*The other members may still be granting locks/)
    t.match(await mainText(minority), 'This lock is not held. This is the last known state.')
    t.notMatch(await mainText(minority), /the cluster has no leader|locks cannot be acquired/i)
    t.same(await findings(minority), [])

    const link = await minority.getByRole('link', { name: 'n2', exact: true }).getAttribute('href')
    const majority = await open(t, browser, link ?? '')
    await majority.getByText('Held by web-2').waitFor()
    await majority.getByText('n2 · live').waitFor()
    t.notMatch(await mainText(majority), /cannot reach|last known/)

    await visit(minority, { place: '', heading: 'n1 can reach 1 of 3 members' })
    t.equal(await minority.locator('.good').count(), 0)
    await run('heal')
    await visit(minority, { place: 'lock?name=report', heading: 'report' })
    await minority.getByText('Held by web-2').waitFor()
    await t.resolves(minority.getByText('n1 · live').waitFor())
  },
)

t.test('a node that waits to join says so, and does not take itself for the only voter', async (t) => {
  const node = (await ProcessCluster.prepare(t, 1)).node('n1')
  node.start({ join: `127.0.0.1:${await freePort()}` })
  await until('the node responds', () => fetch(`${node.url}/healthz`).catch(() => null))
  const page = await open(t, browser, node.url)
  await page.getByText('n1 · stale').waitFor()
  t.match(await mainText(page), /^n1 is not a member of a cluster yet/)
  t.notMatch(await mainText(page), /election|1 of 1/)
})

interface FakeView {
  readonly leader: string | null
  readonly learner?: string
  readonly unreachable?: readonly string[]
  /** The members that are connected, but have not sent their details. */
  readonly silent?: readonly string[]
}

/** Starts a node, and returns a function that makes it report three members. The real states last only for a moment. */
async function startWithFakeView(t: Test) {
  const cluster = await TestCluster.start({ nodes: 1 })
  t.teardown(() => cluster.stop())
  const [url = ''] = cluster.endpoints
  const { body } = await call(`${url}/v1/cluster?details=true`, { method: 'GET' })
  const [self] = body['members'] as object[]
  const page = await open(t, browser, url)
  await page.getByText('· live').waitFor()
  async function report({ leader, unreachable = [], silent = [], learner }: FakeView): Promise<void> {
    const members = ['n1', 'n2', 'n3'].map((id) => ({
      ...self,
      id,
      role: id === leader ? 'leader' : 'follower',
      learner: id === learner,
      reachable: !unreachable.includes(id),
      certificates: [...unreachable, ...silent].includes(id) ? undefined : [],
    }))
    await page.route('**/v1/cluster?*', (route) => route.fulfill({ json: { ...body, leader, members } }))
  }
  return { url, page, report }
}

t.test('a node that still names a leader does not look live without a quorum', async (t) => {
  const { page, report } = await startWithFakeView(t)
  await report({ leader: 'n1', unreachable: ['n2', 'n3'] })
  await page.getByRole('cell', { name: 'unreachable' }).first().waitFor()
  t.match(await page.getByRole('banner').innerText(), 'n1 · stale')
  t.match(await mainText(page), 'n1 cannot reach a quorum')
  t.notMatch(await mainText(page), /fault tolerance|up to date/)
  t.same(await column(page, 'Members', 2), ['leader, unconfirmed', 'unreachable', 'unreachable'])
  t.equal(await page.locator('.good').count(), 0)

  await report({ leader: 'n2', unreachable: ['n2'] })
  await page.getByRole('heading', { name: 'n1 cannot reach a leader' }).waitFor()
  await report({ leader: 'n2', unreachable: ['n3'] })
  await page.getByText('no fault tolerance').waitFor()
  t.match(await page.getByRole('banner').innerText(), 'n1 · live', 'two of three are a quorum')
})

t.test('a node without a leader does not count the members whose links have gone silent', async (t) => {
  const { page, report } = await startWithFakeView(t)
  await report({ leader: null, silent: ['n2', 'n3'] })
  await page.getByText('· stale').waitFor()
  t.match(await mainText(page), 'n1 can reach 1 of 3 members')
  t.notMatch(await mainText(page), /election/)
  await report({ leader: null })
  await t.resolves(page.getByText('n1 can reach 3 of 3 voters, so an election may be in progress').waitFor())
})

t.test('a learner does not count itself among the voters that it reaches', async (t) => {
  const { page, report } = await startWithFakeView(t)
  await report({ leader: null, learner: 'n1', unreachable: ['n2', 'n3'] })
  await page.getByText('· stale').waitFor()
  t.match(await mainText(page), 'n1 can reach 0 of 2 voters.')
})

t.test('without a quorum, no page waits for a leader before it shows the last known state', async (t) => {
  const { url, page, report } = await startWithFakeView(t)
  await take(url, 'backup', { once: 'today' })
  await report({ leader: null, unreachable: ['n2', 'n3'] })
  // A node takes three seconds to reject these reads. Here they never end, so a page that waits for one stays empty.
  const isConsistentRead = ({ pathname, searchParams }: URL): boolean =>
    /^\/v1\/(jobs|partitions|locks)/.test(pathname) && !searchParams.has('consistency')
  await page.route(isConsistentRead, () => {})
  for (const [place, text] of Object.entries({
    jobs: 'backup',
    'job?name=backup': 'today',
    partitions: 'There are no partition groups.',
  })) {
    await page.goto(`${url}/#/${place}`)
    await page.reload()
    await t.resolves(page.getByText(text).waitFor(), place)
  }

  await page.unrouteAll({ behavior: 'ignoreErrors' })
  await page.getByText('· live').waitFor()
  t.notMatch((await page.waitForRequest(/v1\/partitions/)).url(), 'consistency', 'with a quorum, no read is stale')
})
