// TLS flags for a node's two ports: `--http-*` for clients and `--peer-*` for the other members.

/** Paths of PEM files. */
export interface CredentialFiles {
  /** The certificate, followed by any intermediate certificates. */
  readonly certificate: string
  readonly key: string
  /** The CA bundle for verifying the remote side; null if that needs no certificate. */
  readonly authorities: string | null
}

export interface PortTls {
  readonly files: CredentialFiles
  /** If false, plaintext connections are served too. */
  readonly isRequired: boolean
}

export type TlsPortName = 'http' | 'peer'

const modes = '`require`, or `accept`, which also serves those who come without TLS'

export const tlsOptions = [
  {
    flag: 'http-cert',
    variable: 'HOLDFAST_HTTP_CERT',
    meaning: 'file with the certificate that clients see; read again when it changes, like all files for TLS',
    byDefault: 'none: clients come without TLS',
  },
  { flag: 'http-key', variable: 'HOLDFAST_HTTP_KEY', meaning: 'file with its private key', byDefault: 'none' },
  { flag: 'http-tls', variable: 'HOLDFAST_HTTP_TLS', meaning: modes, byDefault: 'require, if there is a certificate' },
  {
    flag: 'peer-cert',
    variable: 'HOLDFAST_PEER_CERT',
    meaning: 'file with the certificate that the other members see; it names the id of this node',
    byDefault: 'none: members talk without TLS',
  },
  { flag: 'peer-key', variable: 'HOLDFAST_PEER_KEY', meaning: 'file with its private key', byDefault: 'none' },
  {
    flag: 'peer-ca',
    variable: 'HOLDFAST_PEER_CA',
    meaning: 'file with the authorities whose certificates members may have',
    byDefault: 'none',
  },
  { flag: 'peer-tls', variable: 'HOLDFAST_PEER_TLS', meaning: modes, byDefault: 'require, if there is a certificate' },
] as const

export type TlsFlag = (typeof tlsOptions)[number]['flag']

/** Returns null if the port has no TLS flags. `flagValue` looks up a flag; `usageError` creates the error to throw. */
export function readPortTls(
  port: TlsPortName,
  flagValue: (flag: TlsFlag) => string | null,
  usageError: (message: string) => Error,
): PortTls | null {
  const certificate = flagValue(`${port}-cert`)
  const key = flagValue(`${port}-key`)
  const authorities = port === 'peer' ? flagValue('peer-ca') : null
  const mode = flagValue(`${port}-tls`)
  if (mode !== null && mode !== 'accept' && mode !== 'require')
    throw usageError(`--${port}-tls: ${JSON.stringify(mode)} is not accept or require`)
  if ([certificate, key, authorities, mode].every((value) => value === null)) return null
  const need = (flag: string, value: string | null): string => {
    if (value === null) throw usageError(`--${flag} is missing: TLS needs it`)
    return value
  }
  return {
    files: {
      certificate: need(`${port}-cert`, certificate),
      key: need(`${port}-key`, key),
      authorities: port === 'peer' ? need('peer-ca', authorities) : null,
    },
    isRequired: mode !== 'accept',
  }
}
