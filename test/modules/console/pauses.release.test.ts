// Tests that every pause is visible where it applies, can be set there, and offers only the actions that have an effect.
import type { Page } from 'playwright-core'
import t from 'tap'
import { TestCluster } from '../../../src/testing/index.ts'
import { call } from '../../support/processes/http-client.ts'
import { findings } from './accessibility.ts'
import { column, confirm, launch, open, openDialog, visit } from './browser.ts'
import { addWorker, openSession, take } from './sample-data.ts'

t.setTimeout(600_000)

const browser = await launch()
t.teardown(() => browser.close())
const cluster = await TestCluster.start({ nodes: 1 })
t.teardown(() => cluster.stop())
const [url = ''] = cluster.endpoints

const pause = (scope: string, options: object = {}) => call(`${url}/v1/pauses`, { body: { scope, ...options } })
const titleButtons = (page: Page) => page.locator('.title > button').allInnerTexts()
const mainText = (page: Page) => page.getByRole('main').innerText()

t.test('the pause of an empty folder is listed among the locks, and the folder speaks of no filter', async (t) => {
  await pause('idle/', { reason: 'not needed' })
  const page = await open(t, browser, `${url}/#/locks`)
  t.same(await column(page, 'Pauses', 1), ['idle/'])
  t.same(await findings(page), [])
  await page.getByRole('link', { name: 'idle/' }).click()
  await page.getByText('No locks in this folder are in use.').waitFor()
  t.notMatch(await mainText(page), /filter matches/)
  t.equal(await page.getByText('not needed').count(), 1)
  await visit(page, { place: 'locks?prefix=other/', heading: 'Locks' })
  await t.resolves(page.getByText('not needed').waitFor({ state: 'detached' }))
})

t.test('a lock and a job show all their pauses, and no others', async (t) => {
  await pause('deploy/', { reason: 'release freeze' })
  await pause('deploy/web', { reason: 'bad image', durationMs: 3_600_000 })
  await pause('deploy/web-2', { reason: 'unrelated' })
  const page = await open(t, browser, url)
  for (const kind of ['lock', 'job']) {
    await visit(page, { place: 'sessions', heading: 'Sessions' })
    await visit(page, { place: `${kind}?name=deploy/web`, heading: 'deploy/web' })
    t.match(await mainText(page), /Resume[^]*release freeze[^]*Resume[^]*bad image/, kind)
    t.notMatch(await mainText(page), 'unrelated')
    t.same(await titleButtons(page), [])
  }
  await visit(page, { place: 'locks?prefix=deploy/', heading: 'Locks' })
  t.same(await column(page, 'Pauses', 1), ['deploy/web', 'deploy/web-2'])
})

t.test('a group shows its pause before it has a worker', async (t) => {
  await pause('future/partitions/', { reason: 'not released yet' })
  const page = await open(t, browser, `${url}/#/group?name=future`)
  await page.getByText('This group has no workers.').waitFor()
  t.match(await mainText(page), 'not released yet')
})

t.test('a lock, a job and a group inside a paused folder can get a longer pause of their own', async (t) => {
  await addWorker(url, 'pp/group', { owner: 'web-1', held: [0] })
  await pause('pp/', { durationMs: 900_000 })
  const page = await open(t, browser, url)
  for (const [kind, scope] of Object.entries({ lock: 'pp/lock', job: 'pp/job', group: 'pp/group/partitions/' })) {
    await visit(page, { place: `${kind}?name=pp/${kind}`, heading: `pp/${kind}` })
    await openDialog(page, 'Pause')
    await confirm(page, 'until the audit is over')
    await page.getByRole('button', { name: `Resume ${scope}` }).waitFor()
    t.notOk((await titleButtons(page)).includes('Pause'), kind)
  }
})

t.test('a paused folder offers to stop running work only if a lock in it has a holder', async (t) => {
  await take(url, 'busy/nested/a')
  await take(url, 'busy/nested/b')
  for (const scope of ['busy/', 'queued/']) await pause(scope)
  await take(url, 'queued/a', { session: await openSession(url, 'patient') })
  const page = await open(t, browser, url)
  await visit(page, { place: 'locks?prefix=queued/', heading: 'Locks' })
  await page.getByRole('button', { name: 'Resume queued/' }).waitFor()
  await page.locator('.loading').waitFor({ state: 'detached' })
  t.same(await titleButtons(page), [])
  await visit(page, { place: 'locks?prefix=busy/', heading: 'Locks' })
  await t.resolves(page.getByRole('button', { name: 'Stop running work' }).waitFor())
})

t.test('after its work was stopped, a group says when the locks expire, and no page offers that again', async (t) => {
  await addWorker(url, 'mail', { owner: 'deaf', held: [0, 1] })
  await pause('mail/partitions/')
  const page = await open(t, browser, `${url}/#/group?name=mail`)
  const dialog = await openDialog(page, 'Stop running work')
  await confirm(page, 'bad deploy')
  await dialog.waitFor({ state: 'detached' })
  await page.getByText('paused, stopping').first().waitFor()
  const explanation = /^Its lock is revoked, and expires in \d+\smin at the latest\.$/
  t.match((await column(page, 'Paused', 4)).slice(0, 2), [explanation, explanation])
  await page.getByRole('button', { name: 'Stop running work' }).waitFor({ state: 'detached' })
  await visit(page, { place: 'lock?name=mail/partitions/0', heading: 'mail/partitions/0' })
  t.same(await titleButtons(page), ['Pause'])
})
