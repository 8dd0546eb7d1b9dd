// Generates real certificates for tests and writes them to the test's directory.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { CredentialFiles } from '../../../src/tls/flags.ts'
import { createAuthority, createCertificate } from '../../../src/tls/generate-certificates.ts'
import type { CertificateWithKey, CertificateRequest } from '../../../src/tls/generate-certificates.ts'
import { ReloadingCredentials } from '../../../src/tls/reloading-credentials.ts'
import type { ReloadingCredentialsOptions } from '../../../src/tls/reloading-credentials.ts'
import { TlsPort } from '../../../src/tls/tls-port.ts'

export const dayMs = 86_400_000

/** A validity period given in days from now; negative values are in the past. */
export function days(from: number, until: number): { from: Date; until: Date } {
  return { from: new Date(Date.now() + from * dayMs), until: new Date(Date.now() + until * dayMs) }
}

export const authority = (name = 'test'): Promise<CertificateWithKey> => createAuthority(name, days(-100, 1000))

/** Issues a certificate for these member IDs or host names, valid for a year by default. */
export function certificate(
  by: CertificateWithKey,
  names: readonly string[],
  other: Partial<CertificateRequest> = {},
): Promise<CertificateWithKey> {
  return createCertificate(by, { names, uses: ['server', 'client'], ...days(-1, 365), ...other })
}

/** Writes or overwrites the certificate, key and CA files. */
export function writeCredentials(t: Test, name: string, own: CertificateWithKey, ca?: string): CredentialFiles {
  const directory = t.testdirName === undefined ? '' : t.testdirName
  const write = (kind: string, text: string): string => {
    const file = join(directory, `${name}.${kind}`)
    writeFileSync(file, text)
    return file
  }
  return {
    certificate: write('pem', own.certificate),
    key: write('key', own.key),
    authorities: ca === undefined ? null : write('ca', ca),
  }
}

/** Writes or overwrites a certificate for these members, and returns the flags that turn on peer TLS with it. */
export async function issuePeerTls(
  t: Test,
  ca: CertificateWithKey,
  ids: readonly string[],
  other: Partial<CertificateRequest> = {},
) {
  const files = writeCredentials(t, ids.join('-'), await certificate(ca, ids, other), ca.certificate)
  return { 'peer-cert': files.certificate, 'peer-key': files.key, 'peer-ca': files.authorities ?? '' }
}

export interface Report {
  readonly level: string
  readonly message: string
}

export async function openCredentials(
  files: CredentialFiles,
  member: string | null,
  { reports = [], ...other }: Partial<ReloadingCredentialsOptions> & { reports?: Report[] } = {},
): Promise<ReloadingCredentials> {
  const report = (level: string, message: string): void => void reports.push({ level, message })
  return ReloadingCredentials.open({ files, member, now: Date.now, isRequired: true, report, ...other })
}

export async function tlsPort(files: CredentialFiles, member: string | null, isRequired = true): Promise<TlsPort> {
  const credentials = await openCredentials(files, member)
  return new TlsPort({
    name: member === null ? 'http' : 'peer',
    credentials,
    isRequired,
    firstByteTimeoutMs: 60_000,
    pendingMax: 16,
  })
}
