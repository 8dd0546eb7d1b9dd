// Tests that the console's dialogs keep their target, and say all that an action affects.
import type { Route } from 'playwright-core'
import t from 'tap'
import { takenListedMax } from '../../../src/lockfsm/rules/taken-grants.ts'
import { TestCluster } from '../../../src/testing/index.ts'
import { call } from '../../support/processes/http-client.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { findings } from './accessibility.ts'
import { column, confirm, launch, open, openDialog, visit } from './browser.ts'
import { openSession, post, take } from './sample-data.ts'

t.setTimeout(600_000)

const browser = await launch()
t.teardown(() => browser.close())
const cluster = await TestCluster.start({ nodes: 1 })
t.teardown(() => cluster.stop())
const [url = ''] = cluster.endpoints

const pause = (scope: string, options: object = {}) => call(`${url}/v1/pauses`, { body: { scope, ...options } })
const resume = (scope: string) => call(`${url}/v1/pauses?scope=${scope}`, { method: 'DELETE' })
const readLock = async (name: string) =>
  (await call(`${url}/v1/locks/${encodeURIComponent(name)}`, { method: 'GET' })).body

t.test('a folder shows its pause in the list and on its page, and offers no second one', async (t) => {
  for (const name of ['deploy/web', 'deploy/api']) await take(url, name)
  await pause('deploy/', { reason: 'release freeze' })
  const page = await open(t, browser, `${url}/#/locks`)
  await page.getByRole('link', { name: 'deploy/ paused' }).waitFor()
  await page.route('**/v1/pauses', (route) => route.abort())
  await page.goto(`${url}/#/locks?prefix=deploy/`)
  await page.reload()
  await page.getByRole('link', { name: 'deploy/web' }).waitFor()
  t.equal(await page.getByRole('button', { name: 'Pause', exact: true }).count(), 0, 'while the pauses are unknown')
  await page.unrouteAll({ behavior: 'ignoreErrors' })
  await page.reload()
  await page.getByText('Paused by an operator', { exact: true }).waitFor()
  await page.getByText('release freeze').waitFor()
  await page.getByRole('button', { name: 'Stop running work' }).waitFor()
  t.same(await page.locator('.title button, .actions button').allInnerTexts(), ['Stop running work', 'Resume'])
})

t.test('a folder inside a paused one can get a longer pause of its own', async (t) => {
  await take(url, 'regions/eu/deploy')
  await pause('regions/', { durationMs: 900_000 })
  const page = await open(t, browser, `${url}/#/locks?prefix=regions/eu/`)
  await page.getByRole('button', { name: 'Stop running work' }).waitFor()
  await openDialog(page, 'Pause')
  await confirm(page, 'until the audit is over')
  await page.getByRole('button', { name: 'Resume regions/eu/' }).waitFor()
  t.same(await page.locator('.title button, .actions button').allInnerTexts(), [
    'Stop running work',
    'Resume',
    'Resume',
  ])
})

t.test('a folder says that its pauses are unknown', async (t) => {
  const page = await open(t, browser, `${url}/#/sessions`)
  await page.route('**/v1/pauses', (route) => route.abort())
  await visit(page, { place: 'locks?prefix=idle/', heading: 'Locks' })
  await page.getByText('No locks in this folder').waitFor()
  t.match(await page.locator('main').innerText(), /Pauses\s+Could not load this data/)
})

t.test('the pause dialog names a pause that is made while it is open', async (t) => {
  const page = await open(t, browser, `${url}/#/job?name=report`)
  const dialog = await openDialog(page, 'Pause')
  await pause('report', { owner: 'dana', reason: 'wrong totals' })
  await t.resolves(dialog.getByText(/Meanwhile, dana has paused this scope: wrong totals/).waitFor())
  t.same(await findings(page), [])
})

t.test('a dialog closes on navigation', async (t) => {
  const page = await open(t, browser, `${url}/#/locks?prefix=t/`)
  await page.goto(`${url}/#/locks?prefix=t/a/`)
  await page.locator('[aria-current=location]', { hasText: 'a/' }).waitFor()
  const dialog = await openDialog(page, 'Pause')
  await page.goBack()
  await t.resolves(dialog.waitFor({ state: 'detached' }))
})

t.test('the resume dialog ends only the pause that it was opened for', async (t) => {
  await pause('billing/')
  await pause('billing/invoices', { reason: 'first', durationMs: 3_600_000 })
  const page = await open(t, browser, `${url}/#/`)
  const dialog = await openDialog(page, 'Resume billing/invoices')
  await dialog.getByText('Still paused afterwards').waitFor()
  await pause('billing/invoices', { reason: 'second' })
  await dialog.getByText('Another pause has replaced this one meanwhile').waitFor()
  await dialog.getByRole('button', { name: 'Resume' }).click()
  await dialog.getByText('Nothing was resumed').waitFor()

  await visit(page, { place: 'job?name=billing/invoices', heading: 'billing/invoices' })
  await openDialog(page, 'Resume billing/invoices')
  await resume('billing/invoices')
  await dialog.getByText('This pause has ended meanwhile').waitFor()
  await page.locator('.card').getByRole('link', { name: 'billing/', exact: true }).waitFor({ state: 'attached' })
  t.match(await dialog.innerText(), 'the lock billing/invoices')
  await dialog.getByRole('button', { name: 'Resume' }).click()
  await dialog.getByText('Nothing was resumed').waitFor()
  t.match(await readLock('billing/invoices'), { pause: { scope: 'billing/' } })
})

t.test('nothing closes a dialog whose request is under way', async (t) => {
  await take(url, 'slow')
  const page = await open(t, browser, `${url}/#/locks`)
  await visit(page, { place: 'lock?name=slow', heading: 'slow' })
  const held: Route[] = []
  await page.route('**/break', (route) => void held.push(route))
  const dialog = await openDialog(page, 'Break this lock')
  await confirm(page, 'it hangs')
  const request = await until('the request is sent', async () => held[0] ?? null)
  await dialog.getByText('Waiting for the cluster').waitFor()
  t.equal(await dialog.getByRole('button', { name: 'Cancel' }).count(), 0)
  for (let press = 0; press < 3; press++) await page.keyboard.press('Escape')
  await page.goBack()
  await page.locator('h1', { hasText: 'Locks' }).waitFor()
  t.ok(await dialog.isVisible())
  await request.continue()
  await dialog.waitFor({ state: 'detached' })
  t.match(await readLock('slow'), { holders: [] })
})

t.test('a dialog says that its grant, session or run has changed', async (t) => {
  const session = await openSession(url, 'changing')
  const token = await take(url, 'changing/a', { session })
  const page = await open(t, browser, `${url}/#/lock?name=changing/a`)
  const dialog = await openDialog(page, 'Break this lock')
  await post(url, 'changing/a', 'release', { token })
  await dialog.getByText('This grant has ended meanwhile').waitFor()

  await visit(page, { place: `session?id=${session}`, heading: 'changing' })
  await openDialog(page, 'End this session')
  await take(url, 'changing/b', { session })
  await dialog.getByText('Its locks have changed meanwhile').waitFor()
  t.same(await dialog.getByRole('listitem').allInnerTexts(), ['changing/b'])

  const run = { once: 'today' }
  await post(url, 'changing/job', 'release', { token: await take(url, 'changing/job', run), outcome: 'failed' })
  await visit(page, { place: 'job?name=changing/job', heading: 'changing/job' })
  await openDialog(page, 'Retry')
  await take(url, 'changing/job', run)
  await dialog.getByText('Another attempt has begun meanwhile').waitFor()
  await dialog.getByRole('button', { name: 'Cancel' }).click()
  await page.getByRole('cell', { name: 'running' }).waitFor()
  t.same(await column(page, 'Runs', 7), [''], 'the running attempt has no cause')
})

t.test('revoking names the locks and waits that end with the session, if it does', async (t) => {
  await take(url, 'elsewhere/busy')
  const session = await openSession(url, 'plain-http')
  for (const name of ['export/a', 'export/b', 'elsewhere/held', 'elsewhere/busy']) await take(url, name, { session })
  const page = await open(t, browser, `${url}/#/locks?prefix=export/`)
  const dialog = await openDialog(page, 'Pause')
  await dialog.getByLabel('Stop running work').check()
  await dialog.getByText(`The whole session plain-http (${session}) is revoked`).waitFor()
  t.same(await dialog.getByRole('listitem').allInnerTexts(), ['elsewhere/held', 'elsewhere/busy'])

  await visit(page, { place: 'lock?name=export/a', heading: 'export/a' })
  await openDialog(page, 'Revoke this lock')
  await dialog.getByText('The whole session').waitFor()
  t.same(await dialog.getByRole('listitem').allInnerTexts(), ['export/b', 'elsewhere/held', 'elsewhere/busy'])
  t.same(await findings(page), [])
  await confirm(page, 'it hangs')
  await dialog.waitFor({ state: 'detached' })

  const { body } = await call(`${url}/v1/sessions`, { body: { ttlMs: 600_000, supportsRevoke: true } })
  for (const name of ['single/a', 'single/b']) await take(url, name, { session: body['session'] })
  await visit(page, { place: 'lock?name=single/a', heading: 'single/a' })
  await openDialog(page, 'Revoke this lock')
  await dialog.getByRole('button', { name: 'Revoke this lock', disabled: false }).waitFor()
  t.match(await dialog.innerText(), 'can no longer renew single/a.')
  t.notMatch(await dialog.innerText(), /whole session|single\/b/)
})

for (const count of [takenListedMax, takenListedMax + 1])
  t.test(`stopping ${count} locks of a session names its other lock exactly if that ends too`, async (t) => {
    const { body } = await call(`${url}/v1/sessions`, { body: { ttlMs: 600_000, supportsRevoke: true } })
    const bystander = `bystander-${count}`
    const names = Array.from({ length: count }, (_, index) => `batch-${count}/${index}`)
    await Promise.all([bystander, ...names].map((name) => take(url, name, { session: body['session'] })))
    const page = await open(t, browser, `${url}/#/locks?prefix=batch-${count}/`)
    const dialog = await openDialog(page, 'Pause')
    await dialog.getByLabel('Stop running work').check()
    await dialog.getByRole('button', { name: 'Pause', disabled: false }).waitFor()
    const endsSession = count > takenListedMax
    t.same(await dialog.getByRole('listitem').allInnerTexts(), endsSession ? [bystander] : [])
    await confirm(page, 'bad batch')
    await dialog.waitFor({ state: 'detached' })
    t.match(await readLock(bystander), { holders: [{ revoked: endsSession ? true : undefined }] })
  })

t.test('a session that is revoked without having been named is reported', async (t) => {
  const session = await openSession(url, 'surprised')
  await take(url, 'surprise', { session })
  const page = await open(t, browser, `${url}/#/locks`)
  await page.route(`**/v1/sessions/${session}`, (route) => route.abort())
  await visit(page, { place: 'lock?name=surprise', heading: 'surprise' })
  const dialog = await openDialog(page, 'Revoke this lock')
  await dialog.getByText('Could not check for that').waitFor()
  await confirm(page, 'it hangs')
  await dialog.getByText('These sessions were revoked entirely').waitFor()
  t.same(await dialog.getByRole('link').allInnerTexts(), [session])
})

t.test('the dialog for an overdue job promises no start', async (t) => {
  await call(`${url}/v1/jobs/overdue/schedule`, { body: { dueAt: '2020-01-01T00:00:00Z' } })
  const dialog = await openDialog(await open(t, browser, `${url}/#/job?name=overdue`), 'Run now')
  t.match(await dialog.innerText(), 'its schedulers may be down')
  t.notMatch(await dialog.innerText(), '10 seconds')
})

t.test('a second "Run now" says that it adds no run, until the first has begun', async (t) => {
  await call(`${url}/v1/jobs/twice/schedule`, { body: { dueAt: '2999-01-01T00:00:00Z' } })
  const page = await open(t, browser, `${url}/#/job?name=twice`)
  const dialog = await openDialog(page, 'Run now')
  const button = dialog.getByRole('button', { name: 'Run this job now' })
  await button.click()
  await dialog.waitFor({ state: 'detached' })
  await openDialog(page, 'Run now')
  await dialog.getByText('is already requested, and has not begun. A second request adds no run.').waitFor()
  t.notMatch(await dialog.innerText(), 'gets an extra run')
  t.ok(await button.isDisabled())
  await take(url, 'twice', { once: await dialog.locator('.run').innerText() })
  await dialog.getByText('gets an extra run').waitFor()
  t.ok(await button.isEnabled())
})

t.test('"Run now" reports that another operator was faster', async (t) => {
  await call(`${url}/v1/jobs/raced/schedule`, { body: { dueAt: '2999-01-01T00:00:00Z' } })
  const page = await open(t, browser, `${url}/#/job?name=raced`)
  const { body: json } = await call(`${url}/v1/jobs/raced`, { method: 'GET' })
  // The dialog must not learn of the other request before it is confirmed.
  await page.route('**/v1/jobs/raced', (route) => route.fulfill({ json }))
  const dialog = await openDialog(page, 'Run now')
  await call(`${url}/v1/jobs/raced/run-now`, { body: {} })
  await dialog.getByRole('button', { name: 'Run this job now' }).click()
  await t.resolves(dialog.getByText('No run was added.').waitFor())
})

t.test('each dialog that revokes says when the holder finds out, and how long the lock can stay held', async (t) => {
  await take(url, 'scripts/daily', { owner: 'curl', ttlMs: 86_400_000 })
  await take(url, 'scripts/limited', { ttlMs: 86_400_000, maxHoldMs: 7_200_000 })
  const session = await openSession(url, 'script')
  const page = await open(t, browser, url)
  const check = async (button: string, time: RegExp): Promise<void> => {
    const dialog = await openDialog(page, button)
    if (button === 'Pause') await dialog.getByLabel('Stop running work').check()
    await dialog.getByRole('button', { name: button, disabled: false }).waitFor()
    t.match(await dialog.innerText(), /finds out only when it next renews\. .* can stay held for up to /, button)
    t.match(await dialog.innerText(), time)
    await page.keyboard.press('Escape')
  }
  await visit(page, { place: 'lock?name=scripts/daily', heading: 'scripts/daily' })
  await check('Revoke this lock', /up to 1\sd\./)
  await visit(page, { place: 'lock?name=scripts/limited', heading: 'scripts/limited' })
  await check('Revoke this lock', /up to (2\sh|1\sh\s5\d\smin)\./)
  await visit(page, { place: `session?id=${session}`, heading: 'script' })
  await check('Revoke this session', /up to 30\smin\./)
  await visit(page, { place: 'locks?prefix=scripts/', heading: 'Locks' })
  await check('Pause', /up to 1\sd\./)
  await pause('scripts/')
  await check('Stop running work', /up to 1\sd\./)
})

t.test('a cooldown can be broken, and the holder of a paused lock can be stopped', async (t) => {
  await post(url, 'cooling', 'release', { token: await take(url, 'cooling', { minHoldMs: 600_000 }) })
  const page = await open(t, browser, `${url}/#/lock?name=cooling`)
  await openDialog(page, 'Break this lock')
  await confirm(page, 'the delay is not needed')
  await page.getByText('This lock is not held.').waitFor()

  await take(url, 'stubborn')
  await pause('stubborn')
  await visit(page, { place: 'lock?name=stubborn', heading: 'stubborn' })
  const dialog = await openDialog(page, 'Stop running work')
  await confirm(page, 'bad deploy')
  await dialog.waitFor({ state: 'detached' })
  t.match(await readLock('stubborn'), { holders: [{ revoked: true }] })
})

t.test('holders of a semaphore with the same name can be told apart, and a blank reason is explained', async (t) => {
  await take(url, 'slots', { owner: 'worker', limit: 2, metadata: { host: 'a' } })
  const token = await take(url, 'slots', { owner: 'worker', limit: 2, metadata: { host: 'b' } })
  const page = await open(t, browser, `${url}/#/lock?name=slots`)
  t.same(await column(page, 'Holders', 7), ['{"host":"a"}', '{"host":"b"}'])
  await page.getByRole('button', { name: 'Break' }).last().click()
  t.same(await page.getByRole('dialog').getByRole('definition').allInnerTexts(), [String(token), '{"host":"b"}'])
  await confirm(page, '  ')
  t.equal(await page.evaluate('document.activeElement.validationMessage'), 'Enter a reason for the audit log.')
})
