// Tests sign-in, permissions and the breaking of a lock in the console, on a node that requires access keys.
// actions.release.test.ts has the other actions.
import t from 'tap'
import { findings } from './accessibility.ts'
import { column, confirm, launch, open, visit } from './browser.ts'
import { enterKey, keys, startKeyedConsole, writeAccessFile } from './keyed-node.ts'

t.setTimeout(600_000)

const browser = await launch()
t.teardown(() => browser.close())
const { node, directory, take, openAs } = await startKeyedConsole(t, browser)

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

t.test('the pages say what a restricted key cannot see, and an error keeps the case of its name', async (t) => {
  const page = await open(t, browser, node.url)
  await page.getByRole('heading', { name: 'Sign in' }).waitFor()
  t.notMatch(await page.locator('main').innerText(), 'identity add', 'that command needs replicated identities')
  await enterKey(page, keys.reader.key)
  await page.getByText('These totals count the whole cluster').waitFor()
  await page.getByText('This key can read billing/. Other locks are not listed.').waitFor()
  await visit(page, { place: 'sessions', heading: 'Sessions' })
  await page.getByText('No sessions of this identity are open.').waitFor()
  await visit(page, { place: 'lock?name=billing2/a', heading: 'billing2/a' })
  t.match(await page.locator('main').innerText(), ': reader may not read')

  for (const user of ['billing', 'admin'] as const) {
    const unrestricted = await openAs(t, user, '')
    await unrestricted.getByRole('link', { name: /^Holders/ }).waitFor()
    t.notMatch(await unrestricted.locator('main').innerText(), /this key/i, user)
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
    /admin \(hanging\) loses billing\/stuck immediately.\s+Fencing token\s+\d+\s+Session\s+\S+\s+admin \(patient\) is next in the queue/,
  )
  const request = first.waitForRequest(/\/break$/)
  await confirm(first, 'it <b>hangs</b>')
  t.match((await request).headers(), { 'holdfast-cluster': /^[0-9a-f]{32}$/ }, 'the request names the cluster')
  await second.getByText('Held by admin (patient)').waitFor()
  await confirm(second, 'me too')
  await second.getByText('the lock was already revoked or broken. Reason: it <b>hangs</b>').waitFor()
  t.same(await findings(second), [])
  await first.reload()
  t.match(await first.locator('.lead').innerText(), 'Held by admin (patient)')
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
