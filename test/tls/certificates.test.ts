import t from 'tap'
import { readCredentials } from '../../src/tls/certificates.ts'
import type { Credentials } from '../../src/tls/certificates.ts'
import type { CertificateWithKey } from '../../src/tls/generate-certificates.ts'
import { authority, certificate, days } from '../support/tls/test-certificates.ts'

const files = { certificate: 'own.pem', key: 'own.key', authorities: 'ca.pem' }

function read({ certificate, key }: CertificateWithKey, ca: string | null, member: string | null = 'n1'): Credentials {
  const texts = { certificate, key, authorities: ca }
  return readCredentials({ ...files, authorities: ca === null ? null : 'ca.pem' }, texts, { member, nowMs: Date.now() })
}

t.test('a certificate that peers or clients would reject is rejected at startup, with the reason', async (t) => {
  const [ours, other] = [await authority(), await authority('other')]
  const good = await certificate(ours, ['n1', '127.0.0.1'])
  const ca = ours.certificate
  t.equal(read(good, ca).validityError, null)
  const cases: [CertificateWithKey, string, string | null, RegExp][] = [
    [{ ...good, key: other.key }, ca, 'n1', /^the key in own\.key does not belong to the certificate in own\.pem$/],
    [{ ...good, key: 'none' }, ca, 'n1', /^there is no private key in own\.key$/],
    [{ ...good, certificate: good.key }, ca, 'n1', /^there is no certificate in own\.pem$/],
    [good, 'none', 'n1', /^there is no certificate in ca\.pem$/],
    [good, ca.replace(/\n[A-Za-z0-9+/]{9}/, '\nAAAAAAAAA'), 'n1', /^there is a damaged certificate in ca\.pem$/],
    [good, other.certificate, 'n1', /^the certificate in own\.pem was not issued by a CA in ca\.pem$/],
    [good, ca, 'n2', /^own\.pem: the certificate does not name n2, but DNS:n1, IP Address:127\.0\.0\.1$/],
    [await certificate(ours, ['*']), ca, 'n1', /does not name n1/],
    [await certificate(ours, ['n1'], { uses: ['server'] }), ca, 'n1', /for servers only.* lacks clientAuth/],
    [await certificate(ours, ['n1'], { uses: ['client'] }), ca, null, /not for servers .*lacks serverAuth/],
  ]
  for (const [own, authorities, member, message] of cases) t.throws(() => read(own, authorities, member), { message })
  t.doesNotThrow(() => read(good, `${other.certificate}${ca}`), 'the file may hold two authorities')
})

t.test('a server-only certificate is sufficient for the HTTP port', async (t) => {
  const own = await certificate(await authority(), ['locks.example'], { uses: ['server'] })
  t.equal(read(own, null, null).validityError, null)
})

t.test('a certificate expires no later than its CA', async (t) => {
  const ours = await authority()
  const late = await certificate(ours, ['n1'], days(-1, 2000))
  const { expiresAt } = read(late, ours.certificate)
  t.ok(Math.abs(expiresAt - days(0, 1000).until.getTime()) < 60_000)
  t.match(
    read(await certificate(ours, ['n1'], days(-9, -1)), ours.certificate).validityError,
    /^the certificate in own\.pem expired at 20/,
  )
  t.match(
    read(await certificate(ours, ['n1'], days(1, 9)), ours.certificate).validityError,
    /is not valid before 20.*Z$/,
  )
})
