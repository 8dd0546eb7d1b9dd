// Tests that `holdfast status` and `holdfast tls cert` warn of certificates that expire soon.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { createAuthority } from '../../../src/tls/generate-certificates.ts'
import type { CertificateWithKey, Validity } from '../../../src/tls/generate-certificates.ts'
import { environmentFor, holdfast } from '../../support/processes/command-line.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { authority, certificate, days } from '../../support/tls/test-certificates.ts'

const directory = temporaryDirectory(t)

function save(name: string, { certificate: pem, key }: CertificateWithKey): string {
  writeFileSync(join(directory, name), `${pem}\n${key}`, { mode: 0o600 })
  return join(directory, name)
}

function saveCa(name: string, { certificate: pem }: CertificateWithKey): string {
  writeFileSync(join(directory, name), pem)
  return join(directory, name)
}

/** Runs `status` with a client certificate, against a node that uses one certificate on both of its ports. */
async function statusWith(t: Test, validity: Readonly<Record<'ca' | 'node' | 'client', Validity>>) {
  const ca = await createAuthority('short-lived', validity.ca)
  const caFile = saveCa('short-lived.pem', ca)
  const served = save('node.pem', await certificate(ca, ['127.0.0.1', 'n1'], validity.node))
  const cluster = await ProcessCluster.start(t, 1, {
    ...{ 'http-cert': served, 'http-key': served, 'http-tls': 'accept' },
    ...{ 'peer-cert': served, 'peer-key': served, 'peer-ca': caFile },
  })
  const endpoint = (await cluster.leader()).url.replace('http:', 'https:')
  return holdfast(t, ['status'], {
    ...environmentFor(endpoint),
    HOLDFAST_CA_FILE: caFile,
    HOLDFAST_PRESENT_CLIENT_CERT: 'true',
    HOLDFAST_CLIENT_CERT_FILE: save('client.pem', await certificate(ca, ['client'], validity.client)),
  })
}

t.test('`status` warns of a certificate, a trusted CA and a client certificate, and still succeeds', async (t) => {
  const { code, out, err } = await statusWith(t, { ca: days(-31, 10), node: days(-16, 5), client: days(-61, 20) })
  t.equal(code, 0)
  t.notMatch(out, /expire/)
  t.match(err.trim().split('\n'), [
    /n1: the certificate of the (client|peer) port, or its CA, expires at 2.*Z\. Renew it$/,
    /n1: the certificate of the (client|peer) port, or its CA, expires at 2.*Z\. Renew it$/,
    /https:.*: the CA certificate "short-lived" expires at/,
    /this client: the client certificate expires at/,
  ])
})

t.test('`status` is silent while a quarter of a lifetime, or three weeks, remain', async (t) => {
  const result = await statusWith(t, { ca: days(-3650, 22), node: days(-5, 2), client: days(-1, 1) })
  t.match(result, { code: 0, err: /^$/ })
})

t.test('`status` warns of an old CA whose new certificates end when it does', async (t) => {
  const ca = days(-3650, 5)
  const truncated = { ...days(-1, 5), until: ca.until }
  const result = await statusWith(t, { ca, node: truncated, client: truncated })
  t.match(result, { code: 0, err: /n1: the certificate of the client port, or its CA, expires at/ })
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
