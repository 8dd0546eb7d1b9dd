// Tests the console behind the manual's nginx, with a JWT, with a key for one prefix, with replicated identities, with
// Redis keys, and in a restored cluster.
import t from 'tap'
import type { Test } from 'tap'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import type { Page } from 'playwright-core'
import { createKey } from '../../../src/access/access-keys.ts'
import { startProxy } from '../../support/proxies/proxy.ts'
import { startTlsCluster } from '../../support/tls/tls-cluster.ts'
import { callCluster } from '../../support/processes/http-client.ts'
import { freePort, ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import type { ClusterNode } from '../../support/processes/process-cluster.ts'
import { withRedis } from '../../support/processes/redis-command.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { column, confirm, launch, open, openDialog, visit } from './browser.ts'
import { enterKey } from './keyed-node.ts'

t.setTimeout(600_000)

const browser = await launch()
t.teardown(() => browser.close())

const ttlMs = 600_000
const lockPage = (name: string) => ({ place: `lock?name=${encodeURIComponent(name)}`, heading: name })
const mainText = (page: Page): Promise<string> => page.getByRole('main').innerText()

function callerAt({ url }: ClusterNode, key?: string) {
  const headers = key === undefined ? {} : { authorization: `Bearer ${key}` }
  const post = async (path: string, body: object) => (await callCluster(`${url}/v1/${path}`, { headers, body })).body
  return {
    post,
    acquire: (lock: string, body: object) => post(`locks/${encodeURIComponent(lock)}/acquire`, body),
    openSession: async (name: string) => String((await post('sessions', { name, ttlMs }))['session']),
  }
}

async function startWithAccess(t: Test, access: object, flags: Record<string, string> = {}): Promise<ClusterNode> {
  const file = join(temporaryDirectory(t), 'access.json')
  writeFileSync(file, JSON.stringify(access))
  return (await ProcessCluster.start(t, 1, { 'access-file': file, ...flags })).node('n1')
}

t.test("behind the manual's nginx, an action needs --allow-origins, and reaches a lock with a slash", async (t) => {
  const { cluster, upstream } = await startTlsCluster(t, 1)
  const node = cluster.node('n1')
  const { url, files } = await startProxy(t, 'nginx', upstream)
  const { origin } = new URL(url)
  const clientCertificates = [{ origin, certPath: files.clientCertificate, keyPath: files.clientKey }]
  await callerAt(node).acquire('jobs/report', { ttlMs, owner: 'web-1' })
  const page = await open(t, browser, url, { ignoreHTTPSErrors: true, clientCertificates })
  const outside: string[] = []
  page.on('request', (request) => request.url().startsWith(`${url}/`) || outside.push(request.url()))

  await visit(page, lockPage('jobs/report'))
  await page.getByText('· live').waitFor()
  await page.getByRole('button', { name: 'Break this lock' }).click()
  await confirm(page, 'it hangs')
  await page.getByRole('dialog').getByText('--allow-origins').waitFor()

  await node.stop()
  await page.getByText('n1 is not responding').waitFor()
  node.start({ 'allow-origins': origin })
  await node.ready()
  await page.getByText('n1 is not responding').waitFor({ state: 'detached' })
  await confirm(page, 'it hangs')
  await page.getByText('This lock is not held.').waitFor()

  await page.goto(`${url}/docs`)
  await page.locator('#operations-locks-acquireLock .opblock-summary-control').click()
  await page.getByRole('button', { name: 'Try it out' }).click()
  const responded = page.waitForResponse(/\/acquire$/)
  await page.getByRole('button', { name: 'Execute' }).click()
  t.equal((await responded).status(), 200)
  t.same(outside, [])
})

t.test("a JWT signs in with its identity's permissions, and its expiry signs out", async (t) => {
  const { publicKey, privateKey } = await generateKeyPair('ES256')
  const keys = join(temporaryDirectory(t), 'keys.json')
  writeFileSync(keys, JSON.stringify({ keys: [await exportJWK(publicKey)] }))
  const node = await startWithAccess(t, {
    issuers: { sso: { issuer: 'https://sso.example', audience: 'holdfast', keys } },
    identities: { oncall: { operate: ['billing/'], subjects: { sso: ['ann'] } } },
  })
  const sign = (claims: object = {}) =>
    new SignJWT({ iss: 'https://sso.example', aud: 'holdfast', sub: 'ann', exp: Date.now() / 1000 + 3600, ...claims })
      .setProtectedHeader({ alg: 'ES256' })
      .sign(privateKey)
  await callerAt(node, await sign()).acquire('billing/a', { ttlMs, owner: 'web-1' })
  const page = await open(t, browser, `${node.url}/#/lock?name=billing/a`)

  await enterKey(page, await sign({ aud: 'vault' }))
  await page.getByRole('alert').getByText('not meant for the audience holdfast').waitFor()
  await enterKey(page, `Bearer ${await sign()}`)
  await page.getByText('· live').waitFor()
  await page.getByRole('button', { name: 'Revoke this lock' }).click()
  await confirm(page, 'deploy is stuck')
  await page.getByRole('dialog').waitFor({ state: 'detached' })
  await page.getByText('deploy is stuck').first().waitFor()

  // Replacing the stored JWT has the effect of its expiry, without the wait.
  await page.evaluate(`sessionStorage.setItem(sessionStorage.key(0), '${await sign({ exp: 1_000_000_000 })}')`)
  await page.getByRole('heading', { name: 'Sign in' }).waitFor()
  t.match(await page.getByRole('alert').innerText(), /expired/)
  t.notMatch(await page.content(), /web-1/)
})

t.test('a key for one prefix sees and changes only that part of the locks and sessions', async (t) => {
  const tenant = createKey()
  const admin = createKey()
  const node = await startWithAccess(t, {
    identities: {
      billing: { operate: ['billing/'], keys: [{ id: tenant.id, sha256: tenant.sha256 }] },
      admin: { administer: true, keys: [{ id: admin.id, sha256: admin.sha256 }] },
    },
  })
  const asTenant = callerAt(node, tenant.key)
  const asAdmin = callerAt(node, admin.key)
  const own = await asTenant.openSession('invoicer')
  const mixed = await asAdmin.openSession('migrator')
  const foreign = await asAdmin.openSession('secret-agent')
  await asTenant.acquire('billing/own', { session: own })
  for (const lock of ['billing/shared', 'secret/a']) await asAdmin.acquire(lock, { session: mixed })
  await asAdmin.acquire('secret/b', { session: foreign })
  const page = await open(t, browser, `${node.url}/#/locks`)
  await enterKey(page, tenant.key)

  const folder = page.getByRole('link', { name: 'billing/' })
  await folder.waitFor()
  t.notMatch(await mainText(page), /secret/)
  await folder.click()
  t.match(await column(page, 'Locks', 1), [/own$/, /shared$/])
  await visit(page, { place: 'sessions', heading: 'Sessions' })
  t.match(await mainText(page), /invoicer/)
  t.notMatch(await mainText(page), /migrator|secret/)
  await visit(page, { place: `session?id=${mixed}`, heading: 'migrator' })
  t.same(await column(page, 'Locks held', 1), ['billing/shared'])
  t.equal(await page.getByRole('button', { name: /this session/ }).count(), 0)
  await visit(page, { place: `session?id=${foreign}`, heading: foreign })
  t.match(await mainText(page), /belongs to another identity/)
  await visit(page, lockPage('secret/a'))
  t.match(await mainText(page), /may not read/)
  t.notMatch(await mainText(page), /not held|migrator/)

  await visit(page, lockPage('billing/shared'))
  await page.getByRole('button', { name: 'Revoke this lock' }).click()
  await confirm(page, 'it hangs')
  await page.getByRole('dialog').getByRole('alert').getByText(mixed).waitFor()
  t.notMatch(await page.content(), /secret/, 'the denial does not name the other locks of the session')
  t.match(await asAdmin.post(`sessions/${mixed}/renew`, {}), { requests: 2 }, 'the session is not revoked')
})

t.test('a replicated identity signs in, and the page follows its permissions and the removal of its key', async (t) => {
  const admin = createKey()
  const identities = { admin: { administer: true, keys: [{ id: admin.id, sha256: admin.sha256 }] } }
  const node = await startWithAccess(t, { identities }, { 'replicate-identities': 'true' })
  const asAdmin = callerAt(node, admin.key)
  const key = await until('the identities are replicated', async () => {
    const added = await asAdmin.post('identities/oncall/keys', { read: ['billing/'] })
    return typeof added['key'] === 'string' ? added['key'] : null
  })
  await asAdmin.acquire('billing/a', { ttlMs, owner: 'web-1' })
  const page = await open(t, browser, `${node.url}/#/lock?name=billing/a`)
  await enterKey(page, key)
  await page.getByText('oncall (read-only)').waitFor()
  await page.getByText('Held by admin (web-1)').waitFor()
  t.equal(await page.locator('.actions button').count(), 0)

  await asAdmin.post('identities/oncall', { operate: ['billing/'] })
  await openDialog(page, 'Revoke this lock')
  await confirm(page, 'deploy is stuck')
  await page.locator('.lead').getByText('revoked').waitFor()

  await asAdmin.post('access/remove', { target: 'oncall' })
  await page.getByRole('heading', { name: 'Sign in' }).waitFor()
  t.notMatch(await page.content(), /web-1/)
  t.equal(await page.evaluate('sessionStorage.length'), 0)
})

t.test("a Redis client's key is listed without its value, and can be revoked and broken", async (t) => {
  const port = await freePort()
  const node = (await ProcessCluster.start(t, 1, { redis: `127.0.0.1:${port}` })).node('n1')
  t.equal(await withRedis({ port }, (redis) => redis.set('report', 'secret-value', 'PX', ttlMs, 'NX')), 'OK')
  const page = await open(t, browser, `${node.url}/#/locks`)
  await page.getByRole('link', { name: 'report' }).click()
  await page.getByText('Redis key', { exact: true }).waitFor()
  t.notMatch(await page.content(), 'secret-value')

  const dialog = await openDialog(page, 'Revoke this lock')
  t.match(await dialog.innerText(), /A Redis client is not notified.* can stay held for up to \d+\smin/)
  await confirm(page, 'it hangs')
  await page.locator('.lead').getByText('revoked').waitFor()
  const setAgain = () => withRedis({ port }, (redis) => redis.set('report', 'next', 'PX', ttlMs, 'NX'))
  t.equal(await setAgain(), null, 'a revoked key stays held')
  await openDialog(page, 'Break this lock')
  await confirm(page, 'its holder is gone')
  await page.getByText('This lock is not held.').waitFor()
  t.equal(await setAgain(), 'OK')
})

t.test('a restored cluster shows its quarantine on the pages that it affects, until it ends', async (t) => {
  const lost = await ProcessCluster.start(t, 1)
  const backup = join(lost.directory, 'lost.backup')
  await callerAt(lost.node('n1')).acquire('report', { ttlMs })
  writeFileSync(backup, Buffer.from(await (await fetch(`${lost.node('n1').url}/v1/backup`)).arrayBuffer()))
  await lost.node('n1').kill()
  const restored = await ProcessCluster.start(t, 1, { restore: backup, 'restore-quarantine-ms': String(ttlMs) })
  const node = restored.node('n1')
  const caller = callerAt(node)
  const page = await open(t, browser, node.url)

  const banner = page.getByRole('heading', { name: 'The cluster is in quarantine' })
  await banner.waitFor()
  await visit(page, lockPage('report'))
  t.match(await mainText(page), /not held. It is in quarantine/)
  const granted = caller.acquire('report', { ttlMs, waitMs: 200_000, owner: 'web-1' })
  await page.getByRole('table', { name: 'Queue' }).getByText('quarantine').waitFor()
  await visit(page, { place: 'locks', heading: 'Locks' })
  t.match(await page.getByRole('table', { name: 'Locks' }).innerText(), /report.*quarantine/s)

  await caller.post('cluster/quarantine/shorten', { remainingMs: 0 })
  t.match(await granted, { token: Number })
  await banner.waitFor({ state: 'detached' })
  await page.getByRole('table', { name: 'Locks' }).getByText('web-1').waitFor()
  t.notMatch(await mainText(page), /quarantine/)
})
