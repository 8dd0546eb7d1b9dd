// Tests the extra headers of the client and the CLI, through a gateway in front of a real node.
import t from 'tap'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { LockClient } from '../../../../src/client/lock-client.ts'
import { Credentials, resolveCredentials } from '../../../../src/client/settings/credentials.ts'
import { holdfast, start } from '../../../support/processes/command-line.ts'
import { ProcessCluster, until } from '../../../support/processes/process-cluster.ts'
import { startHeaderGateway } from '../../../support/proxies/header-gateway.ts'
import { temporaryDirectory } from '../../../support/temporary-directory.ts'

t.setTimeout(120_000)

const { url } = (await ProcessCluster.start(t, 1)).node('n1')

t.test('upgrades, calls and the renewals of the thread have the headers', async (t) => {
  const gateway = await startHeaderGateway(t, url)
  const client = new LockClient({ endpoints: [gateway.url], headers: { 'X-Gateway-Key': 'secret' }, ttlMs: 9000 })
  t.teardown(() => client.close())
  const lock = await client.acquire('client')
  await until('the lock is renewed', async () => [...gateway.seen].some((call) => call.startsWith('renew')))
  t.notMatch(inspect([client, lock], { depth: Infinity, showHidden: true }), /secret/)
  await lock.release()
  // The client probes a node that is slow to respond. A probe without the header would remain in the set.
  gateway.seen.delete('readyz secret')
  t.same([...gateway.seen].toSorted(), ['acquire secret', 'calls secret', 'release secret', 'renew secret'])
})

t.test('the CLI sends the headers of its flag or its variable, and keeps them from its command', async (t) => {
  const gateway = await startHeaderGateway(t, url)
  const env = { HOLDFAST_ENDPOINTS: gateway.url, HOLDFAST_HEADERS: 'X-Other: 1\r\nX-Gateway-Key: a: variable\n' }
  const ran = await holdfast(t, ['run', 'cli', '--', 'sh', '-c', 'echo "${HOLDFAST_HEADERS-unset}"'], env)
  t.match(ran, { code: 0, out: /^unset\n$/ })
  t.same(new Set([...gateway.seen].map((call) => call.replace(/^\S+ /, ''))), new Set(['a: variable']))
  gateway.seen.clear()
  await holdfast(t, ['status', '--header', 'X-Gateway-Key: flag', '--header', 'X-Other: 1'], env)
  t.ok(gateway.seen.has('cluster flag'))
  await holdfast(t, ['status', '--header', 'X-Other: 2'], env)
  t.ok(gateway.seen.has('cluster a: variable'), 'the flag adds to the variable')
  const rejected = await holdfast(t, ['status', '--header', 'Bearer secret'], env)
  t.match(rejected, { code: 112, err: /--header: must give each header as 'Name: value'/ })
  t.notMatch(rejected.err, /secret/)
})

t.test('the CLI sends the headers of its flag beyond loopback only to an endpoint with a scheme', async (t) => {
  const gateway = await startHeaderGateway(t, url)
  const header = ['--header', 'X-Gateway-Key: secret']
  // This address reaches the gateway, but does not count as loopback.
  const remote = `0.0.0.0:${new URL(gateway.url).port}`
  const rejected = { code: 112, err: /has no scheme, and the extra headers would be sent in clear text/ }
  t.match(await holdfast(t, ['ls', '--endpoints', remote, ...header]), rejected)
  t.match(await holdfast(t, ['ls', ...header], { HOLDFAST_ENDPOINTS: remote }), rejected)
  t.same([...gateway.seen], [])
  for (const endpoint of [`http://${remote}`, new URL(gateway.url).host])
    t.match(await holdfast(t, ['ls', '--endpoints', endpoint, ...header], { HOLDFAST_ENDPOINTS: remote }), { code: 0 })
})

t.test('the headers can come from a file, which the CLI also keeps from its command', async (t) => {
  const gateway = await startHeaderGateway(t, url)
  const file = join(temporaryDirectory(t), 'headers')
  writeFileSync(file, '\ufeffX-Other: 1\r\n\nX-Gateway-Key: file\n')
  const env = { HOLDFAST_ENDPOINTS: gateway.url, HOLDFAST_HEADERS: '', HOLDFAST_HEADERS_FILE: file }
  const ran = await holdfast(t, ['run', 'file', '--', 'sh', '-c', 'echo "${HOLDFAST_HEADERS_FILE-unset}"'], env)
  t.has(ran, { code: 0, out: 'unset\n' })
  t.ok(gateway.seen.has('acquire file'))
})

t.test('the CLI follows its headers file beside the flag, and warns while the file is invalid', async (t) => {
  const gateway = await startHeaderGateway(t, url)
  const file = join(temporaryDirectory(t), 'headers')
  writeFileSync(file, 'X-Gateway-Key: first')
  const env = { HOLDFAST_ENDPOINTS: gateway.url, HOLDFAST_HEADERS_FILE: file }
  const schedule = start(t, ['schedule', 'rotated', '*/2 * * * * *', '--header', 'X-Other: 1', '--', 'true'], env)
  await until('the first value is sent', async () => gateway.seen.has('acquire first'))
  writeFileSync(file, 'X-Gateway')
  await schedule.waitForError(/warning: HOLDFAST_HEADERS_FILE.*stays in use/)
  writeFileSync(file, 'X-Gateway-Key: second')
  await t.resolves(until('the second value is sent', async () => gateway.seen.has('acquire second')))
})

t.test('an unusable headers file is rejected without being quoted, unless the option overrides it', async (t) => {
  const malformed = join(temporaryDirectory(t), 'headers')
  writeFileSync(malformed, 'secret')
  for (const [variables, message] of [
    [{ HOLDFAST_HEADERS_FILE: 'X: secret' }, 'cannot be read'],
    [{ HOLDFAST_HEADERS_FILE: '/dev/null' }, 'contains no header'],
    [{ HOLDFAST_HEADERS_FILE: malformed }, 'must give each header'],
    [{ HOLDFAST_HEADERS_FILE: malformed, HOLDFAST_HEADERS: 'X: secret' }, 'cannot be given together'],
  ] as const) {
    t.throws(
      () => new Credentials(resolveCredentials({ endpoints: [url] }, variables)),
      new RegExp(`^(?!.*secret).*${message}`),
    )
    t.same(resolveCredentials({ endpoints: [url], headers: { X: '1' } }, variables).headers, { x: '1' })
  }
})

t.test('the CLI points out two headers on one line, but only if the gateway rejects the request', async (t) => {
  const gateway = createServer((_request, response) => response.writeHead(403).end('Forbidden'))
  await once(gateway.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => gateway.close().closeAllConnections())
  const HOLDFAST_ENDPOINTS = `http://127.0.0.1:${(gateway.address() as AddressInfo).port}`
  for (const HOLDFAST_HEADERS of ['X-Id: 1, X-Key: secret', 'X-Id: 1\\nX-Key: secret']) {
    const { err } = await holdfast(t, ['ls', '--timeout', '200ms'], { HOLDFAST_ENDPOINTS, HOLDFAST_HEADERS })
    t.match(err, /^(?!.*secret).*set HOLDFAST_HEADERS_FILE/s)
  }
  const accepted = await holdfast(t, ['ls', '--header', 'X-Id: 1, X-Key: 2'], { HOLDFAST_ENDPOINTS: url })
  t.notMatch(accepted.err, /warning/)
})

t.test('invalid headers are rejected, and no error contains a value', async (t) => {
  const cases: [headers: unknown, message: RegExp][] = [
    [{ 'X secret': '1' }, /must be an HTTP token/],
    [{ 'X\n': '1' }, /must be an HTTP token/],
    ...[
      'Host',
      'content-length',
      'Content-Type',
      'Connection',
      'UPGRADE',
      'Transfer-Encoding',
      'Holdfast-Api',
      'Authorization',
    ].map((name): [unknown, RegExp] => [{ [name]: 'secret' }, new RegExp(`sets ${name} itself`)]),
    [{ X: 'secret\r\nY: 1' }, /value of X .* control characters/],
    [{ X: 'secret\n' }, /value of X .* control characters/],
    [{ X: undefined }, /value of X must be an ASCII string/],
    [{ X: 'secret', x: 'secret' }, /given twice/],
    [new Headers({ X: 'secret' }), /plain object/],
    ['X: secret', /plain object/],
  ]
  for (const [headers, message] of cases) {
    const options = { endpoints: [url], key: 'hf_key', headers: headers as Record<string, string> }
    t.throws(() => new LockClient(options), {
      code: 'invalid_option',
      message: new RegExp(`^(?!.*secret).*${message.source}`, 's'),
    })
  }
})

t.test('the headers go only to configured endpoints and TLS addresses', async (t) => {
  const credentials = new Credentials(resolveCredentials({ endpoints: [url], headers: { Authorization: 'a' } }, {}))
  const addresses = [url, 'https://other.invalid', 'http://other.invalid']
  t.same(
    addresses.map((address) => credentials.maySendTo(address)),
    [true, true, false],
  )
})
