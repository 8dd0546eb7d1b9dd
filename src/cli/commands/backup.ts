// `backup` and `verify-backup`. A backup is written to a temporary file, and renamed only after it is synced and its
// checksum is verified, so a failed backup never overwrites the previous one.
import { rmSync } from 'node:fs'
import { open, rename, rm, stat } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { Command } from 'commander'
import { isHoldfastError } from '../../client/internal.ts'
import type { ByteStream } from '../../client/internal.ts'
import { describeCompression, verifiedChecksum } from '../../storage/backup-checksum.ts'
import { withCluster } from '../common/connection.ts'
import type { Cluster } from '../common/connection.ts'
import { Failure, failureOf } from '../common/failures.ts'
import { renameTargetOf } from '../common/files.ts'
import { rejectFlags, withExamples } from '../common/flags.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import { requireOneCluster } from '../common/nodes.ts'
import { codeOf, failWithoutServer, ifInstalled, rethrowAsFileFailure } from '../common/offline.ts'
import { durationText } from '../output/durations.ts'
import { Output } from '../output/output.ts'
import { bytesText, printable } from '../output/table.ts'

interface BackupFlags extends ConnectionFlags {
  readonly stale: boolean
  readonly data?: string
}

export function addBackup(program: Command): void {
  const command = withExamples(
    program.command('backup'),
    'holdfast backup today.backup',
    'holdfast backup /var/backups  # create a timestamped file in this directory',
    'holdfast backup --data /var/lib/holdfast rescue.backup  # from a stopped node',
  )
    .summary('save a backup of the cluster to a file')
    .description(
      'Save all committed state to a file, from which `holdfast serve --restore` can bootstrap a new cluster. The nodes keep serving. The backup fails if no data arrives for --timeout.',
    )
    .argument('<file>', 'destination file or directory; a symbolic link is followed')
    .option('--stale', 'back up one node without requiring quorum; recent changes may be missing', false)
    .option('--data <dir>', 'back up the data directory of a stopped node instead; recent changes may be missing')
  withCluster(command, async (cluster, target: string, flags: BackupFlags) => {
    if (flags.data !== undefined)
      rejectFlags(command, ['--endpoints', '--header'], 'with --data, which contacts no node')
    await saveBackup(cluster, target, flags)
  })
}

export async function saveBackup(cluster: Cluster, target: string, flags: BackupFlags): Promise<void> {
  const saved = await save(cluster, target, flags).catch(rethrowAsFileFailure)
  cluster.output.result(saved, () => [`${printable(saved.file)}: ${bytesText(saved.bytes)}`])
}

export function addVerifyBackup(program: Command): void {
  withExamples(program.command('verify-backup'), 'holdfast verify-backup today.backup')
    .summary('check that a backup can be restored')
    .description('Read a backup as a restore would, without changing anything. No cluster is needed.')
    .argument('<file>', 'backup file')
    .option('--json', 'print results and errors as JSON', false)
    .action((file: string, flags: { readonly json: boolean }) =>
      verify(file, new Output(flags)).catch(rethrowAsFileFailure),
    )
}

async function save(
  cluster: Cluster,
  target: string,
  flags: BackupFlags,
): Promise<{ file: string; bytes: number; sha256: string }> {
  const file = await fileFor(target)
  const destination = file === '' || file === '-' ? null : renameTargetOf(file)
  if (destination === null)
    throw new Failure('usage', `cannot save a backup to "${printable(target)}". Specify a regular file or a directory`)
  const unfinished = `${destination}.${process.pid}.unfinished`
  // Only the owner may read a backup, because it contains the metadata and tokens of all locks.
  await using handle = await open(unfinished, 'wx+', 0o600)
  removeOnSignal(unfinished)
  try {
    await (flags.data === undefined ? download(cluster, handle, flags) : readDataDirectory(handle, flags.data))
    const { size: bytes } = await handle.stat()
    const sha256 = await verifiedChecksum(handle)
    if (sha256 === null)
      throw new Failure(
        'unreachable',
        `the backup was interrupted after ${bytesText(bytes)}. Nothing was saved; retry the command`,
      )
    await handle.sync()
    await rename(unfinished, destination)
    return { file, bytes, sha256 }
  } finally {
    await rm(unfinished, { force: true })
  }
}

async function download(cluster: Cluster, file: FileHandle, flags: BackupFlags): Promise<void> {
  await requireOneCluster(cluster)
  const started = cluster.operations.backup({ isStale: flags.stale })
  const stream = await (flags.stale ? started : started.catch(suggestStaleFlag))
  await copy(stream, file, flags.timeout)
}

async function readDataDirectory(file: FileHandle, directory: string): Promise<void> {
  const { StoppedNode } = (await ifInstalled(import('../../server/stopped-node.ts'))) ?? failWithoutServer()
  await using node = await StoppedNode.open(directory)
  for await (const chunk of node.backup()) await file.writeFile(chunk)
}

function suggestStaleFlag(cause: unknown): never {
  if (!isHoldfastError(cause) || cause.code !== 'no_leader') throw cause
  const { ending, message } = failureOf(cause)
  throw new Failure(
    ending,
    `${message}. If no node with a quorum can be reached, use --stale to back up a single node`,
    {
      cause,
    },
  )
}

function removeOnSignal(file: string): void {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
    process.once(signal, () => {
      rmSync(file, { force: true })
      process.kill(process.pid, signal)
    })
  }
}

async function fileFor(target: string): Promise<string> {
  const found = await stat(target).catch(() => null)
  if (found?.isDirectory() === true)
    return join(target, `holdfast-${new Date().toISOString().replaceAll(/[-:]|\.\d+/g, '')}.backup`)
  if ((await stat(dirname(target)).catch(codeOf)) === 'ENOENT')
    throw new Failure('bad_file', `directory ${printable(dirname(target))} does not exist`)
  return target
}

/** Copies the stream to the file until it ends or stays idle for `idleMaxMs`. */
async function copy(stream: ByteStream, file: FileHandle, idleMaxMs: number): Promise<void> {
  for (;;) {
    const idleTimer = setTimeout(() => stream.close(), idleMaxMs)
    const chunk = await stream.read()
    clearTimeout(idleTimer)
    if (chunk === null) return
    await file.writeFile(chunk)
  }
}

async function verify(file: string, output: Output): Promise<void> {
  const server = await ifInstalled(import('../../server/restore-file.ts'))
  if (server === null) return verifyChecksum(file, output)
  const found = await server.verifyBackup(file)
  output.result({ file, ...found }, () => [
    `${printable(file)} can be restored: cluster ${found.clusterId} up to entry ${found.index}, tokens below ${found.nextToken}`,
    `a restored cluster withholds locks for ${durationText(found.quarantineMs)}, unless --restore-quarantine-ms sets another time`,
  ])
}

async function verifyChecksum(file: string, output: Output): Promise<void> {
  await using handle = await open(file)
  const compression = await describeCompression(handle)
  if (compression !== null) throw new Failure('bad_file', `${printable(file)} cannot be verified: ${compression}`)
  const sha256 = await verifiedChecksum(handle)
  if (sha256 === null) throw new Failure('bad_file', `${printable(file)} is not a backup, or is truncated or corrupt`)
  output.result({ file, sha256 }, () => [`${printable(file)} is complete and unchanged`])
  output.remark('only the checksum was verified. To verify the contents, install the full holdfast package')
}
