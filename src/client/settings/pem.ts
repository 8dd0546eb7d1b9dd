// Reads certificates and private keys from PEM files. OpenSSL gets one block at a time, because it silently skips what it
// cannot read in a whole file. No error contains any of the text.
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { createSecureContext } from 'node:tls'
import { withoutEmptyLines } from '../../base/pem-text.ts'
import { invalidSource } from './credential-files.ts'
import type { Source, Sources } from './credential-files.ts'

export interface ClientCertificate {
  /** The certificate, followed by its intermediate CAs. */
  readonly cert: string
  readonly key: string
}

/** Also matches a marker outside a well-formed block, which then fails to load. */
const certificateBlock = /^-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----|CERTIFICATE-----/gm
const keyBlock = /^-----BEGIN ((?:RSA |EC )?PRIVATE KEY)-----[^-]*-----END \1-----/m
const encryptedKey = /BEGIN ENCRYPTED PRIVATE KEY|Proc-Type: *4,ENCRYPTED/
const blockRule = 'with BEGIN and END on lines of their own, without indentation or a byte order mark'

/** Returns all certificates in the file, or throws. */
export function parseCertificates([source]: Sources): string {
  const blocks = withoutEmptyLines(source.text).match(certificateBlock)
  if (blocks === null) throw invalidSource(source, 'must contain certificates in PEM')
  const unreadable = blocks.findIndex((block) => !canLoad(() => new X509Certificate(block)))
  if (unreadable !== -1)
    throw invalidSource(
      source,
      `has an unreadable certificate ${unreadable + 1}: it must be a complete CERTIFICATE block ${blockRule}`,
    )
  return blocks.join('\n')
}

export function parseClientCertificate([source, keySource = source]: Sources): ClientCertificate {
  const cert = parseCertificates([source])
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

function privateKeyIn(source: Source): string {
  if (encryptedKey.test(source.text))
    throw invalidSource(source, 'has an encrypted private key; decrypt it with `openssl pkey`')
  const [key = ''] = keyBlock.exec(withoutEmptyLines(source.text)) ?? []
  if (!canLoad(() => createPrivateKey(key)))
    throw invalidSource(source, `must contain a private key in PEM ${blockRule}`)
  return key
}

function canLoad(load: () => unknown): boolean {
  try {
    load()
    return true
  } catch {
    return false
  }
}
