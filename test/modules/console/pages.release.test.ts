// Tests the accessibility, layout and controls of each console page, in a real browser against three nodes.
import t from 'tap'
import { TestCluster } from '../../../src/testing/index.ts'
import { findings } from './accessibility.ts'
import { column, launch, open, sizes, tooWide, visit } from './browser.ts'
import { addDeadlock, addLongTexts, fill, pages, pagesWith, pagesWithLongTexts } from './sample-data.ts'

t.setTimeout(600_000)

const browser = await launch()
t.teardown(() => browser.close())
const cluster = await TestCluster.start()
t.teardown(() => cluster.stop())
const [url = ''] = cluster.endpoints
const session = await fill(url)

t.test('every page is accessible and as wide as its window, light and dark, wide and narrow', async (t) => {
  for (const [viewport, colorScheme] of [
    [sizes.wide, 'light'],
    [sizes.narrow, 'dark'],
  ] as const) {
    const page = await open(t, browser, url, { viewport, colorScheme })
    for (const [name, place] of Object.entries(pagesWith(session))) {
      await visit(page, place)
      t.same(await findings(page), [], `${name}, ${colorScheme}`)
      t.same(await page.evaluate(tooWide), [], `${name} fits`)
    }
    await page.close()
  }
})

t.test('the lock list groups names into folders, and sorts the page by a column', async (t) => {
  const page = await open(t, browser, `${url}/#/locks`)
  const names = () => column(page, 'Locks', 1)
  const sortBy = async (name: string, order: string): Promise<void> => {
    await page.getByRole('button', { name, exact: true }).click()
    await page.locator(`[aria-sort=${order}]`, { hasText: name }).waitFor()
  }
  t.same(
    (await names()).slice(0, 2),
    ['api/partner-quota', 'cache/prices'],
    'a lock that is alone in its folder is listed directly',
  )
  const folders = page.getByRole('list', { name: 'Folders' }).getByRole('link')
  t.match(await folders.allTextContents(), [
    /leader\/2 locks/,
    /orders\/7 locks/,
    /partitions\/12 locks/,
    /search\/4 locks/,
  ])
  await sortBy('Waiters', 'descending')
  t.same((await names()).slice(0, 3), ['cache/prices', 'import/orders', 'migrations/2026-12'])
  await sortBy('Longest wait', 'descending')
  await sortBy('Longest wait', 'ascending')
  t.same(
    (await names()).slice(0, 3),
    ['migrations/2026-12', 'cache/prices', 'import/orders'],
    'locks without waiters come last',
  )

  await folders.filter({ hasText: 'partitions/' }).click()
  await page.getByRole('link', { name: 'partitions/0' }).waitFor()
  await sortBy('Lock', 'ascending')
  await page.reload()
  t.same(
    await names(),
    Array.from({ length: 12 }, (_, n) => `partitions/${n}`),
  )
  t.same(await findings(page), [])
  await page.getByRole('link', { name: 'All locks' }).click()
  await folders.first().waitFor()
  await page.getByRole('link', { name: 'All', exact: true }).click()
  await t.resolves(page.getByRole('link', { name: 'search/shard-0' }).waitFor())
})

t.test('the overview leads to the partitions that are not running, and a folder sorts numbers naturally', async (t) => {
  const page = await open(t, browser, url)
  t.same(await column(page, 'Partition groups', 2), ['2 not running'])
  await page.getByRole('link', { name: 'orders', exact: true }).click()
  t.same(
    [await column(page, 'Not running', 1), await column(page, 'Not running', 2)],
    [
      ['3', '5'],
      ['hung', 'failing'],
    ],
  )
  t.same(await column(page, 'Not running', 3), ['web-2', 'web-2'], 'the worker of a hung partition holds no lock')
  t.match(await column(page, 'Not running', 4), { 1: /cannot parse message 41/ })
  t.same(await column(page, 'Workers', 2), ['active', 'unhealthy'])
  t.same(await column(page, 'Running', 2), ['web-1', 'web-1', 'web-2', 'web-2'])
  await visit(page, { place: 'locks?prefix=partitions/', heading: 'Locks' })
  t.same((await column(page, 'Locks', 1)).slice(0, 3), ['partitions/0', 'partitions/1', 'partitions/2'])
})

t.test('a deadlock is pointed out on the overview and beside its locks, where Revoke differs from Break', async (t) => {
  await addDeadlock(url)
  const page = await open(t, browser, url)
  await page.getByRole('table', { name: 'Suspected deadlock' }).getByRole('link', { name: 'accounts/17' }).click()
  await page.getByRole('heading', { level: 1, name: 'accounts/17' }).waitFor()
  t.same(await column(page, 'Suspected deadlock', 2), ['accounts/42', 'accounts/17'])
  const looks = `[...document.querySelectorAll('.actions button')].map((button) => getComputedStyle(button).backgroundColor)`
  t.equal(new Set(await page.evaluate<string[]>(looks)).size, 2)
  t.same(await findings(page), [])
})

t.test('copy buttons work with the Clipboard API, and without it as on a page without TLS', async (t) => {
  const page = await open(t, browser, url, { permissions: ['clipboard-read', 'clipboard-write'] })
  const copy = async (name: string): Promise<unknown> => {
    await page.getByRole('button', { name }).click()
    await page.getByRole('button', { name }).and(page.locator('.copied')).waitFor()
    return page.evaluate('realClipboard.readText()')
  }
  await visit(page, pagesWith(session).session)
  await page.evaluate('void (globalThis.realClipboard = navigator.clipboard)')
  t.equal(await copy('Copy session ID'), session)
  await page.evaluate(`void Object.defineProperty(navigator, 'clipboard', { value: undefined })`)
  await visit(page, pages.lock)
  t.equal(await copy('Copy lock name'), 'import/orders')
})

t.test('on a phone, names and durations stay on one line, and runs keep their start time', async (t) => {
  const page = await open(t, browser, url, { viewport: sizes.narrow })
  const wrapped = `[...document.querySelectorAll('td bdi, td.number')]
    .filter((box) => box.getBoundingClientRect().height > 1.5 * parseFloat(getComputedStyle(box).lineHeight))
    .map((box) => box.textContent)`
  for (const place of [pages.locks, pages.shared, pages.job]) {
    await visit(page, place)
    t.same(await page.evaluate(wrapped), [], place.heading)
  }
  t.ok(await page.locator('[data-label=Started]').first().isVisible())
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
    await t.resolves(page.getByText(/^Could not load this data: \S/).waitFor(), place)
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
  t.match(await page.locator('main').innerText(), /for at least \d+\s(s|min).*in \d+\smin unless renewed/s)
})

t.test('long names and causes neither squeeze the other columns nor make a row fill the window', async (t) => {
  await addLongTexts(url)
  const brokenNames = `[...document.querySelectorAll('td bdi')]
    .filter((name) => name.textContent.length <= 20)
    .filter((name) => name.getBoundingClientRect().height > 1.5 * parseFloat(getComputedStyle(name).lineHeight))
    .map((name) => name.textContent)`
  const tallRows = `[...document.querySelectorAll('tr')].filter((row) => row.offsetHeight > innerHeight / 3).map((row) => row.textContent)`
  for (const viewport of [sizes.wide, sizes.medium]) {
    const page = await open(t, browser, url, { viewport })
    for (const [name, place] of Object.entries({ ...pagesWith(session), ...pagesWithLongTexts })) {
      await visit(page, place)
      const faults = await page.evaluate(`[${tooWide}, ${brokenNames}, ${tallRows}]`)
      t.same(faults, [[], [], []], `${name} at ${viewport.width} px`)
    }
    await page.close()
  }
})
