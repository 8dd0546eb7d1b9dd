// Verifies a backup by doing everything that `--restore` does except the bootstrap: checks the file, loads its records
// and applies its entries. `holdfast verify-backup` imports this module.
import { defaultLimits } from '../lockfsm/state/state.ts'
import { restore, restoreJump } from '../node/membership/restore.ts'
import { hashBackup, readBackup } from '../storage/backup-reader.ts'
import type { BackupPart } from '../storage/backup-format.ts'

export interface VerifiedBackup {
  readonly sha256: string
  readonly clusterId: string
  /** The index of the last log entry in the backup. */
  readonly index: number
  /** All tokens issued before the backup are lower than this. */
  readonly nextToken: number
}

/** Throws BackupError. */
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
  const { from, firstToken } = await restore({ path, sha256, parts: parts(), limits: defaultLimits })
  return { sha256, clusterId: from, index, nextToken: firstToken - restoreJump }
}
