// Tests the operator actions of the console, on a node that requires access keys.
import t from 'tap'
import { until } from '../../support/processes/process-cluster.ts'
import { createKey } from '../http/redis-keys.ts'
import { startOneMember } from '../../support/http/one-member.ts'
import { findings } from './accessibility.ts'
import { column, confirm, launch, open, visit } from './browser.ts'
import { startKeyedConsole } from './keyed-node.ts'

t.setTimeout(600_000)

const browser = await launch()
t.teardown(() => browser.close())
const { node, take, openAs } = await startKeyedConsole(t, browser)
await take('billing/a', 'worker')

t.test(
  'the overview shows quotas above half, and those of other identities only to a key that reads all locks',
  async (t) => {
    for (const [user, identities] of [
      ['billing', /admin/],
      ['reader', /^reader$/],
    ] as const) {
      const page = await openAs(t, user, '')
      await page.getByRole('heading', { name: 'Members' }).waitFor()
      // Real quotas are too large to fill, so each resource is reported twice: half used, and just above that.
      await page.route('**/v1/usage', async (route) => {
        const { usage } = await (await route.fetch()).json()
        const rows = usage.flatMap((row: object) => [
          { ...row, resource: 'half', used: 50, quota: 100 },
          { ...row, used: 51, quota: 100 },
        ])
        await route.fulfill({ json: { usage: rows } })
      })
      t.match([...new Set(await column(page, 'Quotas', 1))].join(), identities)
      t.notOk((await column(page, 'Quotas', 2)).includes('half'))
      t.same((await page.getByRole('heading', { level: 2 }).allTextContents()).slice(0, 2), ['Members', 'Quotas'])
      t.same(await findings(page), [])
      await page.unrouteAll({ behavior: 'ignoreErrors' })
    }
  },
)

t.test('a revoked lock and a revoked session stay with their holder, and are shown as revoked', async (t) => {
  await take('billing/slow', 'hanging')
  const page = await openAs(t, 'admin', 'lock?name=billing/slow')
  await page.getByRole('button', { name: 'Revoke this lock' }).click()
  t.same(await findings(page), [])
  await confirm(page, 'it <b>hangs</b>')
  await page.getByText('must release the lock within').waitFor()
  await page.locator('.lead').getByText('revoked').waitFor()
  t.match(await page.locator('main').innerText(), /Held by admin \(hanging\).*Revocation reason\s+it <b>hangs<\/b>/s)
  t.same(await page.locator('.lead button:visible').allInnerTexts(), ['Break this lock'])

  await visit(page, { place: `session?id=${await take('billing/other', 'leaving')}`, heading: 'leaving' })
  await page.getByRole('button', { name: 'Revoke this session' }).click()
  await confirm(page, 'its host is drained')
  await page.locator('.lead').getByText('revoked').waitFor()
  t.same(await column(page, 'Locks held', 1), ['billing/other'])
  t.same(await findings(page), [])
})

t.test('an action whose response is lost is reported as unknown, and can be retried', async (t) => {
  await take('billing/lost', 'hanging')
  const page = await openAs(t, 'billing', 'lock?name=billing/lost')
  await page.route('**/break', (route) => route.abort(), { times: 1 })
  await page.getByRole('button', { name: 'Break this lock' }).click()
  await confirm(page, 'it hangs')
  await page.getByText('The outcome is unknown').waitFor()
  await confirm(page, 'it hangs')
  await t.resolves(page.getByText('This lock is not held.').waitFor())
})

t.test('a session can be ended by keyboard, requires a reason, and is written to the audit log', async (t) => {
  const page = await openAs(t, 'admin', `session?id=${await take('forgotten', 'gone')}`)
  await page.getByRole('button', { name: 'End this session' }).press('Enter')
  const question = page.getByText('It loses 1 lock')
  await question.waitFor()
  await page.keyboard.type(' \n')
  await page.keyboard.press('Escape')
  await question.waitFor({ state: 'detached' })
  await page.keyboard.press('Enter')
  await question.waitFor()
  await page.keyboard.type('host & disk are gone\n')
  await page.getByText('This session has ended').waitFor()
  const acts = await until('it is recorded', async () => node.log.match(/.*"closeSession".*"force".*/g))
  t.equal(acts.length, 1)
  t.match(JSON.parse(acts[0]), {
    identity: 'admin',
    object: { reason: 'host & disk are gone', force: 'true' },
    outcome: 'ok',
  })
})

t.test('a Redis key without a TTL is shown as never expiring, and can only be broken', async (t) => {
  const member = await startOneMember()
  t.teardown(() => member[Symbol.asyncDispose]())
  await createKey(member.node, 'report', Infinity)
  const url = await member.app.listen({ host: '127.0.0.1', port: 0 })
  const page = await open(t, browser, `${url}/#/locks`)
  await page.getByRole('link', { name: 'report' }).click()
  await page.getByText('never expires').waitFor()
  await page.getByText('Redis key', { exact: true }).waitFor()
  t.equal(await page.getByRole('button', { name: 'Revoke this lock' }).count(), 0)
  await page.getByRole('button', { name: 'Break this lock' }).click()
  await confirm(page, 'its holder is gone')
  await page.getByText('This lock is not held.').waitFor()
})

t.test('an operator pauses a lock on its page, and resumes it on the overview', async (t) => {
  await take('billing/paused', 'worker')
  const page = await openAs(t, 'admin', 'lock?name=billing/paused')
  await page.getByRole('button', { name: 'Pause', exact: true }).click()
  await page.getByLabel('Reason').fill('<b>audit</b>')
  await page.keyboard.press('Enter')
  await page.getByText('when resumed').waitFor()
  t.equal(await page.getByText('revoked', { exact: true }).count(), 0, 'the holder keeps its lock')
  t.match(await page.locator('.card').first().innerText(), /Paused by admin[^]*billing\/paused[^]*<b>audit<\/b>/)
  t.same(await findings(page), [])

  await page.getByRole('link', { name: 'Cluster', exact: true }).click()
  await page.getByRole('button', { name: 'Resume billing/paused' }).click()
  await page.getByRole('dialog').getByRole('button', { name: 'Resume' }).click()
  await page.getByRole('heading', { name: 'Paused', exact: true }).waitFor({ state: 'detached' })
})

t.test('a pause can have a duration, and can stop the running work of all its locks', async (t) => {
  const names = ['billing/stop/a', 'billing/stop/b']
  for (const name of [...names, 'billing/stop-not']) await take(name, 'worker')
  const page = await openAs(t, 'billing', 'locks?prefix=billing/stop/')
  await page.getByRole('button', { name: 'Pause', exact: true }).click()
  await page.getByLabel('Duration').selectOption('8 hours')
  await page.getByLabel('Stop running work').check()
  t.same(await findings(page), [])
  await confirm(page, 'bad deploy')
  await page.getByRole('dialog').waitFor({ state: 'detached' })
  for (const name of names) {
    await visit(page, { place: `lock?name=${name}`, heading: name })
    t.match(await page.locator('main').innerText(), /Ends\s+in [78]\sh[^]*Revocation reason\s+bad deploy/)
  }
  await visit(page, { place: 'lock?name=billing/stop-not', heading: 'billing/stop-not' })
  t.notMatch(await page.locator('main').innerText(), /revoked/)
})

for (const [place, name] of [
  ['lock', 'billing/exact/*'],
  ['job', 'billing/reports/'],
] as const) {
  t.test(`the page of the ${place} ${name} pauses, stops and resumes only that name`, async (t) => {
    const neighbor = `${name.replace('*', '')}neighbor`
    for (const each of [name, neighbor]) await take(each, 'worker')
    const page = await openAs(t, 'billing', `${place}?name=${name}`)
    await page.getByRole('button', { name: 'Pause', exact: true }).click()
    await page.getByLabel('Stop running work').check()
    await confirm(page, 'it hangs')
    await page.getByRole('dialog').waitFor({ state: 'detached' })
    await visit(page, { place: `lock?name=${neighbor}`, heading: neighbor })
    t.notMatch(await page.locator('main').innerText(), /revoked|Paused by/)
    await visit(page, { place: `lock?name=${name}`, heading: name })
    t.match(await page.locator('main').innerText(), /Revocation reason\s+it hangs/)
    await page.getByRole('button', { name: `Resume ${name} (exact)` }).click()
    await page.getByRole('dialog').getByRole('button', { name: 'Resume' }).click()
    await page.getByText('Paused by billing').waitFor({ state: 'detached' })
  })
}

t.test('the dialog names a pause that another operator made meanwhile, and the folder shows it', async (t) => {
  await using member = await startOneMember()
  const url = await member.app.listen({ host: '127.0.0.1', port: 0 })
  const page = await open(t, browser, `${url}/#/locks?prefix=deploy/`)
  await page.getByRole('button', { name: 'Pause', exact: true }).click()
  await page.getByLabel('Duration').selectOption('15 minutes')
  const payload = { scope: 'deploy/', owner: 'dana', reason: 'release freeze' }
  await member.app.inject({ method: 'POST', url: '/v1/pauses', payload })
  await confirm(page, 'a quick fix')
  const dialog = page.getByRole('dialog')
  await dialog.getByText('That pause ends later, so it was kept').waitFor()
  t.match(await dialog.innerText(), /dana[^]*release freeze[^]*when resumed/)
  t.same(await findings(page), [])
  await dialog.getByRole('button', { name: 'Close' }).click()
  await page.getByRole('button', { name: 'Resume deploy/' }).waitFor()
  t.equal(await page.getByRole('button', { name: 'Pause', exact: true }).count(), 0)
  await page.close()
})

t.test('the pause dialog stays open and names a holder that it could not revoke', async (t) => {
  await using member = await startOneMember()
  await createKey(member.node, 'report', Infinity)
  const url = await member.app.listen({ host: '127.0.0.1', port: 0 })
  const page = await open(t, browser, `${url}/#/lock?name=report`)
  await page.getByRole('button', { name: 'Pause', exact: true }).click()
  await page.getByLabel('Stop running work').check()
  await confirm(page, 'bad deploy')
  await page.getByText('when resumed').waitFor()
  await t.resolves(
    page
      .getByRole('dialog')
      .getByText(/Some work may still be running.*report: /)
      .waitFor(),
  )
  await page.close()
})
