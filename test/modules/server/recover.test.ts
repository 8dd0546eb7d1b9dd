// Tests the offline backup and the recovery on real data directories, which the test writes as a node would.
import { cpSync, existsSync, mkdirSync, readdirSync, renameSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import type { Test } from 'tap'
import {
  asClusterTime,
  asDiskId,
  asIndex,
  asLockName,
  asNodeId,
  asProcessEpoch,
  asTerm,
  asToken,
} from '../../../src/base/ids.ts'
import { encodeCommand } from '../../../src/codec/command.ts'
import { newestClusterVersion } from '../../../src/lockfsm/state/version.ts'
import { defaultLimits } from '../../../src/lockfsm/state/state.ts'
import { composeRecord } from '../../../src/node/membership/bootstrap.ts'
import { initialConfiguration } from '../../../src/raft/configuration.ts'
import type { Entry, EntryNote } from '../../../src/raft/entry.ts'
import { recover } from '../../../src/server/recover.ts'
import type { Recovery } from '../../../src/server/recover.ts'
import { readRestorable, resumeRestore } from '../../../src/server/restore-file.ts'
import { StoppedNode } from '../../../src/server/stopped-node.ts'
import { BootstrapFile } from '../../../src/storage/bootstrap-store.ts'
import { openLevelLogStore } from '../../../src/storage/level-log-store.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { closeWithoutDraining } from '../storage/journal-builders.ts'
import { Table } from '../lockfsm/table.ts'

const members = ['n1', 'n2', 'n3'].map((id) => ({ id: asNodeId(id), diskId: asDiskId(id.slice(1).padStart(32, '0')) }))
const [own] = members as [(typeof members)[number]]
const meta = { node: own.id, diskId: own.diskId, epoch: asProcessEpoch(1), bootstrapped: true, voterSince: asIndex(0) }
const record = composeRecord(members, { ...defaultLimits }, null)
const policy = { keepsRuns: true, quarantine: 'auto' } as const
const confirmed = { ...policy, lost: ['n3', 'n2'] }

/** Creates the directory of n1. Its log has a completed run, a lock with a TTL of an hour, and then these notes. */
async function survivor(t: Test, notes: readonly EntryNote[] = []): Promise<string> {
  const directory = temporaryDirectory(t)
  const file = new BootstrapFile(join(directory, 'founding'))
  await promisify(file.write.bind(file))(record)
  const table = new Table()
  const commands = [
    table.acquireCommand({ once: 'schema-42' }),
    { kind: 'release', lock: asLockName('x'), token: asToken(1), session: null } as const,
    table.acquireCommand({ lock: 'long', ttlMs: 3_600_000 }),
  ]
  const empty = new Uint8Array(0)
  const entries = [
    { payload: empty, note: { kind: 'versionRaised', version: newestClusterVersion } as const },
    ...commands.map((command) => ({ payload: encodeCommand(table.numbered(command)) })),
    ...notes.map((note) => ({ payload: empty, note })),
  ].map((entry, place): Entry => ({ index: asIndex(place + 1), term: asTerm(3), time: asClusterTime(0), ...entry }))
  const log = await openLevelLogStore(join(directory, 'log'))
  const hardState = { currentTerm: asTerm(3), votedFor: null }
  const unchanged = { truncateFrom: null, trimTo: null, installed: null, peers: null }
  const write = promisify(log.write.bind(log))
  await write({ meta, hardState, entries: entries.slice(0, 1), ...unchanged })
  // Only the journal has these entries.
  await write({ meta: null, hardState: null, entries: entries.slice(1), ...unchanged })
  await closeWithoutDraining(t, log)
  return directory
}

async function clusterOf(directory: string): Promise<string> {
  await using node = await StoppedNode.open(directory)
  return node.record.clusterId
}

t.test('nothing is changed until the operator names exactly the other members', async (t) => {
  const directory = await survivor(t)
  for (const lost of [[], ['n2'], ['n1', 'n2', 'n3'], ['n2', 'n3', 'n4']]) {
    const plan = await recover(directory, { ...policy, lost })
    t.match(plan, {
      otherMembers: ['n2', 'n3'],
      lastEntry: { term: 3, index: 4 },
      keptRuns: 1,
      quarantineMs: 3_600_000,
    })
    t.equal(await clusterOf(directory), record.clusterId)
  }
})

t.test('a member whose removal may not be committed must be confirmed too', async (t) => {
  const without = (member: string, count: number): EntryNote => {
    const configuration = initialConfiguration(members.slice(0, count))
    return { kind: 'membersChanged', change: 'remove', member: asNodeId(member), configuration }
  }
  const othersAfter = async (...notes: readonly EntryNote[]) =>
    (await recover(await survivor(t, notes), { ...policy, lost: [] })).otherMembers
  t.same(await othersAfter(without('n3', 2)), ['n2', 'n3'])
  t.same(await othersAfter(without('n3', 2), without('n2', 1)), ['n2'], 'the next change shows that it was committed')
})

t.test('S2 a recovery makes a new cluster of one member, and keeps the old data and its backup', async (t) => {
  const directory = await survivor(t)
  const startedAt = Date.now()
  const { clusterId, firstToken, archive } = (await recover(directory, confirmed)) as Recovery
  t.not(clusterId, record.clusterId)
  t.equal(await clusterOf(directory), clusterId)
  t.ok(firstToken >= 1000 * startedAt)
  t.equal(await clusterOf(archive), record.clusterId)
  t.match(await readRestorable(join(archive, 'survivor.backup'), policy), { runs: [{ name: 'schema-42' }] })
  await t.rejects(recover(directory, confirmed), { message: /only member of its cluster/ })
})

t.test('H27 a recovery that was interrupted after any rename cannot be started, and is completed', async (t) => {
  const finished = await survivor(t)
  const { clusterId, archive } = (await recover(finished, confirmed)) as Recovery
  // Each step undoes one more rename of the exchange.
  const undo: readonly ((data: string, staging: string) => void)[] = [
    () => {},
    (data, staging) => renameSync(join(data, 'log'), join(staging, 'new/log')),
    (data, staging) => {
      renameSync(join(data, 'founding'), join(staging, 'new/founding'))
      cpSync(join(staging, 'founding'), join(data, 'founding'))
    },
    (data, staging) => renameSync(join(staging, 'state'), join(data, 'state')),
  ]
  for (const undone of undo.keys()) {
    const data = temporaryDirectory(t)
    const staging = join(data, 'recovering')
    cpSync(finished, data, { recursive: true })
    renameSync(archive.replace(finished, data), staging)
    mkdirSync(join(staging, 'new'))
    for (const step of undo.slice(0, undone + 1)) step(data, staging)
    if (undone > 0) {
      // A node that is started now creates an empty log, and then finds that it has a bootstrap file.
      await (await openLevelLogStore(join(data, 'log'))).close()
      await t.rejects(clusterOf(data), { code: 'damaged' })
    }
    t.match(await recover(data, confirmed), { clusterId })
    t.equal(await clusterOf(data), clusterId)
    t.equal(await clusterOf(archive.replace(finished, data)), record.clusterId)
  }
})

t.test('a directory that cannot be recovered is named with the cause, and is left as it is', async (t) => {
  const empty = temporaryDirectory(t)
  await t.rejects(recover(empty, confirmed), { message: /not the data directory of a cluster member/ })
  t.same(readdirSync(empty), [])
  const directory = await survivor(t)
  const running = await openLevelLogStore(join(directory, 'log'))
  await t.rejects(recover(directory, confirmed), { code: 'locked' })
  await running.close()
  rmSync(join(directory, 'log'), { recursive: true })
  await t.rejects(recover(directory, confirmed), { code: 'damaged', message: /log is missing/ })
  t.notOk(existsSync(join(directory, 'log')))
})

t.test("another user's directory is not recovered", async (t) => {
  const directory = await survivor(t)
  const { uid } = statSync(directory)
  t.intercept(process, 'geteuid', { value: () => uid + 1 })
  await t.rejects(recover(directory, confirmed), { message: `belongs to user ${uid}.` })
})

t.test('an interrupted restore is completed only with the same backup and flags', async (t) => {
  const { archive } = (await recover(await survivor(t), confirmed)) as Recovery
  const restore = join(archive, 'survivor.backup')
  const stored = composeRecord(members, {}, await readRestorable(restore, policy))
  const unfinished = { ...meta, bootstrapped: false }
  t.match(await resumeRestore({ restore, restorePolicy: policy }, stored, unfinished), { quarantineMs: 3_600_000 })
  const others = [
    { restore: null, restorePolicy: policy },
    { restore, restorePolicy: { ...policy, quarantine: 0 } },
  ]
  for (const config of others) {
    await t.rejects(resumeRestore(config, stored, unfinished), { code: 'config', message: /middle of a restore/ })
    t.equal(await resumeRestore(config, stored, meta), null, 'afterwards the flags do not matter')
  }
})
