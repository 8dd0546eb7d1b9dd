// Tests that owners and locks with the same or similar names can be told apart, on every page and at every width.
import type { Page } from 'playwright-core'
import t from 'tap'
import { TestCluster } from '../../../src/testing/index.ts'
import { findings } from './accessibility.ts'
import { column, launch, open, openDialog, sizes, tooWide, visit } from './browser.ts'
import { addWorker, openSession, post, take } from './sample-data.ts'

t.setTimeout(600_000)

const browser = await launch()
t.teardown(() => browser.close())
const cluster = await TestCluster.start({ nodes: 1 })
t.teardown(() => cluster.stop())
const [url = ''] = cluster.endpoints

const visibleText = (page: Page, name: string) => page.getByRole('table', { name, exact: true }).innerText()

t.test('workers with the same name are shown with their sessions, and other workers without', async (t) => {
  const first = await addWorker(url, 'mail', { owner: 'worker', held: [0] })
  const second = await addWorker(url, 'mail', { owner: 'worker', held: [1, 3] })
  await addWorker(url, 'mail', { owner: 'unique', held: [2] })
  await post(url, 'mail/partitions/3', 'revoke', {})
  const names = [`worker ${first}`, `worker ${second}`, 'unique']
  const page = await open(t, browser, `${url}/#/group?name=mail`, { viewport: sizes.narrow })
  t.same(await column(page, 'Running', 2), names)
  t.same(await column(page, 'Not running', 3), [`worker ${second}`])
  t.match(await visibleText(page, 'Workers'), new RegExp(`${first}[^]*${second}`))
  await visit(page, { place: 'locks?prefix=mail/partitions/', heading: 'Locks' })
  t.same((await column(page, 'Locks', 2)).slice(0, 3), names)
  await visit(page, { place: 'sessions', heading: 'Sessions' })
  t.match(await visibleText(page, 'Sessions'), new RegExp(`${first}[^]*${second}`))
})

t.test('on a phone, shared holders keep their token, expiry and session, and waiters their session', async (t) => {
  const reader = await openSession(url, 'replica')
  const writer = await openSession(url, 'replica')
  const token = await take(url, 'prices', { session: reader, owner: 'replica', mode: 'shared' })
  await take(url, 'prices', { session: writer, owner: 'replica' })
  const page = await open(t, browser, `${url}/#/lock?name=prices`, { viewport: sizes.narrow })
  t.match(await visibleText(page, 'Holders'), new RegExp(`unless renewed[^]*${String(token)}[^]*${reader}`))
  t.match(await visibleText(page, 'Queue'), writer)
  t.match(await page.locator('.history').innerText(), new RegExp(`${writer} joined[^]*${reader} acquired`))
  t.same([await findings(page), await page.evaluate(tooWide)], [[], []])
  t.match(await (await openDialog(page, 'Revoke')).innerText(), `replica ${writer} is next in the queue`)
})

t.test('leaders with the same name are shown with their sessions', async (t) => {
  const sessions = [await openSession(url, 'node'), await openSession(url, 'node')]
  for (const session of sessions)
    await take(url, `leader/${session}`, { session, owner: 'node', metadata: { value: 1 } })
  const page = await open(t, browser, `${url}/#/elections`)
  t.same(new Set(await column(page, 'Elections', 2)), new Set(sessions.map((session) => `node ${session}`)))
})

t.test('white space at either end of a name is drawn', async (t) => {
  for (const name of [' ', 'report', 'report ', 'two words']) await take(url, name)
  const page = await open(t, browser, `${url}/#/locks`)
  await page.getByRole('link', { name: 'two words' }).waitFor()
  const marks = (name: string) =>
    page
      .locator(`a[href$="name=${encodeURIComponent(name)}"]`)
      .getByRole('img')
      .count()
  t.same(await Promise.all([' ', 'report', 'report ', 'two words'].map(marks)), [1, 0, 1, 0])
  t.same(await findings(page), [])
  await page.getByRole('link', { name: 'space', exact: true }).click()
  await t.resolves(page.getByRole('heading', { level: 1 }).getByRole('img', { name: 'space' }).waitFor())
})
