// Tests sign-in, permissions and operator actions in the console, on a node that requires access keys.
import type { Page } from 'playwright-core'
import t from 'tap'
import type { Test } from 'tap'
import { until } from '../support/processes/process-cluster.ts'
import { createKey } from '../http/redis-keys.ts'
import { startOneMember } from '../support/http/one-member.ts'
import { findings } from './accessibility.ts'
import { column, confirm, launch, open, visit } from './browser.ts'
import { keys, startKeyedNode, writeAccessFile } from './keyed-node.ts'
import type { User } from './keyed-node.ts'

t.setTimeout(600_000)

const browser = await launch()
t.teardown(() => browser.close())
const directory = t.testdir()
const node = await startKeyedNode(directory)
t.teardown(() => node.kill())

/** Acquires or queues for the lock in a new session, and returns the session ID. */
async function take(lock: string, owner: string): Promise<string> {
  const headers = { authorization: `Bearer ${keys.admin.key}`, 'content-type': 'application/json' }
  const post = async (path: string, body: object): Promise<string> =>
    (await fetch(`${node.url}/v1/${path}`, { method: 'POST', headers, body: JSON.stringify(body) })).text()
  // A new cluster rejects this until its first upgrade has committed.
  const session = await until<string>(
    'a session is open',
    async () => JSON.parse(await post('sessions', { name: owner, ttlMs: 600_000 })).session ?? null,
  )
  await post(`locks/${encodeURIComponent(lock)}/acquire`, { session, owner, waitMs: 600_000, pollMs: 0 })
  return session
}

async function enterKey(page: Page, key: string): Promise<void> {
  await page.getByLabel('Access key').fill(key)
  await page.keyboard.press('Enter')
}

async function openAs(t: Test, user: User, place: string): Promise<Page> {
  const page = await open(t, browser, `${node.url}/#/${place}`)
  await enterKey(page, keys[user].key)
  await page.getByRole('button', { name: 'Sign out' }).waitFor()
  return page
}

const session = await take('billing/a', 'worker')
await take('billing2/a', 'neighbour')

t.test(
  "a pasted key is accepted with its prefix and quotes, and is stored only in the tab's session storage",
  async (t) => {
    const page = await open(t, browser, `${node.url}/#/locks`)
    const addresses: string[] = []
    page.on('request', (request) => addresses.push(request.url()))
    await enterKey(page, 'hf_…')
    await page.getByText('Invalid access key').waitFor()
    t.same(await findings(page), [])
    await enterKey(page, keys.reader.key.slice(0, -1))
    await page.getByText('Invalid access key').waitFor({ state: 'detached' })
    t.equal(await page.evaluate('sessionStorage.length'), 0, 'what the node refuses is not kept')

    await enterKey(page, ` HOLDFAST_KEY="${keys.reader.key}" `)
    await page.getByText('reader (read-only)').waitFor()
    await page.reload()
    t.same(await column(page, 'Locks', 1), ['billing/a'])
    await page.getByText('· live').waitFor()
    t.same(await findings(page), [])
    t.notMatch([page.url(), ...addresses].join(), 'hf_')
    t.same(await page.context().storageState(), { cookies: [], origins: [] })
    await page.getByRole('button', { name: 'Sign out' }).click()
    await page.getByRole('heading', { name: 'Sign in' }).waitFor()
    t.equal(await page.evaluate('sessionStorage.length'), 0)
  },
)

t.test('the overview shows the quotas of other identities only to a key that reads all locks', async (t) => {
  const page = await openAs(t, 'billing', '')
  await page.getByRole('cell', { name: 'memory' }).waitFor()
  t.ok((await column(page, 'Quotas', 1)).includes('admin'))
  t.same(await findings(page), [])
  const ofReader = await openAs(t, 'reader', '')
  await ofReader.getByRole('heading', { name: 'Quotas' }).waitFor()
  t.same([...new Set(await column(ofReader, 'Quotas', 1))], ['reader'])
})

t.test('action buttons appear only where the key has the operate permission', async (t) => {
  const places = [
    { place: 'lock?name=billing/a', heading: 'billing/a' },
    { place: `session?id=${session}`, heading: 'worker' },
    { place: 'lock?name=billing2/a', heading: 'billing2/a' },
  ]
  for (const [user, expected] of [
    ['reader', [0, 0, 0]],
    ['billing', [2, 0, 0]],
    ['admin', [2, 2, 2]],
  ] as const) {
    const page = await openAs(t, user, '')
    for (const [index, place] of places.entries()) {
      await visit(page, place)
      t.equal(await page.locator('.actions button').count(), expected[index], `${user} at ${place.heading}`)
    }
    t.equal(await page.getByText('may not read "billing2/a"').isVisible(), user === 'reader')
  }
})

t.test('when two operators break the same lock, the second gets an error and the next holder keeps it', async (t) => {
  await take('billing/stuck', 'hanging')
  await take('billing/stuck', 'patient')
  const first = await openAs(t, 'billing', 'lock?name=billing/stuck')
  const second = await openAs(t, 'admin', 'lock?name=billing/stuck')
  for (const page of [first, second]) await page.getByRole('button', { name: 'Break this lock' }).click()
  t.match(
    await first.getByRole('dialog').innerText(),
    /admin \(hanging\) loses billing\/stuck immediately.\s+admin \(patient\) is next in the queue/,
  )
  await confirm(first, 'it <b>hangs</b>')
  await second.getByText('Held by admin (patient)').waitFor()
  await confirm(second, 'me too')
  await second.getByText('the lock was already revoked or broken. Reason: it <b>hangs</b>').waitFor()
  t.same(await findings(second), [])
  await first.reload()
  t.match(await first.locator('.lead').innerText(), 'Held by admin (patient)')
})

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
  const question = page.getByText('The session immediately loses 1 lock')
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

t.test('a key that is revoked while a page is open is discarded, along with the displayed data', async (t) => {
  const page = await openAs(t, 'billing', 'lock?name=billing/a')
  await page.getByRole('button', { name: 'Break this lock' }).click()
  writeAccessFile(directory, 'billing')
  await page.getByRole('heading', { name: 'Sign in' }).waitFor()
  t.match(await page.getByRole('alert').innerText(), 'revoked')
  t.notMatch(await page.content(), 'worker')
  t.equal(await page.evaluate('sessionStorage.length'), 0)
  await enterKey(page, keys.admin.key)
  await t.resolves(page.getByText('Held by admin (worker)').waitFor(), 'another key goes on at the same place')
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
  t.match(await page.locator('.card').first().innerText(), /Paused by admin[^]*billing\/paused[^]*<b>audit<\/b>/)
  t.same(await findings(page), [])

  await page.getByRole('link', { name: 'Cluster', exact: true }).click()
  await page.getByRole('button', { name: 'Resume billing/paused' }).click()
  await page.getByRole('dialog').getByRole('button', { name: 'Resume' }).click()
  await page.getByRole('heading', { name: 'Paused', exact: true }).waitFor({ state: 'detached' })
})
