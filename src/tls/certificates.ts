// Turns a certificate, its key and a CA bundle into options for `node:tls`. OpenSSL decides whether they work, in a
// trial handshake. This file only prepares its input and explains its verdict, with the name of the file at fault.
import { createPrivateKey, X509Certificate } from 'node:crypto'
import type { KeyObject } from 'node:crypto'
import { createSecureContext } from 'node:tls'
import type { SecureContextOptions } from 'node:tls'
import { withoutEmptyLines } from '../base/pem-text.ts'
import type { CredentialFiles } from './flags.ts'
import { trialHandshake } from './trial-handshake.ts'
import type { HandshakeFailure } from './trial-handshake.ts'

/** The PEM content of the certificate, key and CA files. */
export interface CredentialTexts {
  readonly certificate: string
  readonly key: string
  readonly authorities: string | null
}

export interface Credentials {
  /** For `node:tls`. */
  readonly options: SecureContextOptions
  readonly certificate: X509Certificate
  /** The fingerprints of the trusted CAs. */
  readonly authorities: readonly string[]
  /** The certificate that expires first on the path to a trusted CA, described for messages. */
  readonly firstToExpire: string
  /** When that certificate expires, in milliseconds since 1970. */
  readonly expiresAt: number
  /** Why the trial handshake failed; null if it succeeded. `isAboutDates` means that the verdict depends on the clock. */
  readonly rejection: { readonly message: string; readonly isAboutDates: boolean } | null
}

/** A TLS file cannot be used. The message names the file. */
export class CredentialsError extends Error {
  override readonly name = 'CredentialsError'
}

interface PemCertificate {
  readonly x509: X509Certificate
  readonly pem: string
  readonly file: string
}

/**
 * `member` is the node ID that a peer certificate must name; null for the HTTP port. Rejects with a CredentialsError if
 * the files cannot even be loaded.
 */
export async function readCredentials(
  files: CredentialFiles,
  texts: CredentialTexts,
  member: string | null,
): Promise<Credentials> {
  const key = keyIn(texts.key, files.key)
  const certificates = certificatesIn(texts.certificate, files.certificate)
  const authorities = texts.authorities === null ? null : certificatesIn(texts.authorities, files.authorities ?? '')
  const own = certificates.find(({ x509 }) => x509.checkPrivateKey(key))
  if (own === undefined)
    throw new CredentialsError(`the key in ${files.key} does not belong to the certificate in ${files.certificate}`)
  const mismatch = member === null ? null : checkMemberName(own.x509, member)
  if (mismatch !== null) throw new CredentialsError(`${files.certificate}: ${mismatch}`)
  const chain = [own, ...certificates.filter((other) => other !== own)]
  const options = {
    cert: textOf(chain),
    key: key.export({ type: 'pkcs8', format: 'pem' }),
    ...(authorities !== null && { ca: authorities.map(asTrustAnchor) }),
  }
  try {
    createSecureContext(options)
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error)
    throw new CredentialsError(`the certificate in ${files.certificate} cannot be used: ${why}`)
  }
  // Clients bring their own roots, which the node does not know. The trial therefore trusts the chain as it is.
  const anchors = authorities ?? chain.filter((each) => each === own || !isRoot(each))
  const failure = await (authorities === null
    ? trialHandshake({ ...options, cert: textOf(anchors) }, { ca: textOf(anchors), allowPartialTrustChain: true })
    : trialHandshake({ requestCert: true, ...options }, options))
  const path = pathOf(own, { chain, anchors })
  const first = path.reduce((a, b) => (expiryOf(b) < expiryOf(a) ? b : a))
  return {
    options,
    certificate: own.x509,
    authorities: authorities?.map(({ x509 }) => x509.fingerprint256) ?? [],
    firstToExpire: describe(first),
    expiresAt: expiryOf(first),
    rejection: failure && explain(failure, { files, path, first }),
  }
}

/** Returns the reason why the certificate does not identify `member`; null if it does. */
export function checkMemberName(certificate: X509Certificate, member: string): string | null {
  // Accept only exact subject alternative names: a wildcard would match every member.
  const match = certificate.checkHost(member, { subject: 'never', wildcards: false })
  if (match === member) return null
  if (match !== undefined) return `the certificate names ${match} instead of ${member}; member IDs are case-sensitive`
  if (certificate.subjectAltName === undefined)
    return `the certificate needs the subject alternative name DNS:${member}; its common name (CN) does not count`
  return `the certificate does not name ${member}, but ${certificate.subjectAltName}`
}

// ---- parsing

/** Also matches a marker without its counterpart, which OpenSSL would skip silently. */
const certificateBlock = /-----BEGIN (?:TRUSTED )?CERTIFICATE-----[^-]*-----END [A-Z ]+-----|CERTIFICATE-----/g

function certificatesIn(text: string, file: string): PemCertificate[] {
  const blocks = withoutEmptyLines(text).match(certificateBlock) ?? []
  if (blocks.length === 0) throw new CredentialsError(`there is no certificate in ${file}`)
  try {
    return blocks.map((block) => ({ x509: new X509Certificate(block), pem: `${block}\n`, file }))
  } catch {
    throw new CredentialsError(`there is a damaged, incomplete or indented certificate in ${file}`)
  }
}

function keyIn(text: string, file: string): KeyObject {
  if (/BEGIN ENCRYPTED|Proc-Type: 4,ENCRYPTED/.test(text))
    throw new CredentialsError(`the key in ${file} has a passphrase; remove it with \`openssl pkey\``)
  try {
    return createPrivateKey(withoutEmptyLines(text))
  } catch {
    throw new CredentialsError(
      `there is no private key in ${file}: it must be complete PEM with BEGIN and END on lines of their own, without indentation`,
    )
  }
}

/** What `openssl x509 -addtrust serverAuth -addtrust clientAuth` appends to a certificate. */
const trustSettings = Buffer.from('3016301406082b0601050507030106082b06010505070302', 'hex')

/**
 * OpenSSL trusts an intermediate CA without its root only if it carries trust settings. `allowPartialTrustChain` would
 * do the same, but a Node.js TLS server ignores that option.
 */
function asTrustAnchor(authority: PemCertificate): string {
  const { x509, pem } = authority
  if (!x509.ca || isRoot(authority) || pem.startsWith('-----BEGIN TRUSTED')) return pem
  const lines = Buffer.concat([x509.raw, trustSettings])
    .toString('base64')
    .replace(/.{1,64}/g, '$&\n')
  return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}-----END TRUSTED CERTIFICATE-----\n`
}

function textOf(certificates: readonly PemCertificate[]): string {
  return certificates.map(({ pem }) => pem).join('')
}

function isRoot({ x509 }: PemCertificate): boolean {
  return x509.checkIssued(x509)
}

// ---- explaining the verdict

/**
 * The path from `own` to a trust anchor, for the expiry date and for messages. Node.js does not expose the path that
 * OpenSSL verified. Of several issuers, such as a root and its renewal, the one that expires last counts.
 */
function pathOf(
  own: PemCertificate,
  { chain, anchors }: Readonly<Record<'chain' | 'anchors', readonly PemCertificate[]>>,
): PemCertificate[] {
  const path = [own]
  for (let last = own; ; path.push(last)) {
    const { x509 } = last
    const issuerIn = (candidates: readonly PemCertificate[]): PemCertificate | undefined =>
      candidates
        .filter((each) => !path.includes(each) && x509.checkIssued(each.x509) && x509.verify(each.x509.publicKey))
        .sort((a, b) => expiryOf(b) - expiryOf(a))[0]
    const anchor = issuerIn(anchors)
    if (anchor !== undefined) return [...path, anchor]
    const intermediate = issuerIn(chain.filter((each) => !isRoot(each)))
    if (intermediate === undefined) return path
    last = intermediate
  }
}

function expiryOf({ x509 }: PemCertificate): number {
  return Date.parse(x509.validTo)
}

function describe({ x509, file }: PemCertificate): string {
  return x509.ca ? `the CA certificate ${oneLine(x509.subject)} in ${file}` : `the certificate in ${file}`
}

function oneLine(name: string | undefined): string {
  return JSON.stringify(name?.replaceAll('\n', ', ') ?? '')
}

function explain(
  { of, code }: HandshakeFailure,
  { files, path, first }: { files: CredentialFiles; path: readonly PemCertificate[]; first: PemCertificate },
): Credentials['rejection'] {
  const date = (text: string): string => new Date(text).toISOString()
  if (code === 'CERT_HAS_EXPIRED')
    return { message: `${describe(first)} expired at ${date(first.x509.validTo)}`, isAboutDates: true }
  if (code === 'CERT_NOT_YET_VALID') {
    const last = path.reduce((a, b) => (Date.parse(b.x509.validFrom) > Date.parse(a.x509.validFrom) ? b : a))
    return { message: `${describe(last)} is not valid before ${date(last.x509.validFrom)}`, isAboutDates: true }
  }
  let why = 'is rejected by OpenSSL'
  if (code === 'INVALID_PURPOSE')
    why =
      of === 'server'
        ? 'is not for servers: it lacks serverAuth, or its key usage or its CA forbids that use'
        : 'is for servers only, but members also connect to each other as clients: it or its CA lacks clientAuth'
  else if (/ISSUER|LEAF_SIGNATURE|SELF_SIGNED|SIGNATURE_FAILURE/.test(code) && files.authorities !== null)
    why = `was not issued by a CA in ${files.authorities}: its chain needs ${oneLine(path.at(-1)?.x509.issuer)}`
  return { message: `the certificate in ${files.certificate} ${why} (${code})`, isAboutDates: false }
}
