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

/** As in the alert HoldfastCertificateExpiring. */
const warningMs = 21 * 86_400_000
/** Automatic renewal normally replaces a short-lived certificate before only this share of its lifetime remains. */
const warningShare = 1 / 4

interface Expiry {
  /** The member or endpoint that uses the certificate. */
  readonly user: string
  readonly certificate: string
  /** Unix time in milliseconds. */
  readonly expiresAt: number
}

/** A handshake also shows the lifetime of a certificate, which members do not report. */
interface SeenExpiry extends Expiry {
  readonly validFrom: number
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
  const now = Date.now()
  const reportedSoon = reported.filter((expiry) => isReportedSoon(expiry, seen, now))
  const unreported = seen.filter(({ expiresAt }) => reported.every((each) => each.expiresAt !== expiresAt))
  const seenSoon = unreported.filter((expiry) => isSoon(expiry, now))
  const expiring = [...reportedSoon, ...seenSoon].sort((a, b) => a.expiresAt - b.expiresAt)
  return groupByMessage(expiring.map((expiry) => [expiry.user, describe(expiry, now)])).map(printable)
}

function isSoon({ validFrom, expiresAt }: SeenExpiry, now: number): boolean {
  return expiresAt - now < Math.min(warningMs, warningShare * (expiresAt - validFrom))
}

/** A report stands for every seen certificate with its time of expiry, such as a CA and a certificate that ends with it. */
function isReportedSoon({ expiresAt }: Expiry, seen: readonly SeenExpiry[], now: number): boolean {
  const matching = seen.filter((each) => each.expiresAt === expiresAt)
  return matching.length === 0 ? expiresAt - now < warningMs : matching.some((each) => isSoon(each, now))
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
function inspectHandshake(endpoint: string, tlsOptions: ConnectionOptions, timeoutMs: number): Promise<SeenExpiry[]> {
  const url = new URL(endpoint)
  const host = url.hostname.replace(/^\[|\]$/g, '')
  const socket = connect({
    host,
    port: Number(url.port || 443),
    servername: isIP(host) === 0 ? host : '',
    ...tlsOptions,
  })
  return new Promise<SeenExpiry[]>((resolve) => {
    socket.once('secureConnect', () => resolve(expiriesOf(socket, endpoint)))
    socket.on('error', () => resolve([]))
    socket.setTimeout(timeoutMs, () => resolve([]))
  }).finally(() => socket.destroy())
}

function expiriesOf(socket: TLSSocket, endpoint: string): SeenExpiry[] {
  const expiries = chainOf(socket.getPeerCertificate(true))
    .map(({ subject, valid_from: validFrom, valid_to: validTo }, position) => ({
      user: endpoint,
      certificate: position === 0 ? 'the certificate' : `the CA certificate ${JSON.stringify(subject?.CN ?? '')}`,
      validFrom: Date.parse(validFrom),
      expiresAt: Date.parse(validTo),
    }))
    // The handshake has succeeded without an expired certificate of the chain, such as an old cross-signature.
    .filter(({ expiresAt }) => expiresAt > Date.now())
  const own = socket.getX509Certificate()
  if (own === undefined) return expiries
  const validity = { validFrom: Date.parse(own.validFrom), expiresAt: Date.parse(own.validTo) }
  return [...expiries, { user: 'this client', certificate: 'the client certificate', ...validity }]
}

/** The chain ends with the trusted root, which is its own issuer, or with a trusted intermediate CA, which has none. */
function chainOf(leaf: DetailedPeerCertificate): DetailedPeerCertificate[] {
  const chain = new Set<DetailedPeerCertificate>([leaf])
  for (const { issuerCertificate } of chain) if (issuerCertificate !== undefined) chain.add(issuerCertificate)
  return [...chain]
}
