// TLS flags for a node's two ports: `--http-*` for clients and `--peer-*` for the other members.
import { existsSync } from 'node:fs'
import { mayBeKeyMaterial } from '../base/key-material.ts'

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

const modes = '`require`, or `accept` to also allow plaintext connections'

export const tlsOptions = [
  {
    flag: 'http-cert',
    variable: 'HOLDFAST_HTTP_CERT',
    value: 'file',
    meaning: 'PEM certificate for the client port; all TLS files are reloaded when they change',
    byDefault: 'none; clients connect without TLS',
  },
  {
    flag: 'http-key',
    variable: 'HOLDFAST_HTTP_KEY',
    value: 'file',
    meaning: 'PEM private key for `--http-cert`',
    byDefault: 'none',
  },
  {
    flag: 'http-tls',
    variable: 'HOLDFAST_HTTP_TLS',
    value: 'mode',
    meaning: `TLS mode of the client port: ${modes}`,
    byDefault: 'require, if a certificate is set',
  },
  {
    flag: 'peer-cert',
    variable: 'HOLDFAST_PEER_CERT',
    value: 'file',
    meaning: 'PEM certificate for peer connections; it must name the member ID of this node',
    byDefault: 'none; members connect without TLS',
  },
  {
    flag: 'peer-key',
    variable: 'HOLDFAST_PEER_KEY',
    value: 'file',
    meaning: 'PEM private key for `--peer-cert`',
    byDefault: 'none',
  },
  {
    flag: 'peer-ca',
    variable: 'HOLDFAST_PEER_CA',
    value: 'file',
    meaning: 'PEM bundle of the certificate authorities (CAs) trusted for peer certificates',
    byDefault: 'none',
  },
  {
    flag: 'peer-tls',
    variable: 'HOLDFAST_PEER_TLS',
    value: 'mode',
    meaning: `TLS mode of the peer port: ${modes}`,
    byDefault: 'require, if a certificate is set',
  },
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
    if (value === null) throw usageError(`--${flag} is missing; it is required for TLS`)
    if (mayBeKeyMaterial(value) && !existsSync(value))
      throw usageError(`--${flag}: must be the name of an existing file, not its content`)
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
