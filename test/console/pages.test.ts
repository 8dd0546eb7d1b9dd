// Tests the content and accessibility of each console page, in a real browser against real nodes.
import t from 'tap'
import { TestCluster } from '../../src/testing/index.ts'
import { findings } from './accessibility.ts'
import { column, launch, open, sizes, visit } from './browser.ts'
import { fill, openSession, pages, post, take } from './sample-data.ts'

t.setTimeout(600_000)

const browser = await launch()
t.teardown(() => browser.close())
const cluster = await TestCluster.start()
t.teardown(() => cluster.stop())
const [url = ''] = cluster.endpoints

const tooWide = `[...document.querySelectorAll('html, .card')].filter((box) => box.scrollWidth > box.clientWidth).map((box) => box.textContent)`

t.test('every page shows an empty state for an empty cluster', async (t) => {
  const page = await open(t, browser, url)
  for (const [place, text] of Object.entries({
    '': 'Nobody waits for a lock.',
    locks: 'No lock is held or waited for.',
    'lock?name=free': 'Nobody holds it.',
    elections: 'No election has a leader.',
    jobs: 'No job has run.',
    'job?name=never': 'No run is known.',
    sessions: 'No session is open.',
    'session?id=s-999': 'This cluster has had no such session.',
  })) {
    await page.goto(`${url}/#/${place}`)
    await t.resolves(page.getByText(text).waitFor(), text)
  }
  t.same(await findings(page), [])
})

t.test('every page is accessible and as wide as its window, light and dark, wide and narrow', async (t) => {
  await fill(url)
  for (const [viewport, colorScheme] of [
    [sizes.wide, 'light'],
    [sizes.narrow, 'dark'],
  ] as const) {
    const page = await open(t, browser, url, { viewport, colorScheme })
    for (const [name, place] of Object.entries(pages)) {
      await visit(page, place)
      t.same(await findings(page), [], `${name}, ${colorScheme}`)
      t.same(await page.evaluate(tooWide), [], `${name} fits`)
    }
    await page.close()
  }
})

t.test('the lock page shows the holder, the waiters with their reasons, and recent events', async (t) => {
  const page = await open(t, browser, url)
  await visit(page, pages.lock)
  t.match(await page.locator('.lead').textContent(), /^Held by importer-1 for .*alive/)
  t.same(await column(page, 'Queue', 2), ['importer-2', 'web-1', 'scheduler-b'])
  t.match(await page.getByRole('listitem').allTextContents(), [
    /scheduler-b got in line/,
    /web-1 got in line/,
    /importer-2 got in line/,
    /importer-1 got it/,
    /web-3 had it taken away.*its host is gone/,
  ])
  await visit(page, pages.shared)
  t.same(await column(page, 'Queue', 5), ['it is held', 'others came first'])
  t.same(await column(page, 'Waiting for several locks', 1), ['billing-2'])
  await visit(page, { place: 'lock?name=api/partner-quota', heading: 'api/partner-quota' })
  t.same(await column(page, 'Holders', 2), ['2 of 5 permits', '1 of 5 permits'])
})

t.test('the lists show contended locks, leaders with their values, and runs', async (t) => {
  const page = await open(t, browser, url)
  t.same(await column(page, 'Locks', 1), ['cache/prices', 'import/orders', 'leader/billing', 'migrations/2026-12'])
  await visit(page, pages.elections)
  t.same(await column(page, 'Elections', 2), ['billing-1', 'scheduler-a'])
  t.same(await column(page, 'Elections', 3), ['http://billing-1.example:8080', '{"shards":8}'])
  await visit(page, pages.jobs)
  t.same(await column(page, 'Jobs', 3), ['done', 'running', 'failed'])
  await visit(page, pages.job)
  t.same(await column(page, 'Runs', 2), ['running', 'done', 'given up', 'done'])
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
    await page.getByRole('cell', { name: markup, exact: true }).first().waitFor()
    await check(`one of ${list.heading}`)
  }
  t.same(JSON.parse((await page.locator('pre').textContent()) ?? ''), metadata)
  t.equal(await page.locator('q').textContent(), markup)
  t.equal(await page.title(), `${markup} · Holdfast`)
})

t.test('an invalid URL shows an error page', async (t) => {
  const page = await open(t, browser, url)
  for (const place of [
    'lock',
    'lock?name=.',
    'lock?name=%00',
    'job',
    'session?id=%zz',
    'locks?cursor=x',
    'locks?only=x',
  ]) {
    await visit(page, { place: 'constructor', heading: pages.cluster.heading })
    await page.goto(`${url}/#/${place}`)
    await t.resolves(page.getByText(/^This cannot be shown\. \S/).waitFor(), place)
  }
})

t.test('a wrong browser clock does not change the displayed times', async (t) => {
  const page = await open(t, browser, url, { timezoneId: 'Asia/Kolkata' })
  await visit(page, pages.job)
  const started = await column(page, 'Runs', 5)
  t.match(started[0], 'GMT+5:30')
  await page.clock.setFixedTime('2001-01-01')
  await page.reload()
  t.same(await column(page, 'Runs', 5), started)
  await visit(page, pages.lock)
  t.match(await page.locator('main').innerText(), /for \d+ (s|min).*in \d+ min unless renewed/s)
})
