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
  const { names, uses, from, until } = request
  const issuer = new X509Certificate(authority.certificate)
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
      new SubjectAlternativeNameExtension(
        names.map((value) => ({ type: isIP(value) === 0 ? ('dns' as const) : ('ip' as const), value })),
      ),
      await SubjectKeyIdentifierExtension.create(keys.publicKey),
      await AuthorityKeyIdentifierExtension.create(issuer, false),
    ],
  })
  return issued(certificate, keys.privateKey)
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
