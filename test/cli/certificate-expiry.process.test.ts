// Tests that `holdfast status` and `holdfast tls cert` warn of certificates that expire soon.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { createAuthority } from '../../src/tls/generate-certificates.ts'
import type { CertificateWithKey } from '../../src/tls/generate-certificates.ts'
import { environmentFor, holdfast } from '../support/processes/command-line.ts'
import { ProcessCluster, until } from '../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'
import { authority, certificate, days } from '../support/tls/test-certificates.ts'

const directory = temporaryDirectory(t)

function save(name: string, { certificate: pem, key }: CertificateWithKey): string {
  writeFileSync(join(directory, name), `${pem}\n${key}`, { mode: 0o600 })
  return join(directory, name)
}

function saveCa(name: string, { certificate: pem }: CertificateWithKey): string {
  writeFileSync(join(directory, name), pem)
  return join(directory, name)
}

t.test('`status` warns of a certificate, a trusted CA and a client certificate, and still succeeds', async (t) => {
  const ca = await createAuthority('short-lived', days(-1, 10))
  const served = save('http.pem', await certificate(ca, ['127.0.0.1'], days(-1, 5)))
  const cluster = await ProcessCluster.start(t, 1, { 'http-cert': served, 'http-key': served, 'http-tls': 'accept' })
  const endpoint = (await cluster.leader()).url.replace('http:', 'https:')
  const { code, out, err } = await holdfast(t, ['status'], {
    ...environmentFor(endpoint),
    HOLDFAST_CA_FILE: saveCa('short-lived.pem', ca),
    HOLDFAST_PRESENT_CLIENT_CERT: 'true',
    HOLDFAST_CLIENT_CERT_FILE: save('client.pem', await certificate(ca, ['client'], days(-1, 20))),
  })
  t.equal(code, 0)
  t.notMatch(out, /expire/)
  t.match(err.trim().split('\n'), [
    /n1: the certificate of the client port, or its CA, expires at 2.*Z\. Renew it$/,
    /https:.*: the CA certificate "short-lived" expires at/,
    /this client: the client certificate expires at/,
  ])
})

t.test('`status` warns of the expired peer certificate of a member that can no longer connect', async (t) => {
  const ca = await authority()
  const valid = save('peers.pem', await certificate(ca, ['n1', 'n2', 'n3'], days(-1, 22)))
  const tls = { 'peer-cert': valid, 'peer-key': valid, 'peer-ca': saveCa('peer-ca.pem', ca) }
  const cluster = await ProcessCluster.start(t, 3, tls)
  const variables = environmentFor(...cluster.nodes.map(({ url }) => url))
  const [, , last = assert.fail()] = cluster.nodes
  await last.kill()
  const expired = save('expired.pem', await certificate(ca, ['n3'], days(-2, -1)))
  last.start({ 'peer-cert': expired, 'peer-key': expired })
  const { out, err } = await until('the cluster has a leader, and n3 responds', async () => {
    const result = await holdfast(t, ['status', '--json'], variables)
    return result.code === 0 && result.out.includes('"self":"n3"') && result
  })
  t.same(Object.keys(JSON.parse(out)), ['leader', 'nodes', 'pauses'])
  t.match(err.match(/n\d.*expire.*/g), [/^n3: the certificate of the peer port, or its CA, expired at/])
})

t.test('`tls cert` warns if its CA expires first', async (t) => {
  const ca = await createAuthority('test', days(-1, 30))
  writeFileSync(join(directory, 'ca.key'), ca.key)
  saveCa('ca.pem', ca)
  const issue = (count: number) => holdfast(t, ['tls', 'cert', 'n1', '--dir', directory, '--days', String(count)], {})
  t.match(await issue(365), { code: 0, err: /the CA expires on \d{4}-\d\d-\d\d, and the certificate then stops/ })
  t.match(await issue(29), { code: 0, err: /^$/ })
})
