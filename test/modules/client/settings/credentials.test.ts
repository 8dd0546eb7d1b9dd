// Tests the real client, including its renewal thread, against nodes that require keys and TLS.
import t from 'tap'
import type { Test } from 'tap'
import { generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { createKey } from '../../../../src/access/access-keys.ts'
import { monotonicMs } from '../../../../src/base/real-timers.ts'
import { adviceOnForeignResponse } from '../../../../src/client/connections/gateway-advice.ts'
import { processEnvironment } from '../../../../src/client/environment.ts'
import { LockClient } from '../../../../src/client/lock-client.ts'
import { Credentials, resolveCredentials } from '../../../../src/client/settings/credentials.ts'
import type { CredentialOptions } from '../../../../src/client/settings/credentials.ts'
import { startGuarded } from '../../../support/http/guarded.ts'
import { eventually, tokenOf } from '../../../support/http/calling.ts'
import { listen } from '../../../support/http/raw-connection.ts'
import { startTransports } from '../../../support/client/virtual-transports.ts'
import { temporaryDirectory } from '../../../support/temporary-directory.ts'
import { authority, certificate, days, tlsPort, writeCredentials } from '../../../support/tls/test-certificates.ts'
import { createServer as createTlsServer } from 'node:https'

const { key } = createKey()
const endpoints: readonly string[] = []

const reload = (credentials: Credentials) => eventually(async () => (await credentials.reload()) || null)

function getWith(t: Test, options: CredentialOptions) {
  const { transports } = startTransports(t, new Credentials(resolveCredentials(options, {})))
  return (endpoint: string) => transports.exchange({ endpoint, method: 'GET', path: '/', timeoutMs: 30_000 })
}

t.test('the key comes from an option or a variable, and errors never contain the key', async (t) => {
  const directory = t.testdir({
    unix: `${key}\n`,
    two: `${key}\n${key}\n`,
    empty: '',
  })
  const keyFrom = (variables: NodeJS.ProcessEnv, options = {}) =>
    new Credentials(resolveCredentials({ endpoints, ...options }, variables)).key()
  t.equal(keyFrom({ HOLDFAST_KEY: '', HOLDFAST_KEY_FILE: join(directory, 'unix') }), key)
  t.equal(keyFrom({ HOLDFAST_KEY: `${key}\r\n` }), key)
  t.equal(keyFrom({ HOLDFAST_KEY_FILE: 'missing' }, { key }), key, 'an option goes before both variables')
  const mistakes: [NodeJS.ProcessEnv, RegExp][] = [
    [{ HOLDFAST_KEY: `"${key}"` }, /HOLDFAST_KEY: must be one access key .* nothing else$/],
    [{ HOLDFAST_KEY: key, HOLDFAST_KEY_FILE: 'a' }, /together with HOLDFAST_KEY_FILE$/],
    [{ HOLDFAST_KEY_FILE: key }, /FILE: must be the name of a file, not its content$/],
    [{ HOLDFAST_KEY_FILE: 'missing' }, /missing cannot be read \(ENOENT\)$/],
    [{ HOLDFAST_KEY_FILE: join(directory, 'two') }, /two must contain one access key/],
    [{ HOLDFAST_CA_FILE: join(directory, 'empty') }, /must contain certificates/],
  ]
  for (const [variables, message] of mistakes) t.throws(() => keyFrom(variables), { code: 'invalid_option', message })
})

t.test('no error quotes key material that is given as a file name', async (t) => {
  const der = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'der' })
  for (const text of [der.toString('base64'), der.toString('latin1'), der.toString('hex').repeat(3), btoa(key)])
    for (const option of ['keyFile', 'caFile', 'clientCertFile'])
      t.throws(() => resolveCredentials({ endpoints: ['https://a:1'], [option]: text }, {}), {
        message: new RegExp(`^${option}: the file cannot be read \\(\\w+\\)$`),
      })
})

t.test('a client certificate that cannot be presented is an error if it comes from an option', async (t) => {
  t.throws(() => resolveCredentials({ endpoints: ['http://a:1'], clientCertFile: 'a' }, {}), {
    code: 'invalid_option',
    message: /^clientCertFile: has no effect, because no endpoint starts with https/,
  })
  t.throws(() => resolveCredentials({ endpoints: ['https://a:1'], clientKeyFile: 'a' }, {}), {
    code: 'invalid_option',
    message: /^clientKeyFile: .*clientCertFile/,
  })
})

t.test(
  'the opt-in for a client certificate has the usual spellings, and a demand for a certificate names it',
  async (t) => {
    const HOLDFAST_CLIENT_CERT_FILE = join(t.testdir({ cert: '' }), 'cert')
    const resolve = (HOLDFAST_PRESENT_CLIENT_CERT: string) =>
      resolveCredentials({ endpoints: ['https://a:1'] }, { HOLDFAST_CLIENT_CERT_FILE, HOLDFAST_PRESENT_CLIENT_CERT })
    for (const on of ['True', 'YES', '1']) t.not(resolve(on).clientCertificate, null, on)
    for (const off of ['False', 'no', '0'])
      t.strictSame([resolve(off).clientCertificate, resolve(off).warning], [null, undefined], off)
    const advice = adviceOnForeignResponse(400, 'No required SSL certificate was sent', { prefix: '', path: '/' })
    t.match(advice, /HOLDFAST_PRESENT_CLIENT_CERT/)
  },
)

t.test('another thread starts with the last good value, and each new failure of a file has one warning', async (t) => {
  const keyFile = join(t.testdir({ key: createKey().key }), 'key')
  const warnings: string[] = []
  const credentials = new Credentials(resolveCredentials({ endpoints, keyFile }, {}), {
    warn: (text) => warnings.push(text),
  })
  for (const failures of [1, 2]) {
    writeFileSync(keyFile, key)
    await reload(credentials)
    rmSync(keyFile)
    await reload(credentials)
    await reload(credentials)
    t.equal(warnings.length, failures)
  }
  const ofThread = new Credentials(credentials.sources(), { warn: () => {} })
  await reload(ofThread)
  t.equal(ofThread.key(), key)
})

t.test('the key goes to endpoints, and to other addresses only if their certificate is valid', async (t) => {
  const ca = await authority()
  const caFile = join(t.testdir({ ca: ca.certificate }), 'ca')
  const received: unknown[] = []
  const serve = async (own: typeof ca | null): Promise<string> => {
    const server = own === null ? createServer() : createTlsServer({ cert: own.certificate, key: own.key })
    server.on('request', ({ headers }, answer) => {
      received.push(headers.authorization)
      answer.writeHead(204).end()
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.teardown(() => server.close())
    return `${own === null ? 'http' : 'https'}://127.0.0.1:${Object(server.address()).port}`
  }
  const named = await serve(null)
  const get = getWith(t, { endpoints: [named], key, caFile })
  const here = ['127.0.0.1']
  const untrusted: [string, RegExp][] = [
    [await serve(null), /skipped, because the key is sent only to configured endpoints/],
    [await serve(await certificate(ca, here, days(1, 9))), /not valid yet/],
    [await serve(await certificate(ca, ['other.example'])), /does not match/],
    [await serve(await certificate(await authority('other'), here)), /untrusted CA.*HOLDFAST_CA_FILE/],
    [await serve(await authority('self')), /self-signed|not meant for this end/],
    [named.replace('http', 'https'), /does this node speak http/],
  ]
  for (const [url, message] of untrusted) await t.rejects(get(url), { kind: 'refused', message })
  t.same(received, [])
  await get(named)
  await get(await serve(await certificate(ca, here)))
  t.same(received, [`Bearer ${key}`, `Bearer ${key}`])
})

t.test('rotating the key, certificate and CA affects neither a held lock nor a waiting call', async (t) => {
  const keyFile = join(t.testdir(), 'key')
  const caFile = join(t.testdirName, 'ca')
  const issue = async (name: string) => {
    const ca = await authority(name)
    writeFileSync(caFile, ca.certificate)
    return writeCredentials(t, 'node', await certificate(ca, ['127.0.0.1']))
  }
  const tls = await tlsPort(await issue('old'), null)
  const { app, as, keys, addKey, revoke, untilWaiting } = await startGuarded(
    t,
    { ann: { hold: ['*'] }, bob: { hold: ['*'] } },
    { tls },
  )
  const url = `https://127.0.0.1:${await listen(app)}`
  await t.rejects(getWith(t, { endpoints })(url.replace('https', 'http')), /this port speaks TLS: use https:\/\/$/)
  writeFileSync(keyFile, keys.ann)
  await using client = new LockClient({ endpoints: [url], keyFile, caFile, followLeader: false })
  const held = await client.acquire('held', { ttlMs: 12_000 })
  const token = tokenOf(await as('bob').lock('acquire', 'wanted'))
  const waiting = client.acquire('wanted', { waitMs: 60_000 })
  await untilWaiting(1)
  t.notMatch(inspect([client, held], { depth: null, showHidden: true }), keys.ann)

  await issue('new')
  await tls.setup.credentials.reload()
  writeFileSync(keyFile, addKey('ann'))
  revoke('ann')
  const deadline = (): number => performance.now() + held.remainingMs()
  const before = deadline()
  await eventually(() => held.signal.aborted || deadline() > before + 1000 || null)
  t.doesNotThrow(() => held.assertHeld(), 'the thread has renewed with the new files')
  await as('bob').lock('release', 'wanted', { token })
  t.equal((await waiting).token, token + 1)
  for (const lock of [held, await waiting]) await lock.release()
})

t.test('a new Authorization in the headers file replaces the connection that the old one has opened', async (t) => {
  const file = join(temporaryDirectory(t), 'headers')
  const { app, keys } = await startGuarded(t, { ann: { hold: ['*'] }, bob: { hold: ['bob/'] } })
  const endpoint = `http://127.0.0.1:${await listen(app)}`
  writeFileSync(file, `Authorization: Bearer ${keys.bob}`)
  const credentials = new Credentials(resolveCredentials({ endpoints: [endpoint] }, { HOLDFAST_HEADERS_FILE: file }))
  const { transports } = startTransports(t, credentials)
  const request = { endpoint, method: 'POST', path: '/v1/locks/a/acquire', body: {}, timeoutMs: 30_000 } as const
  t.equal((await transports.exchange(request)).status, 403)
  writeFileSync(file, `Authorization: Bearer ${keys.ann}`)
  await reload(credentials)
  t.equal((await transports.exchange(request)).status, 200)
})

t.test('a request that is forbidden is retried if the key file has a newer key', async (t) => {
  const keyFile = join(temporaryDirectory(t), 'key')
  const { app, keys } = await startGuarded(t, { ann: { hold: ['*'] }, bob: { hold: ['bob/'] } })
  const endpoint = `http://127.0.0.1:${await listen(app)}`
  writeFileSync(keyFile, keys.bob)
  const credentials = new Credentials(resolveCredentials({ endpoints: [endpoint], keyFile }, {}))
  const { transports } = startTransports(t, credentials)
  app.server.on('connection', () => writeFileSync(keyFile, keys.ann))
  const request = { endpoint, method: 'POST', path: '/v1/locks/a/acquire', body: {}, timeoutMs: 30_000 } as const
  await t.rejects(transports.exchange(request), { message: /key has changed|too long to read/ })
})

t.test('a file need not be read again if a read has begun since the given time', async (t) => {
  const keyFile = join(t.testdir({ key }), 'key')
  const credentials = new Credentials(resolveCredentials({ endpoints, keyFile }, {}))
  // `reload` reads the clock twice. If the process stalls in between for longer than this margin, it rereads the file.
  const sinceMs = monotonicMs() - 60_000
  await reload(credentials)
  writeFileSync(keyFile, 'hf_next')
  const confirmed = credentials.reload(sinceMs)
  t.equal(await Promise.race([confirmed, Promise.resolve('pending')]), true)
})

t.test('a watch waits for a new Authorization in the headers file, but not if its key is fixed', async (t) => {
  const { app, keys, as, addKey, revoke } = await startGuarded(t, { ann: { read: ['*'] }, bob: { hold: ['*'] } })
  const endpoints = [`http://127.0.0.1:${await listen(app)}`]
  const directory = t.testdir({ rotated: `Authorization: Bearer ${keys.ann}`, other: 'X-Team: billing' })
  const onTrouble = () => writeFileSync(join(directory, 'rotated'), `Authorization: Bearer ${addKey('ann')}`)
  const observe = (file: string, key?: string) => {
    const sources = resolveCredentials({ endpoints, key }, { HOLDFAST_HEADERS_FILE: join(directory, file) })
    const client = new LockClient({ endpoints, onTrouble }, processEnvironment(new Credentials(sources)))
    t.teardown(() => client.close())
    return client.observe('db')
  }
  const rotated = observe('rotated')
  const fixed = observe('other', keys.ann)
  await Promise.all([rotated.next(), fixed.next()])
  revoke('ann')
  await t.rejects(fixed.next(), { code: 'unauthenticated' })
  const token = tokenOf(await as('bob').lock('acquire', 'db'))
  t.match(await rotated.next(), { value: { token } })
})
