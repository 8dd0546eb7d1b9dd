// Reads certificates and private keys from PEM files as people save and join them, and rewrites them in the strict form
// that OpenSSL needs. By itself, OpenSSL silently skips what it cannot read. No error contains any of the text.
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { createSecureContext } from 'node:tls'
import { invalidSource } from './credential-files.ts'
import type { ParseContext, Source, Sources } from './credential-files.ts'

export interface ClientCertificate {
  /** The certificate, followed by its intermediate CAs. */
  readonly cert: string
  readonly key: string
}

interface CertificateBlock {
  /** Null if the block is unreadable. */
  readonly pem: string | null
  readonly isCutOff: boolean
}

const certificateLabel = '(?:TRUSTED |X509 )?CERTIFICATE'
/** Also matches a block that has lost one of its markers. */
const certificateBlock = new RegExp(
  `-----BEGIN (${certificateLabel})-----([^-]*)(-----END ${certificateLabel}-----)?|END ${certificateLabel}(?! )`,
  'g',
)
const keyBlock = /-----BEGIN ((?:RSA |EC )?PRIVATE KEY)-----([^-]*)-----END \1-----/
const encryptedKey = /BEGIN ENCRYPTED PRIVATE KEY|Proc-Type: *4,ENCRYPTED/

/**
 * Returns the readable certificates. The others cause only a warning, because the client may not need them. The result is
 * an array, because TLS trusts no CA with an empty array, but the default CAs with an empty string.
 */
export function parseAuthorities([source]: Sources, { isReload, warn }: ParseContext): string[] {
  const blocks = certificatesIn(source)
  const readable = blocks.flatMap(({ pem }) => pem ?? [])
  if (readable.length === 0) {
    const problem = invalidSource(source, 'has no readable certificate')
    if (isReload) throw problem
    warn(`${problem.message}, so no https:// endpoint is trusted until the file is replaced`)
    return []
  }
  if (isReload && blocks.at(-1)?.isCutOff === true) throw invalidSource(source, 'ends in the middle of a certificate')
  for (const [index, { pem }] of blocks.entries())
    if (pem === null) warn(`${unreadable(source, index).message}, which is skipped`)
  return [readable.join('')]
}

export function parseClientCertificate([source, keySource = source]: Sources): ClientCertificate {
  const chain = certificatesIn(source).map(({ pem }) => pem)
  if (chain.includes(null)) throw unreadable(source, chain.indexOf(null))
  const cert = chain.join('')
  const key = privateKeyIn(keySource)
  if (!new X509Certificate(cert).checkPrivateKey(createPrivateKey(key)))
    throw invalidSource(keySource, `has a private key that does not match the first certificate in ${source.label}`)
  try {
    createSecureContext({ cert, key })
  } catch (error) {
    throw invalidSource(source, `cannot be used for TLS (${String(error)})`)
  }
  return { cert, key }
}

/** Throws if the text has no marker of a certificate. */
function certificatesIn(source: Source): readonly CertificateBlock[] {
  const blocks = Array.from(source.text.matchAll(certificateBlock), ([, label, body = '', end]) => {
    if (label === undefined || end === undefined) return { pem: null, isCutOff: label !== undefined }
    return { pem: normalize({ label, body }, (pem) => new X509Certificate(pem)), isCutOff: false }
  })
  if (blocks.length === 0) throw invalidSource(source, 'must contain certificates in PEM')
  return blocks
}

function privateKeyIn(source: Source): string {
  if (encryptedKey.test(source.text))
    throw invalidSource(source, 'has an encrypted private key; decrypt it with `openssl pkey`')
  const [, label, body = ''] = keyBlock.exec(source.text) ?? []
  const key = label === undefined ? null : normalize({ label, body }, createPrivateKey)
  if (key === null) throw invalidSource(source, 'must contain a private key in PEM')
  return key
}

/** Returns null if `load` cannot read the block. */
function normalize({ label, body }: { label: string; body: string }, load: (pem: string) => unknown): string | null {
  const lines = body.replaceAll(/\s/g, '').match(/.{1,64}/g) ?? []
  const pem = `-----BEGIN ${label}-----\n${lines.join('\n')}\n-----END ${label}-----\n`
  try {
    load(pem)
    return pem
  } catch {
    return null
  }
}

function unreadable(source: Source, index: number): Error {
  return invalidSource(source, `has an unreadable certificate ${index + 1}`)
}
