// Tests certificate and key files in the forms that users bring.
import t from 'tap'
import type { Test } from 'tap'
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { join } from 'node:path'
import { Credentials, resolveCredentials } from '../../../../src/client/settings/credentials.ts'
import { authority } from '../../../support/tls/test-certificates.ts'

const { certificate, key } = await authority()
const keyDer = createPrivateKey(key).export({ type: 'pkcs8', format: 'der' })

type Content = string | Buffer

function load(t: Test, files: { readonly ca?: Content; readonly cert?: Content; readonly key?: Content }) {
  const directory = t.testdir({ ca: certificate, cert: certificate, key, ...files })
  const paths = {
    caFile: join(directory, 'ca'),
    clientCertFile: join(directory, 'cert'),
    clientKeyFile: join(directory, 'key'),
  }
  return new Credentials(resolveCredentials({ endpoints: ['https://a:1'], ...paths }, {})).tlsOptions()
}

t.test('PEM files with an empty line after each line are accepted', async (t) => {
  const { raw } = new X509Certificate(certificate)
  for (const lineEnd of ['\n\n', '\r\n\r\n']) {
    const spaced = (text: string): string => text.replaceAll('\n', lineEnd)
    const { ca, cert } = load(t, { ca: spaced(certificate), cert: spaced(certificate), key: spaced(key) })
    t.same([new X509Certificate(String(ca)).raw, new X509Certificate(String(cert)).raw], [raw, raw])
  }
})

t.test('a certificate that lacks a line is still rejected', async (t) => {
  const ca = certificate.split('\n').with(2, '').join('\n')
  t.throws(() => load(t, { ca }), { code: 'invalid_option', message: /unreadable certificate 1/ })
})

t.test('the error for a file in DER names the conversion', async (t) => {
  const { raw } = new X509Certificate(certificate)
  const message = /DER, not in PEM: .*`openssl x509 -inform der -in FILE -out FILE.pem`/
  t.throws(() => load(t, { ca: raw }), { code: 'invalid_option', message })
  t.throws(() => load(t, { cert: raw }), { code: 'invalid_option', message })
  t.throws(() => load(t, { key: keyDer }), { message: /^clientKeyFile: the file .*DER.*openssl pkey/ })
  t.throws(() => load(t, { ca: Buffer.from(certificate, 'utf16le') }), { message: /save it as UTF-8/ })
})
