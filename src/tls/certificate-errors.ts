// Translates OpenSSL's certificate verification codes into messages that an operator can act on.

const untrustedCa = 'its certificate was issued by an untrusted CA'

/** The failures that trusting another CA may fix. */
const trustFailures: Readonly<Record<string, string>> = {
  DEPTH_ZERO_SELF_SIGNED_CERT: 'its certificate is self-signed and not trusted',
  SELF_SIGNED_CERT_IN_CHAIN: untrustedCa,
  UNABLE_TO_GET_ISSUER_CERT: untrustedCa,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: untrustedCa,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: untrustedCa,
  CERT_SIGNATURE_FAILURE:
    'its certificate has an invalid signature: the trusted CA has the same name as its issuer, but a different key',
}

const reasons: Readonly<Record<string, string>> = {
  ...trustFailures,
  CERT_HAS_EXPIRED: 'its certificate has expired',
  CERT_NOT_YET_VALID: 'its certificate is not valid yet; check the clocks of both machines',
  INVALID_PURPOSE: 'its certificate is not meant for this end of a connection (extended key usage)',
  UNABLE_TO_GET_CRL: 'it has no certificate',
}

export function isUntrusted(code: string): boolean {
  return Object.hasOwn(trustFailures, code)
}

/** Null if the code is not about a certificate. */
export function describeCertificateError(code: string): string | null {
  return Object.hasOwn(reasons, code) ? `${reasons[code]} (${code})` : null
}
