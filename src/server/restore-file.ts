// Reads a backup file for `--restore`, `holdfast recover` and `holdfast verify-backup`: checks the file, loads its
// records and applies its entries.
import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { AccessFileError, decodeAccessFile, parseAccessFile } from '../access/access-file.ts'
import { permissionsOf } from '../access/policy.ts'
import { asError } from '../base/assert.ts'
import { scopeText } from '../lockfsm/state/scopes.ts'
import { defaultLimits } from '../lockfsm/state/state.ts'
import { keysWithoutTtlWarning } from '../node/membership/old-leases.ts'
import type { LeaseSummary, OldPermissions } from '../node/membership/old-leases.ts'
import { isRestoredFrom, restore, restoreJump } from '../node/membership/restore.ts'
import type { Restorable, RestorePolicy } from '../node/membership/restore.ts'
import { hashBackup, readBackup } from '../storage/backup-reader.ts'
import type { BackupPart } from '../storage/backup-format.ts'
import type { BootstrapRecord } from '../codec/bootstrap-record.ts'
import type { LogMeta } from '../storage/log-store.ts'
import { ConfigError } from './config.ts'
import type { Config } from './config.ts'

export interface VerifiedBackup {
  readonly sha256: string
  readonly clusterId: string
  /** The index of the last log entry in the backup. */
  readonly index: number
  /** All tokens issued before the backup are lower than this. */
  readonly nextToken: number
  /** How long a restored cluster withholds locks by default. */
  readonly quarantineMs: number
}

/** What the operator needs to know about a restore. */
export interface RestoreSummary {
  readonly keptRuns: number
  /** How long no lock is granted. */
  readonly quarantineMs: number
  /** The locks that stay in quarantine for longer. */
  readonly quarantinedScopes: readonly { readonly scope: string; readonly durationMs: number }[]
  readonly leases: LeaseSummary
  /** Risks that the quarantine does not remove. */
  readonly warnings: readonly string[]
}

/** Throws BackupError. */
export async function readRestorable(path: string, policy: RestorePolicy): Promise<Restorable> {
  return restore({ path, sha256: await hashBackup(path), parts: readBackup(path), limits: defaultLimits, policy })
}

/** Adds the sources of permissions to a policy whose quarantine depends on them. Throws AccessFileError. */
export async function withPermissions(policy: RestorePolicy, accessFile: string | undefined): Promise<RestorePolicy> {
  if (policy.quarantine !== 'auto') return policy
  if (accessFile === undefined) return { ...policy, permissionsIn }
  try {
    return { ...policy, permissionsIn, permissions: permissionsIn(decodeAccessFile(await readFile(accessFile))) }
  } catch (error) {
    throw new AccessFileError(`the access file ${accessFile} cannot be used: ${asError(error).message}`)
  }
}

function permissionsIn(document: string): OldPermissions {
  const { identities } = parseAccessFile(document)
  return new Map(Object.entries(identities).map(([name, entry]) => [name, permissionsOf(entry)]))
}

const widenedScopesWarning =
  'the quarantine covers the locks that each identity may hold in this data. If one was permitted further locks since, set a quarantine for all locks, or stop its clients'
const revivedKeysWarning =
  'the identities are restored as they are in this data, so keys that were revoked since are valid again, and newer keys are missing. Check them with `holdfast identity ls`'

export function summaryOf({
  runs,
  pauses,
  quarantineMs,
  quarantinedScopes,
  leases,
  identities,
}: Restorable): RestoreSummary {
  const coverage =
    (quarantinedScopes[0]?.durationMs ?? quarantineMs) < leases.quarantineMs
      ? `holders of the old cluster may rely on their leases for ${Math.ceil(leases.quarantineMs / 1000)} s after it stopped, ` +
        `and the new cluster grants the same locks ${quarantineMs === 0 ? 'at once' : 'earlier'}`
      : 'the quarantine cannot cover a longer lease that is missing from this data. If your applications may hold one, stop them'
  const unscoped =
    leases.unscopedIdentities.length > 0 && quarantineMs === leases.allLocksMs
      ? `the leases of ${leases.unscopedIdentities.join(', ')} quarantine all locks, because it is unknown which locks these identities could hold${identities === null ? '. To limit that, use --access-file with the access file of the old cluster' : ''}`
      : null
  const scopes = quarantinedScopes.map((each) => ({ scope: scopeText(each), durationMs: each.durationMs }))
  const paused =
    pauses.length > 0
      ? `${pauses.length === 1 ? 'a pause stays' : `${pauses.length} pauses stay`} in effect, even if resumed after this data was saved. \`holdfast pause\` lists them`
      : null
  const revived = identities === null ? null : revivedKeysWarning
  const widened = identities !== null && scopes.length > 0 ? widenedScopesWarning : null
  const warnings = [coverage, unscoped, paused, keysWithoutTtlWarning(leases), revived, widened].filter(
    (warning) => warning !== null,
  )
  return { keptRuns: runs.length, quarantineMs, quarantinedScopes: scopes, leases, warnings }
}

/**
 * Checks `--restore` on a node that has stored its bootstrap record. Returns the backup if the node still needs it to
 * complete the bootstrap. Afterwards the flag may stay, even if the file is gone. Throws ConfigError.
 */
export async function resumeRestore(
  { restore: path, restorePolicy, access }: Pick<Config, 'restore' | 'restorePolicy'> & Partial<Pick<Config, 'access'>>,
  { clusterId, restored, members }: BootstrapRecord,
  meta: LogMeta | null,
): Promise<Restorable | null> {
  const isUnfinished = meta?.bootstrapped === false && members.some(({ diskId }) => diskId === meta.diskId)
  if (restored !== null && isUnfinished) {
    const backup = path === null ? null : await readRestorable(path, await withPermissions(restorePolicy, access?.file))
    if (backup?.sha256 === restored.sha256) return backup
    throw new ConfigError(
      '--restore: this node was stopped in the middle of a restore. Start it with the same backup, access file and --restore flags, or empty the data directories of all nodes and start again',
    )
  }
  if (path === null || (restored !== null && (!existsSync(path) || isRestoredFrom(restored, await hashBackup(path)))))
    return null
  throw new ConfigError(
    `--restore: this node already belongs to cluster ${clusterId}, which was not restored from ${path}`,
  )
}

/** Does everything that `--restore` does except the bootstrap. Throws BackupError. */
export async function verifyBackup(path: string): Promise<VerifiedBackup> {
  const sha256 = await hashBackup(path)
  let index = 0
  async function* parts(): AsyncGenerator<BackupPart> {
    for await (const part of readBackup(path)) {
      if (part.kind === 'header') index = part.checkpoint?.index ?? 0
      if (part.kind === 'entries') index += part.entries.length
      yield part
    }
  }
  const policy: RestorePolicy = { keepsRuns: true, quarantine: 'auto' }
  const { from, firstToken, leases } = await restore({ path, sha256, parts: parts(), limits: defaultLimits, policy })
  return { sha256, clusterId: from, index, nextToken: firstToken - restoreJump, quarantineMs: leases.quarantineMs }
}
