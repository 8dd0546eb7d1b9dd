import { X509Certificate } from 'node:crypto'
import { writeFileSync, rmSync } from 'node:fs'
import t from 'tap'
import {
  authority,
  certificate,
  dayMs,
  days,
  openCredentials,
  writeCredentials,
} from '../../support/tls/test-certificates.ts'
import type { Report } from '../../support/tls/test-certificates.ts'

t.test('a new certificate is used once its key file matches, and the old one until then', async (t) => {
  t.testdir()
  const ours = await authority()
  const first = await certificate(ours, ['n1'])
  const second = await certificate(ours, ['n1'])
  const files = writeCredentials(t, 'n1', first, ours.certificate)
  const reports: Report[] = []
  const kept = await openCredentials(files, 'n1', { reports })
  const used: unknown[] = []
  kept.subscribe(({ options }) => used.push(options.cert))
  await kept.reload()
  t.same([used, reports], [[first.certificate], []], 'nothing has changed')

  writeFileSync(files.certificate, second.certificate)
  for (const _ of [1, 2, 3]) await kept.reload()
  t.match(reports, [{ level: 'warn', message: /old certificate stays in use: the key in .* does not belong/ }])
  t.equal(reports.length, 1, 'it is said once')
  rmSync(files.key)
  await kept.reload()
  t.match(reports[1], { level: 'warn', message: /n1\.key cannot be read \(ENOENT\)/ })
  t.same(used, [first.certificate])

  writeFileSync(files.key, second.key)
  await kept.reload()
  t.same(used, [first.certificate, second.certificate])
  t.match(reports[2], { level: 'info', message: /new certificate .* is in use; it expires at 20/ })
})

t.test('a certificate that is not valid yet is used as soon as it becomes valid', async (t) => {
  t.testdir()
  const ours = await authority()
  const files = writeCredentials(t, 'n1', await certificate(ours, ['n1']), ours.certificate)
  const kept = await openCredentials(files, 'n1')
  writeCredentials(t, 'n1', await certificate(ours, ['n1'], days(1, 300)), ours.certificate)
  await kept.reload()
  t.match(kept.source.error, /n1\.pem is not valid before 20/)
  // OpenSSL reads the system clock, so this takes real time.
  const next = await certificate(ours, ['n1'], { from: new Date(Date.now() + 1500) })
  writeCredentials(t, 'n1', next, ours.certificate)
  const used = new Promise((resolve) =>
    kept.subscribe(({ options }) => options.cert === next.certificate && resolve(null)),
  )
  const polling = setInterval(() => void kept.reload(), 200)
  await used
  clearInterval(polling)
  t.equal(kept.source.error, null)
})

t.test(
  'files that fail the trial handshake stop the start, unless TLS is optional, and are never reloaded',
  async (t) => {
    t.testdir()
    const ours = await authority()
    const other = await authority('other')
    const own = await certificate(ours, ['n1'])
    const kept = await openCredentials(writeCredentials(t, 'n1', own, ours.certificate), 'n1')
    const before = kept.current
    const files = writeCredentials(t, 'n1', own, other.certificate)
    const message = /n1\.pem was not issued by a CA in .*n1\.ca/
    await kept.reload()
    t.equal(kept.current, before)
    t.match(kept.source, { name: 'peer_tls', error: message })
    await t.rejects(openCredentials(files, 'n1'), { name: 'CredentialsError', message })
    const reports: Report[] = []
    await openCredentials(files, 'n1', { reports, isRequired: false })
    t.match(reports, [{ level: 'error', message }])
  },
)

t.test('a warning is logged if the certificate does not name the host that the node advertises', async (t) => {
  t.testdir()
  const files = writeCredentials(t, 'web', await certificate(await authority(), ['*.locks.example', '10.0.0.1']))
  const reports: Report[] = []
  for (const url of ['https://a.locks.example', 'https://10.0.0.1:7100', 'http://other:7100', 'https://10.0.0.2:7100'])
    t.equal((await openCredentials(files, null, { reports, url })).source.obstacle(), null)
  t.match(reports, [{ level: 'warn', message: /does not name 10\.0\.0\.2.*--http-url .*DNS:\*\.locks\.example/ }])
  t.equal(reports.length, 1)
})

t.test(
  'a certificate that loses the advertised host is not reloaded, and makes a restarted node unready',
  async (t) => {
    t.testdir()
    const ours = await authority()
    const install = async (host: string) => writeCredentials(t, 'web', await certificate(ours, [host]))
    const url = 'https://a.example:7100'
    const message = /does not name a\.example/
    const running = await openCredentials(await install('a.example'), null, { url })
    const { current, certifiedHost } = running

    const files = await install('b.example')
    await running.reload()
    t.equal(running.current, current)
    t.match(running.source.error, message)
    t.equal(running.source.obstacle(), null, 'the running node stays ready')

    const restarted = await openCredentials(files, null, { url, certifiedHost })
    await restarted.reload()
    t.match([restarted.source.obstacle(), restarted.source.error], [message, message])
    const behindProxy = await openCredentials(files, null, { url: 'https://proxy.example', certifiedHost })
    t.equal(behindProxy.source.obstacle(), null, 'a new URL need not be named')

    await install('a.example')
    for (const credentials of [restarted, behindProxy]) {
      await credentials.reload()
      t.ok(credentials.current.certificate.checkHost('a.example'))
      t.same([credentials.source.obstacle(), credentials.source.error], [null, null])
    }
  },
)

t.test('a warning is logged daily from a month before a certificate expires', async (t) => {
  t.testdir()
  const ours = await authority()
  const files = writeCredentials(t, 'web', await certificate(ours, ['a.example'], days(-1, 40)))
  const reports: Report[] = []
  const begin = Date.now()
  let day = 0
  const kept = await openCredentials(files, null, { reports, now: () => begin + day * dayMs })
  for (; day < 11.9; day += 0.25) await kept.reload()
  t.match(reports, [
    { level: 'warn', message: /web\.pem expires in 29 days: replace the file/ },
    { level: 'warn', message: /expires in 28 days/ },
  ])
  day = 41
  await kept.reload()
  t.match(reports[2], { level: 'error', message: /web\.pem has expired/ })
})

t.test('a file can start with a byte order mark, and is rejected by its name unless it is UTF-8', async (t) => {
  t.testdir()
  const ours = await authority()
  const own = await certificate(ours, ['n1'])
  const marked = { certificate: `\ufeff${own.certificate}`, key: `\ufeff${own.key}` }
  const files = writeCredentials(t, 'n1', marked, `\ufeff${ours.certificate}`)
  await t.resolves(openCredentials(files, 'n1'))
  writeFileSync(files.certificate, Buffer.from(marked.certificate, 'utf16le'))
  await t.rejects(openCredentials(files, 'n1'), { message: `${files.certificate} is not valid UTF-8` })
  writeFileSync(files.certificate, new X509Certificate(own.certificate).raw)
  await t.rejects(openCredentials(files, 'n1'), {
    message: /n1\S* is in a binary format such as DER.*openssl x509 -inform der/,
  })
})
