// Tests that the console's lists are complete, in one order, and true about each entry.
import type { Page } from 'playwright-core'
import t from 'tap'
import { TestCluster } from '../../../src/testing/index.ts'
import { call } from '../../support/processes/http-client.ts'
import { findings } from './accessibility.ts'
import { column, launch, open, openDialog, sizes, tooWide, visit } from './browser.ts'
import { openSession, post, take } from './sample-data.ts'

t.setTimeout(600_000)

const browser = await launch()
t.teardown(() => browser.close())
const cluster = await TestCluster.start({ nodes: 1 })
t.teardown(() => cluster.stop())
const [url = ''] = cluster.endpoints

const numbered = (prefix: string, length: number) => Array.from({ length }, (_, index) => `${prefix}${index + 1}`)
const orders = numbered('orders/order-', 250)
const importer = await openSession(url, 'importer')
for (const name of orders) await take(url, name, { session: importer })

/** Follows a link of a pager, and waits until the page says where it is. */
async function turn(page: Page, link: 'Next page' | 'Previous page', position: string): Promise<void> {
  await page.getByRole('link', { name: link }).first().click()
  await page.getByText(position).first().waitFor()
}

t.test('the pages of the lock list have one order, and lead in both directions', async (t) => {
  const page = await open(t, browser, `${url}/#/locks?prefix=orders/`)
  const first = await column(page, 'Locks', 1)
  await turn(page, 'Next page', 'This is page 2')
  const second = await column(page, 'Locks', 1)
  await turn(page, 'Next page', 'This is page 3')
  t.same([...first, ...second, ...(await column(page, 'Locks', 1))], orders.toSorted())
  await page.reload()
  await turn(page, 'Previous page', 'This is page 2')
  t.same(await column(page, 'Locks', 1), second)
})

t.test('Back returns to the scroll position, and a filter without matches explains itself', async (t) => {
  const page = await open(t, browser, `${url}/#/locks?prefix=orders/`)
  const link = page.getByRole('link', { name: 'orders/order-180', exact: true })
  await link.scrollIntoViewIfNeeded()
  const top = await page.evaluate<number>('scrollY')
  t.ok(top > 1000)
  await link.click()
  await page.getByText('Held by').waitFor()
  t.equal(await page.evaluate('scrollY'), 0)
  await page.goBack()
  await link.waitFor()
  t.equal(await page.evaluate('scrollY'), top)

  await page.getByRole('searchbox').fill('order-180')
  await t.resolves(page.getByText('The filter matches only the start of the full name.').waitFor())
})

t.test('a session can be found by its name, and lists all its locks', async (t) => {
  await openSession(url, 'exporter')
  const page = await open(t, browser, `${url}/#/sessions`)
  await page.getByRole('link', { name: 'exporter' }).waitFor()
  await page.getByRole('searchbox').fill('imp')
  await page.getByRole('link', { name: 'exporter' }).waitFor({ state: 'detached' })
  await page.getByRole('link', { name: 'importer' }).click()
  await turn(page, 'Next page', '101 to 200 of 250')
  await turn(page, 'Next page', '201 to 250 of 250')
  t.same(await column(page, 'Locks held', 1), orders.slice(200))
  t.same(await findings(page), [])
  await turn(page, 'Previous page', '101 to 200 of 250')
})

t.test('a long queue and its history have pages, and waiters show their sequence numbers', async (t) => {
  await take(url, 'popular', { owner: 'first' })
  const session = await openSession(url, 'patient')
  const request = { session, waitMs: 600_000, pollMs: 0 }
  for (const owner of numbered('waiter-', 100))
    await take(url, 'popular', { owner, session: await openSession(url, owner) })
  const { body: last } = await call(`${url}/v1/locks/popular/acquire`, { body: request })
  const page = await open(t, browser, `${url}/#/lock?name=popular`)
  await page.getByRole('navigation', { name: 'Pages of events' }).getByRole('link', { name: 'Next page' }).click()
  await page.getByText('waiter-70 joined the queue').waitFor()
  await turn(page, 'Next page', 'A page has up to 100')
  await page.getByRole('cell', { name: '101', exact: true }).waitFor()
  t.same(await column(page, 'Queue', 8), [String(last['sequence'])])
  t.ok(await page.getByText('Held by first').isVisible())
  t.same(await findings(page), [])
  const dialog = await openDialog(page, 'Revoke this lock')
  await t.resolves(dialog.getByText('waiter-1 is next in the queue.').waitFor(), 'a dialog on page 2 knows who is next')

  const { body: multi } = await call(`${url}/v1/locks/acquire`, { body: { ...request, locks: [orders[0], 'free'] } })
  await visit(page, { place: `lock?name=${orders[0]}`, heading: orders[0] ?? '' })
  t.same(await column(page, 'Multi-lock waiters', 6), [String(multi['sequence'])])
  await visit(page, { place: `session?id=${session}`, heading: 'patient' })
  t.equal((await column(page, 'Queued requests', 3)).at(-1), String(last['sequence']))
})

t.test('an old failed run can be found and retried, and shows its next attempt', async (t) => {
  for (const once of numbered('run-', 130)) {
    const token = await take(url, 'hourly', { once, retryMs: 3_600_000 })
    await post(url, 'hourly', 'release', { token, outcome: once === 'run-11' ? 'failed' : 'done' })
  }
  const page = await open(t, browser, `${url}/#/job?name=hourly`)
  await turn(page, 'Next page', 'This is page 2')
  t.same(await column(page, 'Runs', 1), numbered('run-', 30).toReversed())
  await page.getByRole('link', { name: 'Failed runs' }).click()
  await page.getByText('This is page 2').waitFor({ state: 'detached' })
  t.same(await column(page, 'Runs', 1), ['run-11'])
  const backoff = page.getByText(/next attempt in (1\sh|5\d\smin)/)
  await backoff.waitFor()
  const dialog = await openDialog(page, 'Retry')
  await dialog.getByRole('button', { name: 'Retry this run' }).click()
  await t.resolves(backoff.waitFor({ state: 'detached' }))
})

t.test('failed attempts have pages, and those that the cluster has dropped are mentioned', async (t) => {
  for (const once of numbered('run-', 6))
    for (let attempt = 0; attempt < 21; attempt++) {
      const token = await take(url, 'flaky', { once, maxAttempts: 21 })
      await post(url, 'flaky', 'release', { token, outcome: 'failed' })
    }
  const page = await open(t, browser, `${url}/#/job?name=flaky`)
  await turn(page, 'Next page', '101 to 120 of 120')
  t.ok(await page.getByText('keeps only the last 20 failed attempts').isVisible())
})

t.test('a deadlock of replicas shows their sessions, and a cut list of deadlocks says so', async (t) => {
  const sessions: string[] = []
  for (const pair of numbered('pair-', 21)) {
    const a = await openSession(url, 'worker')
    const b = await openSession(url, 'worker')
    for (const [session, lock] of [
      [a, 'a'],
      [b, 'b'],
      [a, 'b'],
      [b, 'a'],
    ])
      await take(url, `${pair}/${lock}`, { session, owner: 'worker' })
    sessions.push(a, b)
  }
  const page = await open(t, browser, url)
  await page.getByText('The search for deadlocks stopped at its limit').waitFor()
  await visit(page, { place: 'lock?name=pair-21/a', heading: 'pair-21/a' })
  t.same(
    (await column(page, 'Suspected deadlock', 1)).toSorted(),
    sessions.slice(-2).map((session) => `worker ${session}`),
  )
})

t.test('revoked locks and sessions are marked in the lists, and the history names an operator', async (t) => {
  const session = await openSession(url, 'doomed')
  await take(url, 'doomed', { session, owner: 'host-7' })
  await call(`${url}/v1/sessions/${session}?revoke=true`, { method: 'DELETE' })
  const page = await open(t, browser, `${url}/#/locks?prefix=doomed`)
  t.same(await column(page, 'Locks', 2), ['host-7 revoked'])
  await visit(page, { place: 'sessions?prefix=doomed', heading: 'Sessions' })
  t.same(await column(page, 'Sessions', 1), ['doomed revoked'])

  await call(`${url}/v1/sessions/${session}?force=true`, { method: 'DELETE' })
  await visit(page, { place: 'lock?name=doomed', heading: 'doomed' })
  t.match(await page.getByRole('listitem').first().innerText(), /^ended\s+host-7 lost the lock when an operator ended/)
})

t.test('a paused group whose revoked work goes on is shown as still running', async (t) => {
  const session = await openSession(url, 'deaf')
  const metadata = { partitions: 2, digest: 'a', isNumbered: true, status: 'active' }
  await take(url, `mail/workers/${session}`, { session, metadata })
  for (const name of ['mail/partitions/0', 'mail/partitions/1']) await take(url, name, { session })
  await call(`${url}/v1/pauses`, { body: { scope: 'mail/partitions/' } })
  for (const name of ['mail/partitions/0', 'mail/partitions/1']) await post(url, name, 'revoke', {})
  const page = await open(t, browser, `${url}/#/partitions`)
  t.same(await column(page, 'Partition groups', 2), ['2 paused, 2 still running'])
})

t.test('a session counts each awaited lock once, and marks its multi-lock request', async (t) => {
  const session = await openSession(url, 'greedy')
  await take(url, 'both/busy')
  await take(url, 'both/busy', { session })
  const body = { session, locks: ['both/busy', 'both/free'], waitMs: 600_000, pollMs: 0 }
  await call(`${url}/v1/locks/acquire`, { body })
  const page = await open(t, browser, `${url}/#/lock?name=both/busy`)
  await page.getByRole('table', { name: 'Multi-lock waiters' }).getByRole('link', { name: session }).click()
  await page.getByRole('heading', { name: 'Waiting for 2 locks' }).waitFor()
  t.same(await column(page, 'Queued requests', 1), ['both/busy', 'both/free'])
  t.same(await page.locator('[data-label="Queue position"]').allInnerTexts(), ['1\nmulti-lock', 'multi-lock'])
  await page.setViewportSize(sizes.narrow)
  t.same(await page.evaluate(tooWide), [])
  const dialog = await openDialog(page, 'End this session')
  t.same(await dialog.getByRole('listitem').allInnerTexts(), ['both/busy', 'both/free'])
})

t.test('the age of an event is shown as a minimum', async (t) => {
  await take(url, 'aged')
  const page = await open(t, browser, `${url}/#/lock?name=aged`)
  t.match(await page.locator('.history li').innerText(), /at least \d+\ss ago$/)
  t.match(await page.locator('.lead').innerText(), /^Held by anonymous for at least \d/)
})

t.test('every page with a damaged cursor links to its first page', async (t) => {
  const page = await open(t, browser, url)
  const lists = ['locks', 'elections', 'jobs', 'partitions', 'sessions'].map((name) => `${name}?cursor`)
  for (const place of [...lists, 'job?name=a&cursor', 'lock?name=a&cursor', 'lock?name=a&events']) {
    await page.goto(`${url}/#/${place}=damaged`)
    const failure = page.getByText('Could not load this data')
    await failure.waitFor()
    await page.getByRole('link', { name: 'First page' }).click()
    await failure.waitFor({ state: 'detached' })
    t.notMatch(page.url(), 'damaged', place)
  }
})

t.test('the header links to the API documentation', async (t) => {
  const page = await open(t, browser, url)
  await page.getByRole('link', { name: 'API', exact: true }).click()
  await t.resolves(page.locator('.opblock').first().waitFor())
})
