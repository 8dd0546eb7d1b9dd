// Tests the console's live updates, and its behavior with very many locks.
import type { Route } from 'playwright-core'
import t from 'tap'
import { call } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { column, launch, open, visit } from './browser.ts'
import { openSession, pages, post, take } from './sample-data.ts'

t.setTimeout(600_000)

/** Set LOCKS to test a larger table: `LOCKS=990000 npm test -- test/modules/console/live.release.test.ts`. */
const manyLocks = Number(process.env['LOCKS'] ?? 100_000)

const browser = await launch()
t.teardown(() => browser.close())
const { url } = (await ProcessCluster.start(t, 1)).node('n1')

async function listeners(): Promise<number> {
  const { text } = await call(`${url}/metrics`, { method: 'GET' })
  return Number(/^holdfast_\w*listeners\S* (\d+)/m.exec(text)?.[1])
}

t.test('events alone update the page for a new leader, a new value and a resignation', async (t) => {
  const page = await open(t, browser, `${url}/#/elections`, { polls: false })
  await page.getByText('· live').waitFor()
  const token = await take(url, 'office', { metadata: { value: 'first address' } })
  await t.resolves(page.getByText('first address').waitFor())
  await post(url, 'office', 'proclaim', { token, metadata: { value: 'second address' } })
  await t.resolves(page.getByText('second address').waitFor())
  await post(url, 'office', 'release', { token })
  await t.resolves(page.getByText('No elections have a leader.').waitFor())
})

t.test('an event that arrives during the first load is not lost', async (t) => {
  const page = await open(t, browser, `${url}/#/sessions`, { polls: false })
  await page.getByText('· live').waitFor()
  const held: Route[] = []
  await page.route(/v1\/locks\?/, (route) => void held.push(route), { times: 1 })
  await page.getByRole('link', { name: 'Locks' }).click()
  const firstLoad = await until('the page asks', async () => held[0] ?? null)
  const outdated = await firstLoad.fetch()
  // Instrument the page so that the test can see when the event has arrived.
  await page.evaluate(`{
    const { dispatchEvent } = EventTarget.prototype
    EventTarget.prototype.dispatchEvent = function (event) {
      document.body.dataset.heard = event.type
      return dispatchEvent.call(this, event)
    }
  }`)
  await take(url, 'overtaking')
  await page.locator('[data-heard=change]').waitFor()
  await firstLoad.fulfill({ response: outdated })
  t.same(await column(page, 'Locks', 1), ['overtaking'])
})

t.test('seven tabs share one event stream, which moves when its tab is left, and all stay up to date', async (t) => {
  let last = await open(t, browser, `${url}/#/lock?name=tabs`)
  const context = last.context()
  while (context.pages().length < 7) {
    last = await context.newPage()
    await last.goto(`${url}/#/lock?name=tabs`)
    await last.getByText('This lock is not held.').waitFor()
  }
  const onlyLiveTab = () =>
    until('one tab listens', async () => {
      const counts = await Promise.all(context.pages().map((tab) => tab.getByText('· live').count()))
      const [only = null, ...others] = context.pages().filter((_, index) => counts[index] === 1)
      return others.length === 0 && (await listeners()) === 1 && only
    })
  const front = await onlyLiveTab()
  await take(url, 'tabs', { owner: 'somebody' })
  for (const tab of context.pages()) await tab.getByText('Held by somebody').waitFor()
  await front.goto('about:blank')
  t.ok((await onlyLiveTab()) !== front)
})

t.test('a holder that stops renewing is shown as not renewed', async (t) => {
  const page = await open(t, browser, `${url}/#/lock?name=quiet`)
  await page.getByText('This lock is not held.').waitFor()
  await take(url, 'quiet', { ttlMs: 14_000 })
  await t.resolves(page.getByText(/not renewed for \d+\ss/).waitFor())
})

t.test('with very many locks, the browser loads only the displayed page', async (t) => {
  const page = await open(t, browser, `${url}/#/locks`)
  await page.getByText('· live').waitFor()
  const name = (number: number): string => `many/${String(number).padStart(7, '0')}`
  const spared = page.getByText('· polling').waitFor()
  let next = 0
  const filler = async (): Promise<void> => {
    while (next < manyLocks) {
      const locks = Array.from({ length: 50 }, () => name(next++))
      const { status, text } = await call(`${url}/v1/locks/acquire`, { body: { locks, ttlMs: 3_600_000 } })
      if (status !== 200) throw new Error(text)
    }
  }
  await Promise.all(Array.from({ length: 8 }, filler))
  await t.resolves(spared, 'the page does not listen to a flood')
  const session = await openSession(url, 'last')
  await take(url, name(manyLocks - 1), { session })
  await take(url, 'the-last', { session, metadata: { value: null } })

  const sizes: number[] = []
  page.on('response', (answer) => sizes.push(Number(answer.headers()['content-length'] ?? 0)))
  await page.getByRole('link', { name: 'many/ 200+ locks' }).waitFor()
  await page.getByRole('link', { name: 'the-last' }).waitFor()
  await page.keyboard.type('/many/0099')
  await page.getByRole('link', { name: name(99_000) }).waitFor()
  t.equal((await column(page, 'Locks', 1)).length, 100)
  t.ok(await page.getByText('This is page 1 of a longer list.').isVisible())
  await page.getByRole('link', { name: 'Next' }).click()
  await page.getByRole('link', { name: name(99_100) }).waitFor()
  await page.goBack()
  await page.getByRole('link', { name: name(99_000) }).waitFor()
  await page.getByRole('searchbox').fill('many/nothing')
  await page.getByText('No matching locks are in use.').waitFor()
  await visit(page, pages.elections)
  t.same(await column(page, 'Elections', 1), ['the-last'])
  await visit(page, { place: '', heading: 'The only member is up' })
  t.same(await column(page, 'Locks', 1), [name(manyLocks - 1)])
  t.ok(Math.max(...sizes) < 40_000, `the largest answer has ${Math.max(...sizes)} bytes`)
})

t.test('the overview says when it has searched only some of the jobs and contended locks', async (t) => {
  const session = await openSession(url, 'busy')
  const tenTimes = (step: (group: number) => Promise<unknown>) =>
    Promise.all(Array.from({ length: 10 }, (_, n) => step(n)))
  await tenTimes(async (group) => {
    const locks = Array.from({ length: 51 }, (_, n) => `busy/${group}/${n}`)
    for (const request of [{}, { waitMs: 600_000, pollMs: 0 }])
      await call(`${url}/v1/locks/acquire`, { body: { locks, session, ...request } })
    // A node on a busy machine would shed some of a thousand concurrent calls.
    for (let n = 0; n < 100; n++) await take(url, `job/${group}/${n}`, { once: 'today' })
  })
  await post(url, 'job/last', 'release', { token: await take(url, 'job/last', { once: 'today' }), outcome: 'failed' })

  const page = await open(t, browser, url)
  await page.getByText('Showing 5 of at least 500. Only the first 500 contended locks by name were ranked.').waitFor()
  await page.getByText('Only the first 1,000 jobs by name were checked.').waitFor()
  await page.getByRole('link', { name: 'View all' }).first().click()
  await page.getByText('No failed or overdue jobs among these 1,000.').waitFor()
  await page.getByRole('link', { name: 'Next page' }).click()
  t.same(await column(page, 'Jobs', 1), ['job/last'])
})
