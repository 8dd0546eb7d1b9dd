// Tests the content of the console's pages in a real browser. pages.release.test.ts adds their layout and controls.
import t from 'tap'
import { call } from '../../support/processes/http-client.ts'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'
import { findings } from './accessibility.ts'
import { column, launch, open, sizes, tooWide, visit } from './browser.ts'
import { fill, openSession, pages, post, take } from './sample-data.ts'

t.setTimeout(600_000)

const browser = await launch()
t.teardown(() => browser.close())
const { url } = (await ProcessCluster.start(t, 1, { 'preferred-leaders': 'n1' })).node('n1')

t.test('every page shows an empty state for an empty cluster', async (t) => {
  const page = await open(t, browser, url)
  for (const [place, text] of Object.entries({
    '': 'No locks have waiters.',
    locks: 'No locks are in use.',
    'lock?name=free': 'This lock is not held.',
    elections: 'No elections have a leader.',
    jobs: 'No jobs have run.',
    'job?name=never': 'This job has no recorded runs.',
    partitions: 'There are no partition groups.',
    'group?name=none': 'This group has no workers.',
    sessions: 'No sessions are open.',
    'session?id=s-9000000000000000': 'This session does not exist.',
  })) {
    await page.goto(`${url}/#/${place}`)
    await t.resolves(page.getByText(text).waitFor(), text)
  }
  t.same(await findings(page), [])
})

t.test('the overview shows the preferred leaders', async (t) => {
  const page = await open(t, browser, url)
  await page.goto(`${url}/#/`)
  t.equal(await page.locator('dt:text-is("Preferred leaders") + dd').innerText(), 'n1')
})

t.test('the lock page shows the holder, the waiters with their reasons, and recent events', async (t) => {
  await fill(url)
  const page = await open(t, browser, url)
  await visit(page, pages.lock)
  t.match(await page.locator('.lead').textContent(), /^Held by importer-1 for .*active/)
  t.same(await column(page, 'Queue', 2), ['importer-2', 'web-1', 'scheduler-b'])
  t.match((await page.getByRole('listitem').allTextContents()).slice(0, 5), [
    /scheduler-b joined the queue/,
    /web-1 joined the queue/,
    /importer-2 joined the queue/,
    /importer-1 acquired the lock/,
    /web-3 lost the lock when it was broken.*its host is gone/,
  ])
  await visit(page, pages.shared)
  t.same(await column(page, 'Queue', 5), ['the holder', 'earlier waiters'])
  t.same(await column(page, 'Multi-lock waiters', 1), ['billing-2'])
  await visit(page, { place: 'lock?name=api/partner-quota', heading: 'api/partner-quota' })
  t.same(await column(page, 'Holders', 2), ['2 of 5 permits', '1 of 5 permits'])
})

t.test('the lists show ranked contended locks, failed jobs, leaders with their values, and runs', async (t) => {
  const page = await open(t, browser, url)
  t.same(await column(page, 'Locks', 1), ['import/orders', 'cache/prices', 'migrations/2026-12'])
  t.same(await column(page, 'Jobs', 1), ['jobs/send-invoices'])
  await visit(page, pages.elections)
  t.same(await column(page, 'Elections', 2), ['billing-1', 'scheduler-a'])
  t.same(await column(page, 'Elections', 3), ['http://billing-1.example:8080', '{"shards":8}'])
  await visit(page, pages.jobs)
  t.same(await column(page, 'Jobs', 3), ['done', 'running', 'failed'])
  await visit(page, pages.job)
  t.same(await column(page, 'Runs', 2), ['running', 'done', 'given up', 'done'])
  t.same(await column(page, 'Runs', 7), ['', '', 'Owner reported a failure', ''])
})

t.test('markup in names, owners, metadata, values, runs and reasons is rendered as text', async (t) => {
  const markup = `<img src=x onerror="document.title='run'">&lt;b>"'\`\${1}</script>?a=%2F+#/../${'w'.repeat(45)}`
  const metadata = { value: markup, [markup]: { __html: markup } }
  const session = await openSession(url, markup, metadata)
  await take(url, markup, { session, owner: markup })
  await post(url, markup, 'break', { reason: markup })
  await take(url, markup, { session, owner: markup, metadata, once: markup })
  await take(url, markup, { session, owner: markup })
  const page = await open(t, browser, url, { viewport: sizes.narrow })
  const check = async (what: string): Promise<void> => {
    t.equal(await page.locator('main img').count(), 0, what)
    t.same(await page.evaluate(tooWide), [], `${what} fits`)
  }
  for (const list of [pages.sessions, pages.jobs, pages.elections, pages.locks]) {
    await visit(page, list)
    await check(list.heading)
    await page.getByRole('link', { name: markup, exact: true }).click()
    await page.getByRole('heading', { level: 1, name: markup, exact: true }).waitFor()
    await page.getByRole('cell').getByText(markup, { exact: true }).first().waitFor()
    await check(`one of ${list.heading}`)
  }
  t.same(JSON.parse((await page.locator('pre').textContent()) ?? ''), metadata)
  t.equal(await page.locator('q').textContent(), markup)
  t.equal(await page.title(), `${markup} · Holdfast`)
})

t.test('the overview leaves out the locks that the elections page lists, and no others', async (t) => {
  const { url: fresh } = (await ProcessCluster.start(t, 1)).node('n1')
  const session = await openSession(fresh, 'web-1', {})
  for (const [lock, options] of Object.entries({
    election: { metadata: { zone: 'a', value: 1 } },
    nested: { metadata: { zone: { value: 1 } } },
    shared: { mode: 'shared', metadata: { value: 1 } },
  })) {
    await take(fresh, lock, options)
    await take(fresh, lock, { session })
  }
  const page = await open(t, browser, fresh)
  t.same((await column(page, 'Locks', 1)).toSorted(), ['nested', 'shared'])
  await visit(page, pages.elections)
  t.same(await column(page, 'Elections', 1), ['election'])
})

t.test('a paused election without a leader is listed with its candidates', async (t) => {
  await call(`${url}/v1/pauses`, { body: { scope: 'web/leader' } })
  for (const name of ['web-1', 'web-2'])
    await take(url, 'web/leader', { session: await openSession(url, name), metadata: { value: name } })
  const page = await open(t, browser, url)
  await visit(page, { ...pages.elections, place: 'elections?prefix=web/' })
  const cells = (await page.getByRole('cell').allTextContents()).map((text) => text.trim())
  t.same(cells, ['web/leader paused', 'none', '', '', '2'])
})
