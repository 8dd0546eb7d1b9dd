// The files of other tools are made with the `openssl` command.
import { execFileSync } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { readCredentials } from '../../../src/tls/certificates.ts'
import { verifyCertificate } from '../../../src/tls/generate-certificates.ts'
import type { CertificateWithKey } from '../../../src/tls/generate-certificates.ts'
import { trialHandshake } from '../../../src/tls/trial-handshake.ts'
import { authority, certificate, dayMs, days } from '../../support/tls/test-certificates.ts'

const files = { certificate: 'own.pem', key: 'own.key', authorities: 'ca.pem' }

/** Without a CA bundle, the files are those of the HTTP port. */
function read(own: CertificateWithKey, ca: string | null, member = 'n1') {
  const texts = { ...own, authorities: ca }
  return ca === null
    ? readCredentials({ ...files, authorities: null }, texts, null)
    : readCredentials(files, texts, member)
}

/** Why the files do not work, or else the number of days for which they do. */
function verdict(...args: Parameters<typeof read>): Promise<string | number> {
  return read(...args).then(
    ({ rejection, expiresAt }) => rejection?.message ?? Math.round((expiresAt - Date.now()) / dayMs),
    (error: Error) => error.message,
  )
}

const directory = t.testdir()
const script = String.raw`
ca='basicConstraints=critical,CA:TRUE'
leaf='subjectAltName=DNS:n1'
for name in root other mid sibling n1; do openssl ecparam -name prime256v1 -genkey -out $name.key; done
request() { openssl req -new -key $1.key -subj /CN=$1; }
# OpenSSL 3.4 and later reject a negative number of days, and accept dates instead.
lifetime() {
  if (($1 < 0)) && openssl x509 -help 2>&1 | grep -q not_after
  then echo -not_before 20200101000000Z -not_after 20200102000000Z
  else echo -days $1; fi
}
# Arguments: file, subject, days, extensions, issuer.
root() { request $2 | openssl x509 -req -signkey $2.key $(lifetime $3) -extfile <(printf "$4") -out $1.pem; }
sign() { request $2 | openssl x509 -req -CA $5.pem -CAkey $5.key $(lifetime $3) -extfile <(printf "$4") -out $1.pem; }
root root root 3000 $ca
root other other 3000 $ca
root expired-root root -1 $ca
root no-intermediates root 3000 $ca,pathlen:0
root odd-key-id root 3000 "$ca\nsubjectKeyIdentifier=00112233445566778899"
root constrained root 3000 "$ca\nnameConstraints=critical,permitted;DNS:example.com"
root self-signed n1 365 $leaf
sign mid mid 200 $ca root
sign expired-mid mid -1 $ca root
sign sibling sibling 200 $ca root
sign expired-cross root -1 $ca other
sign n1 n1 365 $leaf root
sign n1-mid n1 365 $leaf mid
sign n1-sibling n1 365 $leaf sibling
sign only-cn n1 365 basicConstraints=CA:FALSE root
openssl x509 -in root.pem -addtrust serverAuth -addtrust clientAuth -out trusted.pem
openssl pkcs8 -topk8 -in n1.key -passout pass:x -out pkcs8-locked.key
openssl ec -in n1.key -aes128 -passout pass:x -out sec1-locked.key`
execFileSync('bash', ['-ec', script], { cwd: directory, stdio: 'pipe' })
const text = (name: string): string => readFileSync(join(directory, name), 'utf8')
const pem = (...names: string[]): string => names.map((name) => text(`${name}.pem`)).join('')
const n1 = (...chain: string[]): CertificateWithKey => ({ certificate: pem(...chain), key: text('n1.key') })

t.test('files as people and other tools assemble them work, until the end of their best path', async (t) => {
  const combined = pem('n1') + text('n1.key')
  const spaced = (lines: string) => lines.replaceAll('\n', '\r\n\r\n')
  const cases: Record<string, [CertificateWithKey, string | null, number]> = {
    'no newline between two CAs': [n1('n1'), pem('other').trim() + pem('root'), 365],
    'no newline in the chain': [{ ...n1(), certificate: pem('n1-mid').trim() + pem('mid') }, pem('root'), 200],
    'files from Windows': [n1('n1'), `\uFEFF${pem('other')}\uFEFF${pem('root')}`.replaceAll('\n', '\r\n'), 365],
    'an empty line after each line': [
      { certificate: spaced(pem('n1')), key: spaced(text('n1.key')) },
      spaced(pem('root')),
      365,
    ],
    'certificate and key in one file': [{ certificate: combined, key: combined }, pem('root'), 365],
    'a chain in reverse order': [n1('root', 'mid', 'n1-mid'), pem('root'), 200],
    'the intermediate in the bundle': [n1('n1-mid'), pem('root', 'mid'), 200],
    'only the intermediate in the bundle': [n1('n1-mid', 'mid'), pem('mid'), 200],
    'a root with trust settings': [n1('n1'), pem('trusted'), 365],
    'a self-signed certificate as its own CA': [n1('self-signed'), pem('self-signed'), 365],
    'an expired root before its renewal': [n1('n1'), pem('expired-root', 'root'), 365],
    'an expired root after its renewal': [n1('n1'), pem('root', 'expired-root'), 365],
    'an expired cross-signature in the bundle': [n1('n1'), pem('expired-cross', 'root'), 365],
    'an expired cross-signature in the chain': [n1('n1-mid', 'mid', 'expired-cross'), pem('root'), 200],
    'HTTP: an expired cross-signature': [n1('n1-mid', 'mid', 'expired-cross'), null, 200],
    'HTTP: an expired copy of the root': [n1('n1', 'expired-root'), null, 365],
    'HTTP: no chain': [n1('n1-mid'), null, 365],
    'HTTP: self-signed': [n1('self-signed'), null, 365],
    'HTTP: for servers only': [await certificate(await authority(), ['a.example'], { uses: ['server'] }), null, 365],
  }
  for (const [what, [own, ca, daysLeft]] of Object.entries(cases)) t.equal(await verdict(own, ca), daysLeft, what)
})

t.test('files that peers or clients would reject are rejected, with the cause and the file at fault', async (t) => {
  const ours = await authority()
  const ca = ours.certificate
  const issue = (names: string[], other = {}) => certificate(ours, names, other)
  const good = await issue(['n1'])
  const cases: [CertificateWithKey, string | null, RegExp][] = [
    [{ ...good, key: ours.key }, ca, /^the key in own\.key does not belong to the certificate in own\.pem$/],
    [{ ...good, key: 'none' }, ca, /^there is no private key in own\.key: it must be complete PEM/],
    [
      { ...good, key: good.certificate.trim() + good.key },
      ca,
      /^there is no private key in own\.key: .* on lines of their own/,
    ],
    [{ ...good, key: text('pkcs8-locked.key') }, ca, /^the key in own\.key has a passphrase/],
    [{ ...good, key: text('sec1-locked.key') }, ca, /^the key in own\.key has a passphrase/],
    [{ ...good, certificate: good.key }, ca, /^there is no certificate in own\.pem$/],
    [good, 'none', /^there is no certificate in ca\.pem$/],
    [
      good,
      ca.replace(/\n[A-Za-z0-9+/]{9}/, '\nAAAAAAAAA'),
      /^there is a damaged, incomplete or indented certificate in ca\.pem$/,
    ],
    [good, ca + pem('root').slice(0, 200), /^there is a damaged, incomplete or indented certificate in ca\.pem$/],
    [good, ca + pem('root').slice(1), /^there is a damaged, incomplete or indented certificate in ca\.pem$/],
    [good, pem('root'), /^the certificate in own\.pem was not issued by a CA in ca\.pem: its chain needs "CN=test"/],
    [good, good.certificate, /was not issued by a CA in ca\.pem/],
    [n1('n1-mid'), pem('root'), /its chain needs "CN=mid"/],
    [n1('n1-mid', 'mid'), pem('no-intermediates'), /own\.pem is rejected by OpenSSL \(PATH_LENGTH_EXCEEDED\)/],
    [await issue(['n2', '127.0.0.1']), ca, /^own\.pem: the certificate does not name n1, but DNS:n2, IP Address:127/],
    [await issue(['*']), ca, /does not name n1/],
    [await issue(['N1']), ca, /names N1 instead of n1; member IDs are case-sensitive/],
    [n1('only-cn'), pem('root'), /needs the subject alternative name DNS:n1/],
    [await issue(['n1'], { uses: ['server'] }), ca, /for servers only.* lacks clientAuth/],
    [await issue(['n1'], { uses: ['client'] }), null, /not for servers.* lacks serverAuth/],
    [await issue(['n1'], days(-9, -1)), ca, /^the certificate in own\.pem expired at 20/],
    [await issue(['n1'], days(-9, -1)), null, /^the certificate in own\.pem expired at 20/],
    [await issue(['n1'], days(1, 9)), ca, /^the certificate in own\.pem is not valid before 20.*Z$/],
    [n1('n1'), pem('expired-root'), /^the CA certificate "CN=root" in ca\.pem expired at 20/],
    [n1('n1-mid', 'expired-mid'), null, /^the CA certificate "CN=mid" in own\.pem expired at 20/],
  ]
  for (const [own, authorities, message] of cases) t.match(String(await verdict(own, authorities)), message)
  t.match(await verdict(await issue(['*.locks.example']), ca, 'n1.locks.example'), /does not name n1\.locks\.example/)
})

t.test('trusting an intermediate CA trusts neither its root nor the other intermediates of that root', async (t) => {
  const { options } = await read(n1('n1-mid', 'mid', 'root'), pem('mid'))
  for (const { certificate: cert, key } of [n1('n1', 'root'), n1('n1-sibling', 'sibling', 'root')]) {
    t.match(await trialHandshake({ ...options, requestCert: true }, { ...options, cert, key }), { of: 'client' })
    t.match(await trialHandshake({ cert, key }, options), { of: 'server' })
  }
})

t.test('certificates are issued from the CAs of other tools, and checked by OpenSSL', async (t) => {
  const issueFrom = async (ca: string, key: string, member = 'n1'): Promise<string | undefined> => {
    const names = [member, '::ffff:10.0.0.1']
    const own = await certificate({ certificate: pem(ca), key: text(key) }, names, { members: [member] })
    await verifyCertificate(own, { files, authorities: pem(ca), member })
    return new X509Certificate(own.certificate).subjectAltName
  }
  t.equal(await issueFrom('odd-key-id', 'root.key'), 'DNS:n1, IP Address:0:0:0:0:0:FFFF:A00:1')
  t.match(await issueFrom('mid', 'mid.key', '10.0.0.1'), /^DNS:10\.0\.0\.1, IP Address:10\.0\.0\.1/)
  await t.rejects(issueFrom('constrained', 'root.key'), /rejected by OpenSSL/)
})
