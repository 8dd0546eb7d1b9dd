import dns from 'node:dns'
import net from 'node:net'
import tls from 'node:tls'

/**
 * The application's TLS and DNS settings. Node.js keeps them per thread, so the renewal thread needs a copy. Otherwise
 * the application could acquire locks and then fail to renew them.
 */
export interface NetworkSettings {
  readonly minVersion: tls.SecureVersion
  readonly maxVersion: tls.SecureVersion
  readonly ciphers: string
  readonly addressOrder: ReturnType<typeof dns.getDefaultResultOrder>
  readonly triesAllAddresses: boolean
  /** Trusted CA certificates in PEM. Null on Node.js versions that cannot list them, where trust is process-wide. */
  readonly caCertificates: readonly string[] | null
}

/** These functions exist since Node.js 22.19 and 24.5. */
interface TrustFunctions {
  getCACertificates?(kind: 'default'): string[]
  setDefaultCACertificates?(certificates: readonly string[]): void
}

/**
 * Captures this thread's settings. The long list of CA certificates is included only if `isSecure` says that TLS is
 * used.
 */
export function networkSettings({ isSecure }: { readonly isSecure: boolean }): NetworkSettings {
  const trust: typeof tls & TrustFunctions = tls
  const canSet = trust.setDefaultCACertificates !== undefined
  return {
    minVersion: tls.DEFAULT_MIN_VERSION,
    maxVersion: tls.DEFAULT_MAX_VERSION,
    ciphers: tls.DEFAULT_CIPHERS,
    addressOrder: dns.getDefaultResultOrder(),
    triesAllAddresses: net.getDefaultAutoSelectFamily(),
    caCertificates: isSecure && canSet ? (trust.getCACertificates?.('default') ?? null) : null,
  }
}

export function useNetworkSettings(settings: NetworkSettings): void {
  const trust: typeof tls & TrustFunctions = tls
  tls.DEFAULT_MIN_VERSION = settings.minVersion
  tls.DEFAULT_MAX_VERSION = settings.maxVersion
  tls.DEFAULT_CIPHERS = settings.ciphers
  dns.setDefaultResultOrder(settings.addressOrder)
  net.setDefaultAutoSelectFamily(settings.triesAllAddresses)
  if (settings.caCertificates !== null) trust.setDefaultCACertificates?.(settings.caCertificates)
}
