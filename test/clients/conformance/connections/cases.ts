// The table of connection cases, which every client must pass. docs/reference/client-protocol.md states their rules.
import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { burstCases } from './burst-cases.ts'
import type { Certificates } from './certificates.ts'
import { nameCases } from './name-cases.ts'
import { reconnectionCases } from './reconnection-cases.ts'
import { secret } from './scene.ts'
import type { FileName, Scene } from './scene.ts'

export type Case = (scene: Scene, certificates: Certificates) => Promise<void>
type Cases = Readonly<Record<string, Case>>

/** Returns the variables that make a runtime trust the CAs in this file by default. */
export type TrustStore = (caFile: string) => Readonly<Record<string, string>>

const fileNames: readonly FileName[] = ['KEY', 'CA', 'HEADERS', 'CLIENT_CERT', 'CLIENT_KEY']
const variableOf = (name: FileName): RegExp => new RegExp(`HOLDFAST_${name}_FILE`)
const byVariable = Object.fromEntries(fileNames.map((name) => [variableOf(name).source, name]))
const firstHalf = (text: string): string => text.slice(0, text.length / 2)
const withoutOneLine = (pem: string): string => pem.split('\n').toSpliced(2, 1).join('\n')
const byName = (names: readonly string[]): Record<string, string> =>
  Object.fromEntries(names.map((name) => [name, name]))

/** Makes a case for each entry. */
function each<Value>(title: string, values: Readonly<Record<string, Value>>, caseOf: (value: Value) => Case): Cases {
  return Object.fromEntries(Object.entries(values).map(([name, value]) => [`${title} ${name}`, caseOf(value)]))
}

/** Writes one version of all five files, makes the gateway accept no other, and returns their contents. */
function useAllFiles(scene: Scene, certificates: Certificates, version: 1 | 2): Record<FileName, string> {
  const { ca, otherCa, plainCa, servers, clients } = certificates
  const key = `hf_${String(version).repeat(12)}_${secret.repeat(4)}`
  const client = version === 1 ? clients.first : clients.second
  const files = {
    KEY: `${key}\n`,
    CA: plainCa + (version === 1 ? ca : otherCa),
    HEADERS: `X-Tenant: a\nX-Token: ${secret}-${version}\n`,
    CLIENT_CERT: client.certificate,
    CLIENT_KEY: client.key,
  }
  for (const name of fileNames) scene.write(name, files[name])
  scene.gateway.present(version === 1 ? servers.valid : servers.ofOtherCa)
  scene.gateway.clientCertificate = client.certificate
  scene.gateway.requiredHeaders['authorization'] = `Bearer ${key}`
  scene.gateway.requiredHeaders['x-token'] = `${secret}-${version}`
  return files
}

function usePrefix(scene: Scene, prefix: string): void {
  scene.gateway.prefix = prefix
  scene.variables['HOLDFAST_ENDPOINTS'] = scene.gateway.origin + prefix
}

async function rejectsGateway(scene: Scene, cause: RegExp): Promise<void> {
  await scene.fails(cause)
  assert.equal(scene.gateway.requests, 0, 'a request was sent')
}

function defaultTrust(stores: Readonly<Record<string, TrustStore>>): Cases {
  const useStore = (scene: Scene, store: TrustStore): void =>
    void Object.assign(scene.variables, { HOLDFAST_CA_FILE: '' }, store(scene.pathOf('CA')))
  return {
    ...each('trusts a CA in', stores, (store) => async (scene) => {
      useStore(scene, store)
      await scene.keepsLock()
    }),
    ...each('rejects a CA that is not in', stores, (store) => async (scene, { servers }) => {
      useStore(scene, store)
      scene.gateway.present(servers.ofOtherCa)
      await rejectsGateway(scene, /HOLDFAST_CA_FILE/)
    }),
    ...each('lets the CA file replace', stores, (store) => async (scene, { ca, otherCa }) => {
      Object.assign(scene.variables, store(scene.save(ca)))
      scene.write('CA', otherCa)
      await rejectsGateway(scene, /HOLDFAST_CA_FILE/)
    }),
  }
}

const trust: Cases = {
  async 'trusts a CA without a key usage'(scene, { plainCa, servers }) {
    scene.write('CA', plainCa)
    scene.gateway.present(servers.ofPlainCa)
    await scene.keepsLock()
  },
  async 'trusts an intermediate CA without its root'(scene, { intermediate, servers }) {
    scene.write('CA', intermediate)
    scene.gateway.present(servers.ofIntermediate)
    await scene.keepsLock()
  },
  async 'trusts a self-signed certificate in the CA file'(scene, { servers }) {
    scene.write('CA', servers.selfSigned.certificate)
    scene.gateway.present(servers.selfSigned)
    await scene.keepsLock()
  },
  async 'rejects an untrusted certificate'(scene, { servers }) {
    scene.gateway.present(servers.ofOtherCa)
    await rejectsGateway(scene, /HOLDFAST_CA_FILE/)
  },
  async 'rejects an expired certificate'(scene, { servers }) {
    scene.gateway.present(servers.expired)
    await rejectsGateway(scene, /expired/)
  },
  async 'rejects the certificate of another host'(scene, { servers }) {
    scene.gateway.present(servers.misnamed)
    await rejectsGateway(scene, /does not match/)
  },
}

const withMark = (text: string): string => `\ufeff${text}`

/** Each function appends a certificate to a well-formed one, in a way that some TLS libraries skip silently. */
const flaws: Readonly<Record<string, (first: string, second: string, certificates: Certificates) => string>> = {
  'is on the last line of the first': (first, second) => first.trim() + second,
  'has its own byte order mark': (first, second) => first + withMark(second),
  'is indented': (first, second) => first + second.replaceAll(/^/gm, '  '),
  'is on one line': (first, second) => first + second.replaceAll('\n', ' '),
  'lacks a line': (first, second) => first + withoutOneLine(second),
  'lacks its beginning': (first, second) => first + second.slice(100),
  'is cut off': (first, second) => first + firstHalf(second),
  "has OpenSSL's trust settings": (first, second, { openssl }) => first + openssl('x509 -addreject serverAuth', second),
}

const files: Cases = {
  async 'reads all files with a byte order mark and CRLF'(scene, certificates) {
    const contents = useAllFiles(scene, certificates, 1)
    for (const name of fileNames) scene.write(name, withMark(contents[name].replaceAll('\n', '\r\n')))
    await scene.keepsLock()
    assert.doesNotMatch(scene.log, /HOLDFAST_\w+_FILE/)
  },
  async 'reads PEM files with comments and other blocks'(scene, { ca, otherCa, intermediate, clients }) {
    const { certificate, key } = clients.ofIntermediate
    const join = (...blocks: string[]): string =>
      blocks
        .map((block) => `\n# Société\n${block}`)
        .join('')
        .trim()
    scene.write('CA', join(otherCa, key, ca))
    scene.write('CLIENT_CERT', join(key, certificate, intermediate))
    scene.gateway.clientCertificate = certificate
    await scene.keepsLock()
  },
  ...each('rejects UTF-16 in', byVariable, (name) => async (scene, certificates) => {
    const contents = useAllFiles(scene, certificates, 1)
    scene.write(name, Buffer.from(withMark(contents[name]), 'utf16le'))
    await scene.fails(variableOf(name), /not valid UTF-8/)
  }),
  ...each('rejects a CA file whose second certificate', flaws, (append) => async (scene, certificates) => {
    scene.write('CA', append(certificates.ca, certificates.otherCa, certificates))
    await scene.fails(variableOf('CA'), /\/ca\b/, /certificate 2/)
    assert.equal(scene.gateway.connections, 0, 'the client started')
  }),
  async 'rejects a CA file to which PowerShell has appended UTF-16'(scene, { ca, otherCa }) {
    scene.write('CA', Buffer.concat([Buffer.from(ca), Buffer.from(otherCa, 'utf16le')]))
    await scene.fails(variableOf('CA'), /UTF-16/)
  },
  async 'rejects a CA file in DER'(scene, { ca }) {
    scene.write('CA', new X509Certificate(ca).raw)
    await scene.fails(variableOf('CA'), /binary format/)
  },
  async 'does not send a header that is commented out'(scene) {
    scene.write('HEADERS', `# The gateway\n#X-Token: ${secret}\n  # X-Old: ${secret}\nX-Token: ${secret} #2\n`)
    Object.assign(scene.gateway.requiredHeaders, { 'x-token': `${secret} #2`, '#x-token': undefined })
    await scene.keepsLock()
  },
  async 'ends a comment in the headers file at a carriage return'(scene) {
    scene.write('HEADERS', `X-Tenant: a\n# The gateway\rX-Token: ${secret}\r`)
    scene.gateway.requiredHeaders['x-token'] = secret
    await scene.keepsLock()
  },
  async 'rejects a headers file whose only header is commented out'(scene) {
    scene.write('HEADERS', `#X-Token: ${secret}\n`)
    await scene.fails(variableOf('HEADERS'), /no header/)
  },
  async 'rejects a key file that is cut off'(scene) {
    scene.write('KEY', `hf_${'1'.repeat(12)}_${secret}`)
    await scene.fails(variableOf('KEY'), /middle of a key/)
  },
  async 'rejects an empty headers file'(scene) {
    scene.write('HEADERS', '\n')
    await scene.fails(variableOf('HEADERS'), /no header/)
  },
  async 'reads a headers file whose name resembles a key'(scene) {
    const name = 'hf_headers_for_the_gateway_of_the_production_cluster'
    scene.variables['HOLDFAST_HEADERS_FILE'] = scene.save(`X-Token: ${secret}\n`, name)
    scene.gateway.requiredHeaders['x-token'] = secret
    await scene.keepsLock()
  },
  ...each('does not start without the file in', byVariable, (name) => async (scene, certificates) => {
    useAllFiles(scene, certificates, 1)
    scene.remove(name)
    await scene.fails(variableOf(name))
  }),
}

type Damage = (scene: Scene, name: FileName, content: string) => void

const damages: Readonly<Record<string, Damage>> = {
  missing: (scene, name) => scene.remove(name),
  empty: (scene, name) => scene.write(name, ''),
  // The CA file and the headers file keep a complete first entry, which alone does not work.
  'half-written': (scene, name, content) => scene.write(name, content.slice(0, name === 'CA' ? -200 : -25)),
}

const rotation: Cases = {
  async 'follows a rotation of all files behind a path prefix'(scene, certificates) {
    usePrefix(scene, '/locks')
    useAllFiles(scene, certificates, 1)
    await scene.acquire()
    useAllFiles(scene, certificates, 2)
    await scene.renew()
    await scene.release()
  },
  ...each('keeps the last good values while its files are', damages, (damage) => async (scene, certificates) => {
    useAllFiles(scene, certificates, 1)
    await scene.acquire()
    const contents = useAllFiles(scene, certificates, 2)
    await scene.renew()
    const names = fileNames.filter((name) => name !== 'CLIENT_KEY')
    for (const name of names) damage(scene, name, contents[name])
    await scene.renew()
    await scene.renew()
    for (const name of names) await scene.warnsOnce(variableOf(name), /stays in use/)
    useAllFiles(scene, certificates, 1)
    await scene.renew()
    await scene.release()
  }),
  async 'keeps the last good values while its files have only an unreadable CA and comments'(scene, certificates) {
    useAllFiles(scene, certificates, 1)
    await scene.acquire()
    await scene.renew()
    scene.write('CA', withoutOneLine(certificates.ca))
    scene.write('HEADERS', '# The gateway\n')
    await scene.renew()
    for (const name of ['CA', 'HEADERS'] as const) await scene.warnsOnce(variableOf(name), /stays in use/)
    await scene.release()
  },
  async 'keeps its certificate until the new one has its key'(scene, { clients }) {
    scene.useClientCertificate(clients.first)
    await scene.acquire()
    scene.write('CLIENT_CERT', clients.second.certificate)
    await scene.renew()
    await scene.warnsOnce(/does not match/, /stays in use/)
    scene.write('CLIENT_KEY', firstHalf(clients.second.key))
    await scene.renew()
    // The gateway would still resume a TLS session of the first certificate.
    scene.useClientCertificate(clients.second)
    await scene.renew()
    await scene.release()
  },
  async 'stops trusting a CA that has left the file'(scene, { otherCa }) {
    await scene.acquire()
    await scene.renew()
    scene.write('CA', otherCa)
    await scene.losesLock()
  },
}

const clientCertificates: Cases = {
  async 'presents a certificate with an RSA key in PKCS #1'(scene, { clients, openssl }) {
    scene.useClientCertificate({ ...clients.rsa, key: openssl('pkey -traditional', clients.rsa.key) })
    await scene.keepsLock()
  },
  async 'presents a certificate with a key from openssl ecparam'(scene, { clients, openssl }) {
    const key = openssl('ecparam -name prime256v1') + openssl('pkey -traditional', clients.first.key)
    scene.useClientCertificate({ ...clients.first, key })
    await scene.keepsLock()
  },
  ...each(
    'rejects an encrypted key in',
    { 'PKCS #8': 'pkey', 'the traditional format': 'pkey -traditional' },
    (command) =>
      async (scene, { clients, openssl }) => {
        const key = openssl(`${command} -aes256 -passout pass:${secret}`, clients.first.key)
        scene.useClientCertificate({ ...clients.first, key })
        await scene.fails(variableOf('CLIENT_KEY'), /encrypted/)
      },
  ),
  async 'rejects the key of another certificate'(scene, { clients }) {
    scene.useClientCertificate({ ...clients.first, key: clients.rsa.key })
    await scene.fails(/does not match/)
  },
  async 'rejects a chain with a certificate that it cannot read'(scene, { clients, intermediate }) {
    scene.useClientCertificate(clients.ofIntermediate)
    scene.write('CLIENT_CERT', clients.ofIntermediate.certificate + withoutOneLine(intermediate))
    await scene.fails(variableOf('CLIENT_CERT'), /certificate 2/)
  },
  async 'rejects an indented key'(scene, { clients }) {
    scene.useClientCertificate({ ...clients.first, key: clients.first.key.replaceAll(/^/gm, '  ') })
    await scene.fails(variableOf('CLIENT_KEY'), /indentation/)
  },
  async 'rejects a certificate without a key'(scene, { clients }) {
    scene.write('CLIENT_CERT', clients.first.certificate)
    await scene.fails(/private key/)
  },
  async 'rejects a certificate file without a certificate'(scene, { clients }) {
    scene.useClientCertificate({ ...clients.first, certificate: '' })
    await scene.fails(variableOf('CLIENT_CERT'), /PEM/)
  },
  // An application for 0.8.0 or earlier may have variables of these names, for example for a TLS proxy beside it.
  async 'presents no certificate without the opt-in, and warns'(scene, { clients }) {
    scene.variables['HOLDFAST_CLIENT_CERT_FILE'] = scene.save(clients.first.certificate + clients.first.key)
    await scene.keepsLock()
    await scene.warnsOnce(variableOf('CLIENT_CERT'), /HOLDFAST_PRESENT_CLIENT_CERT/)
  },
  async 'reads no file if the opt-in is misspelled, and warns'(scene) {
    scene.variables['HOLDFAST_PRESENT_CLIENT_CERT'] = 'ture'
    scene.variables['HOLDFAST_CLIENT_CERT_FILE'] = scene.pathOf('CLIENT_CERT')
    await scene.keepsLock()
    await scene.warnsOnce(variableOf('CLIENT_CERT'), /HOLDFAST_PRESENT_CLIENT_CERT/)
  },
  ...each(
    'presents its certificate if the opt-in is',
    byName(['True', 'yes', '1']),
    (optIn) =>
      async (scene, { clients }) => {
        scene.variables['HOLDFAST_PRESENT_CLIENT_CERT'] = optIn
        scene.useClientCertificate(clients.first)
        await scene.keepsLock()
      },
  ),
  ...each('does not warn if the opt-in is', byName(['false', 'NO', '0']), (optIn) => async (scene) => {
    scene.variables['HOLDFAST_PRESENT_CLIENT_CERT'] = optIn
    scene.write('CLIENT_CERT', 'not PEM')
    await scene.keepsLock()
    assert.doesNotMatch(scene.log, /CLIENT_CERT/)
  }),
  ...each(
    'names the missing opt-in after',
    { 'a response': false, 'a TLS alert': true },
    (sendsAlert) =>
      async (scene, { clients }) => {
        const gateway = await scene.addGateway({ sendsAlert })
        gateway.clientCertificate = clients.first.certificate
        scene.variables['HOLDFAST_ENDPOINTS'] = gateway.origin
        scene.variables['HOLDFAST_CLIENT_CERT_FILE'] = scene.save(clients.first.certificate + clients.first.key)
        // The CLI's message starts with its warning, which names the variable too.
        await scene.fails(/client certificate[^]*HOLDFAST_PRESENT_CLIENT_CERT/)
      },
  ),
  async 'starts with only a key and no certificate, and warns'(scene, { clients }) {
    scene.write('CLIENT_KEY', clients.first.key)
    await scene.keepsLock()
    await scene.warnsOnce(variableOf('CLIENT_KEY'), variableOf('CLIENT_CERT'))
  },
  async 'starts with only http endpoints for its certificate, and warns'(scene, { clients }) {
    scene.useClientCertificate(clients.first)
    scene.remove('CLIENT_KEY')
    await scene.locksWithoutTls()
    await scene.warnsOnce(variableOf('CLIENT_CERT'), /https/)
  },
  async 'rejects a key in place of its file name'(scene, { clients }) {
    scene.useClientCertificate(clients.first)
    scene.variables['HOLDFAST_CLIENT_KEY_FILE'] = clients.first.key
    await scene.fails(variableOf('CLIENT_KEY'), /not its content/)
  },
  async 'rejects a certificate and its key in base64 in place of their file name'(scene, { clients }) {
    const content = clients.first.certificate + clients.first.key
    scene.write('CLIENT_CERT', content)
    scene.variables['HOLDFAST_CLIENT_CERT_FILE'] = btoa(content)
    await scene.fails(variableOf('CLIENT_CERT'), /not its content/)
  },
  async 'explains a response that rejects its certificate'(scene, { clients }) {
    scene.useClientCertificate(clients.first)
    scene.gateway.clientCertificate = clients.second.certificate
    await scene.fails(/client certificate/, variableOf('CLIENT_CERT'))
  },
  async 'explains a TLS alert that asks for a certificate'(scene) {
    const { origin } = await scene.addGateway({ sendsAlert: true })
    scene.variables['HOLDFAST_ENDPOINTS'] = origin
    await scene.fails(/client certificate/, variableOf('CLIENT_CERT'))
  },
}

const keyMaterials: Readonly<Record<string, (scene: Scene, certificates: Certificates) => string>> = {
  'an access key': () => `hf_${'1'.repeat(12)}_${secret.repeat(4)}`,
  PEM: (_scene, { clients }) => clients.first.key,
  'PEM in base64': (_scene, { clients }) => btoa(clients.first.key),
  'DER in base64': (_scene, { clients }) => clients.first.key.replaceAll(/-----.*-----|\s/g, ''),
  'PKCS #12 in base64': (scene, { clients, openssl }) => {
    const file = scene.save('')
    openssl(`pkcs12 -export -nocerts -passout pass: -out ${file}`, clients.first.key)
    return readFileSync(file, 'base64')
  },
}

function misplacedKeyIn(name: FileName): Cases {
  return each(
    `does not quote a ${variableOf(name).source} that is`,
    keyMaterials,
    (create) => async (scene, certificates) => {
      const material = create(scene, certificates)
      useAllFiles(scene, certificates, 1)
      scene.variables[`HOLDFAST_${name}_FILE`] = material
      await scene.fails(variableOf(name))
      scene.assertNoSecretLeaked(...(material.match(/\S{24}/g) ?? []))
    },
  )
}

const misplacedKeys: Cases = Object.fromEntries(fileNames.flatMap((name) => Object.entries(misplacedKeyIn(name))))

const gateways: Cases = {
  async 'sends every request under a prefix with several segments and a final slash'(scene) {
    usePrefix(scene, '/Team-1/v1/lock%20store')
    scene.variables['HOLDFAST_ENDPOINTS'] += '/'
    await scene.keepsLock()
    assert.deepEqual(scene.gateway.rejections, [])
  },
  async 'does not leave a prefix for an advertised address'(scene) {
    const leader = await scene.addGateway()
    usePrefix(scene, '/locks')
    scene.gateway.forwardsUpgrades = false
    scene.gateway.advertised = leader.origin
    await scene.acquire()
    await scene.renew()
    await scene.renew()
    await scene.release()
    assert.equal(leader.connections, 0)
    assert.deepEqual(scene.gateway.rejections, [])
  },
  ...each('rejects an endpoint that ends in', { '/v1': '/v1', '/locks/v1/': '/locks/v1/' }, (path) => async (scene) => {
    usePrefix(scene, path)
    await rejectsGateway(scene, /remove \/v1/)
  }),
  ...each('rejects an endpoint with', { 'a query': '/locks?a=1', 'two dots': '/a/../b' }, (path) => async (scene) => {
    usePrefix(scene, path)
    await rejectsGateway(scene, /endpoint/)
  }),
  async 'explains a wrong prefix'(scene) {
    usePrefix(scene, '/lock')
    scene.gateway.prefix = '/locks'
    await scene.fails(/path prefix/)
  },
  async 'explains a gateway that does not strip the prefix'(scene) {
    usePrefix(scene, '/locks')
    scene.gateway.rewrite = (path) => `/locks${path}`
    await scene.fails(/path prefix/)
  },
  async 'explains a gateway that decodes slashes'(scene) {
    usePrefix(scene, '/locks')
    scene.gateway.forwardsUpgrades = false
    scene.gateway.rewrite = (path) => path.replaceAll('%2F', '/')
    await scene.fails(/%2F/, /proxy|gateway/)
  },
  async 'does not quote a rejection that repeats a header'(scene) {
    scene.write('HEADERS', `X-Token: ${secret}`)
    scene.gateway.requiredHeaders['x-token'] = 'another'
    await scene.fails(/403/)
  },
  async 'ignores HTTPS_PROXY'(scene) {
    const proxy = await scene.addGateway()
    for (const name of ['HTTPS_PROXY', 'https_proxy', 'ALL_PROXY']) scene.variables[name] = proxy.origin
    Object.assign(scene.variables, { NO_PROXY: '', no_proxy: '', NODE_USE_ENV_PROXY: '1' })
    await scene.keepsLock()
    assert.equal(proxy.connections, 0)
  },
}

/** The longest cases come first. */
export function connectionCases(stores: Readonly<Record<string, TrustStore>>, { sharesClient = true } = {}): Cases {
  return {
    ...reconnectionCases,
    ...rotation,
    ...defaultTrust(stores),
    ...trust,
    ...files,
    ...clientCertificates,
    ...nameCases,
    ...misplacedKeys,
    ...gateways,
    ...(sharesClient && burstCases),
  }
}
