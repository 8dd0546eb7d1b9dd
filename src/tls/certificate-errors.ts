// Translates OpenSSL's certificate verification codes into messages that an operator can act on.

const reasons: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: 'its certificate has expired',
  CERT_NOT_YET_VALID: 'its certificate is not valid yet; do both clocks agree?',
  DEPTH_ZERO_SELF_SIGNED_CERT: 'its certificate is self-signed, and not one that is trusted here',
  SELF_SIGNED_CERT_IN_CHAIN: 'its certificate comes from an authority that is not trusted here',
  UNABLE_TO_GET_ISSUER_CERT: 'its certificate comes from an authority that is not trusted here',
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: 'its certificate comes from an authority that is not trusted here',
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: 'its certificate comes from an authority that is not trusted here',
  CERT_SIGNATURE_FAILURE: 'its certificate has a wrong signature: another authority of the same name is trusted here',
  INVALID_PURPOSE: 'its certificate is not meant for this end of a connection (extended key usage)',
  UNABLE_TO_GET_CRL: 'it has no certificate',
}

/** Null if the code is not about a certificate. */
export function describeCertificateError(code: string): string | null {
  return Object.hasOwn(reasons, code) ? `${reasons[code]} (${code})` : null
}
