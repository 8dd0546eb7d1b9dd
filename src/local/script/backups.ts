// `cluster.sh backup` and `restore`. Neither overwrites anything.
import { existsSync, readdirSync, statSync } from 'node:fs'
import { resolve } from 'node:path'
import { saveBackup } from '../../cli/commands/backup.ts'
import { quarantineLines, readQuarantine } from '../../cli/commands/recover.ts'
import { Failure } from '../../cli/common/failures.ts'
import { connectAsAdmin } from '../cluster/admin.ts'
import { filesOf, possibleNodes } from '../cluster/layout.ts'
import type { Layout } from '../cluster/layout.ts'
import { say, suggestCli } from './messages.ts'
import { requireCluster, requireRunning } from './preconditions.ts'
import { up } from './up.ts'
import type { UpOptions } from './up.ts'

export async function backup(layout: Layout, file: string | undefined): Promise<void> {
  if (!file) throw new Failure('usage', 'missing file name. Usage: ./cluster.sh backup FILE')
  if (existsSync(file)) throw new Failure('usage', `${file} already exists`)
  requireCluster(layout)
  await requireRunning(layout)
  await using cluster = await connectAsAdmin(layout)
  await saveBackup(cluster, file, { stale: false, ...cluster.flags })
}

/** Requires empty data directories, because a node with data would reject or ignore the backup. */
export async function restore(layout: Layout, file: string | undefined, options: UpOptions): Promise<void> {
  if (!file) throw new Failure('usage', 'missing file name. Usage: ./cluster.sh restore FILE [3|5]')
  if (statSync(file, { throwIfNoEntry: false })?.isFile() !== true)
    throw new Failure('usage', `backup file ${file} does not exist`)
  for (const { data } of possibleNodes.map((node) => filesOf(layout, node)))
    if (existsSync(data) && readdirSync(data).length > 0)
      throw new Failure('usage', `${data} already contains data. Run ./cluster.sh wipe to delete it`)
  await explainQuarantine(await up(layout, { restore: resolve(file), ...options }))
}

/** Says how long a restored cluster withholds its locks, and how to end that. */
async function explainQuarantine(layout: Layout): Promise<void> {
  await using cluster = await connectAsAdmin(layout)
  // The identities in the backup may deny this call.
  const quarantine = await readQuarantine(cluster).catch(() => null)
  if (quarantine?.remainingMs === 0) return
  const lines = quarantine === null ? ['by default, the quarantine lasts at least 30s'] : quarantineLines(quarantine)
  say(`Locks are withheld until the leases of the old cluster have expired: ${lines.join('\n')}`)
  say('If their holders have stopped, end the quarantine now:')
  suggestCli(layout, 'quarantine --shorten-to 0', { asAdmin: true })
}
