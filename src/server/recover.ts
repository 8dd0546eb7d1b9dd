// Turns the data directory of a surviving node into that of a new cluster with this node as its only member: makes an
// offline backup, and restores it as `--restore` does. `holdfast recover` imports this module.
//
// The new files are prepared in the subdirectory `recovering`, and then exchanged for the old ones. The exchange takes
// several renames. From the first to the last, the data directory has a bootstrap file but no log, so a node refuses to
// start with it, and cannot mistake it for an empty one (H27). Running the command again completes the exchange.
import { copyFile, mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { asDiskId, asIndex, asProcessEpoch } from '../base/ids.ts'
import type { NodeId } from '../base/ids.ts'
import { defaultLimits } from '../lockfsm/state/state.ts'
import { newDiskId } from '../node/host/process-host.ts'
import { composeRecord } from '../node/membership/bootstrap.ts'
import { initialLog } from '../node/membership/initial-log.ts'
import { restore } from '../node/membership/restore.ts'
import type { Restorable, RestorePolicy } from '../node/membership/restore.ts'
import { BootstrapFile } from '../storage/bootstrap-store.ts'
import type { BootstrapRecord } from '../codec/bootstrap-record.ts'
import { syncDirectory, syncFile, writeDurably } from '../storage/durable-file.ts'
import { exists } from '../storage/level-directory.ts'
import { openLevelLogStore } from '../storage/level-log-store.ts'
import { readRestorable, summaryOf, withPermissions } from './restore-file.ts'
import type { RestoreSummary } from './restore-file.ts'
import { DataDirectoryError, readBootstrapRecord, StoppedNode } from './stopped-node.ts'

export interface RecoveryPlan extends RestoreSummary {
  readonly node: string
  /** The node's peer address, if its log has it. */
  readonly address: string | null
  readonly oldClusterId: string
  /** Of several survivors, the one with the highest term, and then the highest index, knows most (§5.4.1). */
  readonly lastEntry: { readonly index: number; readonly term: number }
  /** The members that must never start again. */
  readonly otherMembers: readonly string[]
}

export interface Recovery extends RecoveryPlan {
  readonly clusterId: string
  readonly firstToken: number
  /** The directory with the old data and its backup. */
  readonly archive: string
}

export interface RecoverOptions extends RestorePolicy {
  /** The members that the operator has confirmed to be lost for good. */
  readonly lost: readonly string[]
  /** The access file of the old cluster. */
  readonly accessFile?: string | undefined
}

/** Recovers the node, or only returns the plan if `lost` does not name exactly the other members. */
export async function recover(directory: string, options: RecoverOptions): Promise<Recovery | RecoveryPlan> {
  const staging = join(directory, 'recovering')
  const isInterrupted = await exists(join(staging, 'log'))
  if (isInterrupted) {
    await readBootstrapRecord(directory)
  } else {
    const plan = await prepare(directory, staging, {
      ...options,
      ...(await withPermissions(options, options.accessFile)),
    })
    if (plan !== null) return plan
    await moveDurably({ from: directory, to: staging }, 'log')
  }
  return exchange(directory, staging)
}

/** Writes the backup and the new cluster's files to `staging`. Returns the plan instead if it is not confirmed. */
async function prepare(directory: string, staging: string, options: RecoverOptions): Promise<RecoveryPlan | null> {
  await using node = await StoppedNode.open(directory)
  const others = otherMembersOf(node)
  if (others.length === 0)
    throw new DataDirectoryError(`${node.id} is the only member of its cluster, and needs no recovery. Start it`)
  if (others.join() !== [...new Set(options.lost)].sort().join()) {
    const source = { path: directory, sha256: '', parts: node.parts() }
    return planOf(node, await restore({ ...source, limits: defaultLimits, policy: options }))
  }
  await rm(staging, { recursive: true, force: true })
  await mkdir(staging, { mode: 0o700 })
  const backup = join(staging, 'survivor.backup')
  await writeFile(backup, node.backup(), { mode: 0o600 })
  await copyFile(join(directory, 'founding'), join(staging, 'founding'))
  await Promise.all([syncFile(backup), syncFile(join(staging, 'founding'))])
  const restored = await readRestorable(backup, options)
  const record = await bootstrapAlone(join(staging, 'new'), node.id, restored)
  const recovery: Recovery = {
    ...planOf(node, restored),
    clusterId: record.clusterId,
    firstToken: record.restored?.firstToken ?? 0,
    archive: `before-recovery-${node.record.clusterId.slice(0, 8)}-${record.clusterId.slice(0, 8)}`,
  }
  await writeDurably(join(staging, 'recovery.json'), JSON.stringify(recovery))
  return null
}

function otherMembersOf({ id, members }: StoppedNode): readonly string[] {
  return members.map((member) => member.id).filter((member) => member !== id)
}

function planOf(node: StoppedNode, restored: Restorable): RecoveryPlan {
  return {
    node: node.id,
    address: node.members.find(({ id }) => id === node.id)?.address ?? null,
    oldClusterId: node.record.clusterId,
    lastEntry: node.last,
    otherMembers: otherMembersOf(node),
    ...summaryOf(restored),
  }
}

/** Writes the files that a node has when it has bootstrapped a cluster of its own from this backup. */
async function bootstrapAlone(directory: string, node: NodeId, restored: Restorable): Promise<BootstrapRecord> {
  const diskId = asDiskId(newDiskId())
  const record = composeRecord([{ id: node, diskId }], { ...defaultLimits }, restored)
  const file = new BootstrapFile(join(directory, 'founding'))
  await promisify(file.write.bind(file))(record)
  const log = await openLevelLogStore(join(directory, 'log'))
  try {
    const meta = { node, diskId, epoch: asProcessEpoch(1), bootstrapped: true, voterSince: asIndex(0) }
    const unchanged = { truncateFrom: null, trimTo: null, installed: null, peers: null }
    await promisify(log.write.bind(log))({ meta, ...initialLog(restored, node), ...unchanged })
  } finally {
    await log.close()
  }
  return record
}

/** Completes the exchange after the old log was moved. Each step is skipped if an interrupted run has done it. */
async function exchange(directory: string, staging: string): Promise<Recovery> {
  const recovery: Recovery = JSON.parse(await readFile(join(staging, 'recovery.json'), 'utf8'))
  const prepared = join(staging, 'new')
  if (await exists(join(prepared, 'log'))) {
    await removeEmptyLog(directory)
    if (await exists(join(staging, 'state'))) await rm(join(directory, 'state'), { recursive: true, force: true })
    else await moveDurably({ from: directory, to: staging }, 'state')
    await moveDurably({ from: prepared, to: directory }, 'founding')
    await moveDurably({ from: prepared, to: directory }, 'log')
  }
  await rm(prepared, { recursive: true, force: true })
  const archive = join(directory, recovery.archive)
  await rename(staging, archive)
  await syncDirectory(directory)
  return { ...recovery, archive }
}

/** A node that was started during an interrupted recovery has left empty databases. */
async function removeEmptyLog(directory: string): Promise<void> {
  const path = join(directory, 'log')
  if (!(await exists(path))) return
  const log = await openLevelLogStore(path)
  await log.close()
  if (log.stored.meta !== null)
    throw new DataDirectoryError(
      `${directory} has a log besides that of an interrupted recovery. Move one of them away`,
    )
  await rm(path, { recursive: true })
}

/** Moves `name` from one directory to another, if it exists. */
async function moveDurably({ from, to }: { from: string; to: string }, name: string): Promise<void> {
  if (!(await exists(join(from, name)))) return
  await rename(join(from, name), join(to, name))
  await syncDirectory(to)
  await syncDirectory(from)
}
