// Server flags for access control and the audit log.

/** In `report` mode all requests are served, and those that `require` would deny are logged. */
export type AccessMode = 'report' | 'require'

export interface AccessFlags {
  readonly file: string
  readonly mode: AccessMode
}

export const accessOptions = [
  {
    flag: 'access-file',
    variable: 'HOLDFAST_ACCESS_FILE',
    meaning:
      'file with identities, their hashed keys and their rights, as `holdfast key` writes it; read again when it changes',
    byDefault: 'none: everybody may do everything',
  },
  {
    flag: 'access',
    variable: 'HOLDFAST_ACCESS',
    meaning: '`require`, or `report`, which serves everybody and records who would be refused',
    byDefault: 'require, if there is an access file',
  },
  {
    flag: 'audit-file',
    variable: 'HOLDFAST_AUDIT_FILE',
    meaning: 'file to which the record of acts is appended',
    byDefault: 'stdout, as lines with `"log":"audit"`',
  },
] as const

/**
 * Returns null if no access file is configured. `flagValue` looks up a flag; `usageError` creates the error to throw.
 */
export function readAccessFlags(
  flagValue: (flag: (typeof accessOptions)[number]['flag']) => string | null,
  usageError: (message: string) => Error,
  { arePeersProven }: { readonly arePeersProven: boolean },
): AccessFlags | null {
  const file = flagValue('access-file')
  const mode = flagValue('access') ?? 'require'
  if (mode !== 'report' && mode !== 'require')
    throw usageError(`--access: ${JSON.stringify(mode)} is not report or require`)
  if (file === null) {
    if (flagValue('access') !== null) throw usageError('--access-file is missing: --access needs it')
    return null
  }
  if (mode === 'require' && !arePeersProven) {
    throw usageError(
      '--access: rights can be required only once members require TLS of each other (--peer-cert, and no `--peer-tls accept`), ' +
        'because whoever passes for a member can do anything. Until then give `--access report`',
    )
  }
  return { file, mode }
}
