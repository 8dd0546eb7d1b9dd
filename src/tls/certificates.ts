// Validates a certificate, its key and the CA bundle: whether they match, their allowed uses, and their validity
// period. Mistakes are reported on loading, with the file name, rather than as failed connections.
import { createPrivateKey, X509Certificate } from 'node:crypto'
import type { KeyObject } from 'node:crypto'
import { createSecureContext } from 'node:tls'
import type { SecureContextOptions } from 'node:tls'
import type { CredentialFiles } from './flags.ts'

/** The PEM content of the certificate, key and CA files. */
export interface CredentialTexts {
  readonly certificate: string
  readonly key: string
  readonly authorities: string | null
}

export interface Credentials {
  /** For `node:tls`. */
  readonly options: SecureContextOptions
  /** The earliest expiry in the certificate chain, in milliseconds since 1970. */
  readonly expiresAt: number
  /** Why the chain is expired or not valid yet; null if it is currently valid. */
  readonly validityError: string | null
}

/** A TLS file cannot be used. The message names the file. */
export class CredentialsError extends Error {
  override readonly name = 'CredentialsError'
}

const serverUse = '1.3.6.1.5.5.7.3.1'
const clientUse = '1.3.6.1.5.5.7.3.2'

/** Throws CredentialsError. `member` is the node ID that a peer certificate must name; null for the HTTP port. */
export function readCredentials(
  files: CredentialFiles,
  texts: CredentialTexts,
  { member, nowMs }: { readonly member: string | null; readonly nowMs: number },
): Credentials {
  const [own, ...intermediates] = certificatesIn(texts.certificate, files.certificate)
  const authorities = texts.authorities === null ? [] : certificatesIn(texts.authorities, files.authorities ?? '')
  if (own === undefined) throw new CredentialsError(`there is no certificate in ${files.certificate}`)
  if (!own.checkPrivateKey(keyIn(texts.key, files.key)))
    throw new CredentialsError(`the key in ${files.key} does not belong to the certificate in ${files.certificate}`)
  checkUse(own, files.certificate, { isMember: member !== null })
  const chain = [own, ...issuersOf(own, [...intermediates, ...authorities])]
  if (member !== null) {
    const mismatch = checkMemberName(own, member)
    if (mismatch !== null) throw new CredentialsError(`${files.certificate}: ${mismatch}`)
    if (!authorities.some(({ fingerprint256 }) => chain.some((one) => one.fingerprint256 === fingerprint256)))
      throw new CredentialsError(
        `the certificate in ${files.certificate} was not issued by a CA in ${files.authorities}`,
      )
  }
  const options = {
    cert: texts.certificate,
    key: texts.key,
    ...(texts.authorities !== null && { ca: texts.authorities }),
  }
  try {
    createSecureContext(options)
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error)
    throw new CredentialsError(`the certificate in ${files.certificate} cannot be used: ${why}`)
  }
  const begins = Math.max(...chain.map(({ validFrom }) => Date.parse(validFrom)))
  const expiresAt = Math.min(...chain.map(({ validTo }) => Date.parse(validTo)))
  return { options, expiresAt, validityError: checkValidityPeriod(files.certificate, { begins, expiresAt, nowMs }) }
}

/** Returns the reason why the certificate does not identify `member`; null if it does. */
export function checkMemberName(certificate: X509Certificate, member: string): string | null {
  // Accept only exact subject alternative names: a wildcard would match every member.
  const isNamed = certificate.checkHost(member, { subject: 'never', wildcards: false }) === member
  if (isNamed) return null
  return `the certificate does not name ${member}, but ${certificate.subjectAltName ?? 'no host'}`
}

/** Parses the certificates in a PEM text. Throws CredentialsError if there is none, or if one is malformed. */
export function certificatesIn(text: string, file: string): X509Certificate[] {
  const parts = text.match(/-----BEGIN (?:TRUSTED )?CERTIFICATE-----[^-]*-----END (?:TRUSTED )?CERTIFICATE-----/g) ?? []
  if (parts.length === 0) throw new CredentialsError(`there is no certificate in ${file}`)
  try {
    return parts.map((part) => new X509Certificate(part))
  } catch {
    throw new CredentialsError(`there is a damaged certificate in ${file}`)
  }
}

function keyIn(text: string, file: string): KeyObject {
  try {
    return createPrivateKey(text)
  } catch (error) {
    const isLocked = error instanceof Error && 'code' in error && error.code === 'ERR_MISSING_PASSPHRASE'
    throw new CredentialsError(isLocked ? `the key in ${file} has a passphrase` : `there is no private key in ${file}`)
  }
}

/** Checks the extended key usage. Members dial each other and need clientAuth, which external CAs often omit. */
function checkUse(certificate: X509Certificate, file: string, { isMember }: { isMember: boolean }): void {
  // Without the extension any use is allowed.
  const uses: readonly string[] | undefined = certificate.keyUsage
  if (uses === undefined || uses.length === 0) return
  if (!uses.includes(serverUse))
    throw new CredentialsError(
      `the certificate in ${file} is not for servers (its extended key usage lacks serverAuth)`,
    )
  if (isMember && !uses.includes(clientUse))
    throw new CredentialsError(
      `the certificate in ${file} is for servers only, but members also connect to each other as clients (its ` +
        'extended key usage lacks clientAuth)',
    )
}

/** Builds the certificate's issuer chain from `others`, nearest issuer first, as far as possible. */
function issuersOf(own: X509Certificate, others: readonly X509Certificate[]): X509Certificate[] {
  const found: X509Certificate[] = []
  for (let last = own; ;) {
    const issuer = others.find((one) => !found.includes(one) && last.checkIssued(one) && last.verify(one.publicKey))
    if (issuer === undefined) return found
    found.push(issuer)
    last = issuer
  }
}

function checkValidityPeriod(file: string, times: { begins: number; expiresAt: number; nowMs: number }): string | null {
  const { begins, expiresAt, nowMs } = times
  if (nowMs < begins) return `the certificate in ${file} is not valid before ${new Date(begins).toISOString()}`
  if (nowMs >= expiresAt) return `the certificate in ${file} expired at ${new Date(expiresAt).toISOString()}`
  return null
}
