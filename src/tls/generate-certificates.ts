// Generates CAs and certificates for `holdfast tls` and for tests. Keys use the curve P-256, which is widely supported
// and cheap for a node. An external CA may have another key type.
import { createPrivateKey, KeyObject, webcrypto } from 'node:crypto'
import { isIP } from 'node:net'
import 'reflect-metadata'
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  KeyUsageFlags,
  KeyUsagesExtension,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
  X509CertificateGenerator,
} from '@peculiar/x509'
import { readCredentials } from './certificates.ts'
import type { CredentialFiles } from './flags.ts'

/** Certificate and private key in PEM. */
export interface CertificateWithKey {
  readonly certificate: string
  readonly key: string
}

export interface Validity {
  readonly from: Date
  readonly until: Date
}

export interface CertificateRequest extends Validity {
  /** Host names, IP addresses or a member ID. The first is also the subject. */
  readonly names: readonly string[]
  /** The member IDs among `names`. They become DNS names even if they look like IP addresses. */
  readonly members?: readonly string[]
  /** Peer certificates need both uses. */
  readonly uses: readonly ('server' | 'client')[]
}

const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' }

export async function createAuthority(name: string, { from, until }: Validity): Promise<CertificateWithKey> {
  const keys = await webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify'])
  const certificate = await X509CertificateGenerator.createSelfSigned({
    name: [{ CN: [name] }],
    notBefore: from,
    notAfter: until,
    signingAlgorithm: algorithm,
    keys,
    extensions: [
      // Path length 0: this CA cannot issue intermediate CAs.
      new BasicConstraintsExtension(true, 0, true),
      new KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, true),
      await SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  })
  return issued(certificate, keys.privateKey)
}

/** Issues a certificate signed by the CA. Throws if the CA's key type is unsupported. */
export async function createCertificate(
  authority: CertificateWithKey,
  request: CertificateRequest,
): Promise<CertificateWithKey> {
  const { names, members = [], uses, from, until } = request
  const issuer = new X509Certificate(authority.certificate)
  // The key identifier must be copied, because tools compute it in different ways.
  const issuerKeyId = issuer.getExtension(SubjectKeyIdentifierExtension)?.keyId
  const signing = signingAlgorithm(createPrivateKey(authority.key))
  const keys = await webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify'])
  const certificate = await X509CertificateGenerator.create({
    subject: [{ CN: [names[0] ?? ''] }],
    issuer: issuer.subjectName,
    notBefore: from,
    notAfter: until,
    signingAlgorithm: signing,
    publicKey: keys.publicKey,
    signingKey: await importKey(authority.key, signing),
    extensions: [
      new BasicConstraintsExtension(false, undefined, true),
      new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
      new ExtendedKeyUsageExtension(
        uses.map((use) => (use === 'server' ? ExtendedKeyUsage.serverAuth : ExtendedKeyUsage.clientAuth)),
      ),
      new SubjectAlternativeNameExtension([
        ...names
          .filter((name) => isIP(name) === 0 || members.includes(name))
          .map((value) => ({ type: 'dns' as const, value })),
        ...names.filter((name) => isIP(name) !== 0).map((name) => ({ type: 'ip' as const, value: canonicalIp(name) })),
      ]),
      await SubjectKeyIdentifierExtension.create(keys.publicKey),
      ...(issuerKeyId === undefined ? [] : [new AuthorityKeyIdentifierExtension(issuerKeyId)]),
    ],
  })
  return issued(certificate, keys.privateKey)
}

/** The X.509 library misreads an IPv6 address that ends in IPv4 notation. */
function canonicalIp(address: string): string {
  return isIP(address) === 4 ? address : new URL(`http://[${address}]`).hostname.slice(1, -1)
}

/** Rejects if a node would not accept a new peer certificate, for example because of a constraint of its CA. */
export async function verifyCertificate(
  own: CertificateWithKey,
  { files, authorities, member }: { files: CredentialFiles; authorities: string; member: string },
): Promise<void> {
  const { rejection } = await readCredentials(files, { ...own, authorities }, member)
  if (rejection !== null) throw new Error(rejection.message)
}

function issued(certificate: X509Certificate, key: webcrypto.CryptoKey): CertificateWithKey {
  return {
    certificate: `${certificate.toString('pem')}\n`,
    key: KeyObject.from(key).export({ type: 'pkcs8', format: 'pem' }).toString(),
  }
}

interface SigningAlgorithm {
  readonly name: string
  readonly namedCurve?: string
  readonly hash: string
}

function signingAlgorithm({ asymmetricKeyType, asymmetricKeyDetails }: KeyObject): SigningAlgorithm {
  if (asymmetricKeyType === 'rsa') return { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' }
  const curve = asymmetricKeyDetails?.namedCurve
  if (curve === 'prime256v1') return algorithm
  if (curve === 'secp384r1') return { name: 'ECDSA', namedCurve: 'P-384', hash: 'SHA-384' }
  throw new Error('the CA key must be RSA, P-256 or P-384')
}

function importKey(pem: string, signing: SigningAlgorithm): Promise<webcrypto.CryptoKey> {
  const der = createPrivateKey(pem).export({ type: 'pkcs8', format: 'der' })
  return webcrypto.subtle.importKey('pkcs8', der, signing, false, ['sign'])
}
