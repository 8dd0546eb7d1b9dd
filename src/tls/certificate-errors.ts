// Translates OpenSSL's certificate verification codes into messages that an operator can act on.

const reasons: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: 'its certificate has expired',
  CERT_NOT_YET_VALID: 'its certificate is not valid yet; check the clocks of both machines',
  DEPTH_ZERO_SELF_SIGNED_CERT: 'its certificate is self-signed and not trusted',
  SELF_SIGNED_CERT_IN_CHAIN: 'its certificate was issued by an untrusted CA',
  UNABLE_TO_GET_ISSUER_CERT: 'its certificate was issued by an untrusted CA',
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: 'its certificate was issued by an untrusted CA',
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: 'its certificate was issued by an untrusted CA',
  CERT_SIGNATURE_FAILURE:
    'its certificate has an invalid signature: the trusted CA has the same name as its issuer, but a different key',
  INVALID_PURPOSE: 'its certificate is not meant for this end of a connection (extended key usage)',
  UNABLE_TO_GET_CRL: 'it has no certificate',
}

/** Null if the code is not about a certificate. */
export function describeCertificateError(code: string): string | null {
  return Object.hasOwn(reasons, code) ? `${reasons[code]} (${code})` : null
}
