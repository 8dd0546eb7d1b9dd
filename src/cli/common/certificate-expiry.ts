// Finds the certificates that expire soon, for `holdfast status`. The members report their own, but they know neither
// the CA that clients trust, nor the certificates of a gateway or a client. A handshake with each endpoint shows those.
import { isIP } from 'node:net'
import { connect } from 'node:tls'
import type { ConnectionOptions, DetailedPeerCertificate, TLSSocket } from 'node:tls'
import { isString, listOf, orAbsent, shapeOf } from '../../client/internal.ts'
import { groupByMessage } from '../output/node-status.ts'
import type { NodeStatus } from '../output/node-status.ts'
import { printable } from '../output/table.ts'
import type { Cluster } from './connection.ts'
import { probe } from './probe.ts'

/** As in the alert HoldfastCertificateExpiring. ACME clients renew earlier, so their certificates cause no warning. */
const warningMs = 21 * 86_400_000

interface Expiry {
  /** The member or endpoint that uses the certificate. */
  readonly user: string
  readonly certificate: string
  /** Unix time in milliseconds. */
  readonly expiresAt: number
}

const hasCertificates = shapeOf({
  members: listOf(
    shapeOf({ id: isString, certificates: orAbsent(listOf(shapeOf({ port: isString, expiresAt: isString }))) }),
  ),
})

export async function expiryRemarks(
  cluster: Cluster,
  nodes: readonly NodeStatus[],
  timeoutMs: number,
): Promise<readonly string[]> {
  const urls = [...new Set(nodes.filter(({ kind }) => kind === 'answered').map(({ url }) => url))]
  // Every node is asked, because an expired peer certificate keeps a member from reporting to the others.
  const reports = urls.map((url) => queryMembers(cluster, url, timeoutMs))
  const handshakes = urls
    .filter((url) => url.startsWith('https:'))
    .map((url) => inspectHandshake(url, cluster.tlsOptions, timeoutMs))
  const reported = (await Promise.all(reports)).flat()
  const seen = (await Promise.all(handshakes)).flat()
  const unreported = seen.filter(({ expiresAt }) => reported.every((each) => each.expiresAt !== expiresAt))
  const now = Date.now()
  const expiring = [...reported, ...unreported]
    .filter(({ expiresAt }) => expiresAt - now < warningMs)
    .sort((a, b) => a.expiresAt - b.expiresAt)
  return groupByMessage(expiring.map((expiry) => [expiry.user, describe(expiry, now)])).map(printable)
}

function describe({ certificate, expiresAt }: Expiry, now: number): string {
  return `${certificate} ${expiresAt > now ? 'expires' : 'expired'} at ${new Date(expiresAt).toISOString()}. Renew it`
}

/** For each port, a member reports when the first certificate of its chain expires. */
async function queryMembers({ environment }: Cluster, endpoint: string, timeoutMs: number): Promise<Expiry[]> {
  const response = await probe(environment, { endpoint, path: '/v1/cluster?details=true', timeoutMs }).catch(() => null)
  const body = response?.body
  if (!hasCertificates(body)) return []
  return body.members.flatMap(({ id, certificates = [] }) =>
    certificates.map(({ port, expiresAt }) => ({
      user: id,
      certificate: `the certificate of the ${port === 'http' ? 'client' : port} port, or its CA,`,
      expiresAt: Date.parse(expiresAt),
    })),
  )
}

/** Sends no request. A failure yields nothing, because the table of nodes already shows which endpoints work. */
function inspectHandshake(endpoint: string, tlsOptions: ConnectionOptions, timeoutMs: number): Promise<Expiry[]> {
  const url = new URL(endpoint)
  const host = url.hostname.replace(/^\[|\]$/g, '')
  const socket = connect({
    host,
    port: Number(url.port || 443),
    servername: isIP(host) === 0 ? host : '',
    ...tlsOptions,
  })
  return new Promise<Expiry[]>((resolve) => {
    socket.once('secureConnect', () => resolve(expiriesOf(socket, endpoint)))
    socket.on('error', () => resolve([]))
    socket.setTimeout(timeoutMs, () => resolve([]))
  }).finally(() => socket.destroy())
}

function expiriesOf(socket: TLSSocket, endpoint: string): Expiry[] {
  const expiries = chainOf(socket.getPeerCertificate(true))
    .map(({ subject, valid_to: validTo }, position) => ({
      user: endpoint,
      certificate: position === 0 ? 'the certificate' : `the CA certificate ${JSON.stringify(subject?.CN ?? '')}`,
      expiresAt: Date.parse(validTo),
    }))
    // The handshake has succeeded without an expired certificate of the chain, such as an old cross-signature.
    .filter(({ expiresAt }) => expiresAt > Date.now())
  const own = socket.getX509Certificate()
  if (own === undefined) return expiries
  return [
    ...expiries,
    { user: 'this client', certificate: 'the client certificate', expiresAt: Date.parse(own.validTo) },
  ]
}

/** The chain ends with the trusted root, which is its own issuer, or with a trusted intermediate CA, which has none. */
function chainOf(leaf: DetailedPeerCertificate): DetailedPeerCertificate[] {
  const chain = new Set<DetailedPeerCertificate>([leaf])
  for (const { issuerCertificate } of chain) if (issuerCertificate !== undefined) chain.add(issuerCertificate)
  return [...chain]
}
