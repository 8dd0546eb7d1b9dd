import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fc } from '../../../support/fast-check.ts'
import t from 'tap'
import { onlyCounters } from '../membership/restorable.ts'
import {
  asClusterId,
  asClusterTime,
  asDiskId,
  asIndex,
  asNodeId,
  asSequence,
  asToken,
} from '../../../../src/base/ids.ts'
import { defaultLimits } from '../../../../src/lockfsm/state/state.ts'
import { firstCounters, withFirstCounter } from '../../../../src/node/membership/first-counters.ts'
import { withInitialCounters, isRestoredFrom, restore, restoreJump } from '../../../../src/node/membership/restore.ts'
import type { Restorable } from '../../../../src/node/membership/restore.ts'
import { hashBackup, readBackup } from '../../../../src/storage/backup-reader.ts'
import type { BootstrapRecord } from '../../../../src/codec/bootstrap-record.ts'
import { anyWorld, World } from '../../lockfsm/world.ts'
import type { WorldEntry } from '../../lockfsm/world.ts'
import { someBootstrapRecord } from '../../storage/builders.ts'
import { temporaryDirectory } from '../../../support/temporary-directory.ts'
import { RecordedNode } from '../../../support/node/recorded-node.ts'
import { Ended } from '../../../support/node/manual-host.ts'
import { runCount } from '../../../support/run-count.ts'

const path = join(temporaryDirectory(t), 'some.backup')

/** Restores a backup from these bytes, as a new cluster would. */
async function restored(bytes: Buffer): Promise<Restorable> {
  writeFileSync(path, bytes)
  return restore({
    path,
    sha256: await hashBackup(path),
    parts: readBackup(path),
    limits: defaultLimits,
    policy: { keepsRuns: true, quarantine: 0 },
  })
}

/** A node with `count` entries, each with one command. */
function nodeWith(count: number): RecordedNode {
  const node = new RecordedNode(someBootstrapRecord)
  applyEntries(node, new World(), count)
  return node
}

function applyEntries(node: RecordedNode, world: World, count: number): void {
  for (let n = 0; n < count; n++)
    step(node, world, { movedMs: 1, actions: [{ what: 'acquire', node: 0, pick: 0, chance: n }], reload: null })
}

function step(node: RecordedNode, world: World, { movedMs, actions }: WorldEntry): void {
  // `World` generates commands submitted up to 30 s earlier, so start at a later time.
  const time = Math.max(node.state.time, 60_000) + movedMs
  world.learn(node.append(time, world.commands(actions, time)))
}

t.test(
  'a restored cluster issues higher tokens and sequence numbers than any issued before the backup began',
  async (t) => {
    const plan = fc.record({
      entries: anyWorld,
      beginAt: fc.nat(60),
      /** Intervals, in entries, between checkpoints, log trims and chunk reads. */
      checkpointEvery: fc.integer({ min: 1, max: 40 }),
      trimEvery: fc.integer({ min: 1, max: 40 }),
      pullEvery: fc.integer({ min: 1, max: 10 }),
    })
    await fc.assert(
      fc.property(plan, async ({ entries, beginAt, checkpointEvery, trimEvery, pullEvery }) => {
        const node = new RecordedNode(someBootstrapRecord)
        const world = new World()
        let backup = beginAt === 0 ? node.begin() : null
        const before = { token: node.state.nextToken, sequence: node.state.nextSequence }
        const chunks: Buffer[] = []
        let isWhole = false
        const pull = (): void => {
          if (backup === null || isWhole) return
          const chunk = node.pull(backup)
          if (chunk === null) isWhole = true
          else chunks.push(chunk)
        }
        for (const [position, entry] of entries.entries()) {
          step(node, world, entry)
          if (position % checkpointEvery === 0) node.checkpoint()
          if (position % trimEvery === 0) node.trim()
          if (backup === null && position >= beginAt) {
            backup = node.begin()
            Object.assign(before, { token: node.state.nextToken, sequence: node.state.nextSequence })
          }
          if (position % pullEvery === 0) pull()
        }
        backup ??= node.begin()
        while (!isWhole) pull()
        const { firstToken, firstSequence, from } = await restored(Buffer.concat(chunks))
        if (from !== someBootstrapRecord.clusterId) throw new Error('from another cluster')
        if (firstToken < before.token + restoreJump || firstSequence < before.sequence + restoreJump)
          throw new Error(`${firstToken} and ${firstSequence} after ${before.token} and ${before.sequence}`)
        if (node.openViews !== 0 || node.backups.retainsLogFrom !== null) throw new Error('something is still held')
      }),
      { numRuns: runCount(60) },
    )
    t.pass()
  },
)

t.test('a backup holds everything up to its last entry and nothing later, with and without a checkpoint', async (t) => {
  for (const hasCheckpoint of [false, true]) {
    const world = new World()
    const node = new RecordedNode(someBootstrapRecord)
    applyEntries(node, world, 10)
    if (hasCheckpoint) node.checkpoint()
    applyEntries(node, world, 10)
    const { nextSequence } = node.state
    const backup = node.begin()
    t.equal(backup.to, 20)
    applyEntries(node, world, 10)
    const found = await restored(node.pullWhole(backup))
    t.equal(found.firstSequence, nextSequence + restoreJump)
    t.ok(node.state.nextSequence > nextSequence)
  }
})

t.test('a long series of empty entries is split into chunks that are small enough to be restored', async (t) => {
  const node = new RecordedNode(someBootstrapRecord)
  for (let n = 0; n < 20_000; n++) node.append(node.state.time + 500, [])
  const backup = node.begin()
  const chunks: Buffer[] = []
  for (let chunk = node.pull(backup); chunk !== null; chunk = node.pull(backup)) chunks.push(chunk)
  t.ok(chunks.every(({ length }) => length < 512 * 1024))
  t.equal((await restored(Buffer.concat(chunks))).firstToken, 1 + restoreJump)
})

t.test('a backup of a restored cluster continues from the numbers at which that cluster began', async (t) => {
  const bootstrap: BootstrapRecord = {
    ...someBootstrapRecord,
    restored: {
      from: asClusterId('e'.repeat(32)),
      sha256: 'a'.repeat(64),
      firstToken: asToken(7e12),
      firstSequence: asSequence(8e12),
    },
  }
  const node = new RecordedNode(bootstrap, firstCounters(bootstrap))
  applyEntries(node, new World(), 5)
  const found = await restored(node.pullWhole(node.begin()))
  t.equal(found.firstSequence, node.state.nextSequence + restoreJump)
  t.ok(found.firstToken > 8e12 - 1)
})

t.test('a backup is refused if its counters would pass 2^53', async (t) => {
  const high = Number.MAX_SAFE_INTEGER - 2 * restoreJump
  for (const [first, refused] of [
    [{ token: asToken(1), sequence: asSequence(high) }, false],
    [{ token: asToken(1), sequence: asSequence(high + 1) }, true],
    [{ token: asToken(high + 1), sequence: asSequence(1) }, true],
  ] as const) {
    const node = new RecordedNode(someBootstrapRecord, first)
    node.checkpoint()
    const bytes = node.pullWhole(node.begin())
    if (refused) await t.rejects(restored(bytes), { code: 'backup_damaged', message: /too high to add 1000000000000/ })
    else t.equal((await restored(bytes)).firstSequence, high + restoreJump)
  }
})

t.test('the log is kept from the next entry to be read on, and released when the backup ends', async (t) => {
  const node = nodeWith(10)
  node.checkpoint()
  applyEntries(node, new World(), 5)
  t.equal(node.backups.retainsLogFrom, null)
  const backup = node.begin()
  t.equal(node.backups.retainsLogFrom, 11)
  node.checkpoint()
  node.trim()
  t.equal(node.start, 10)
  node.pullWhole(backup)
  t.equal(node.backups.retainsLogFrom, null)
  node.trim()
  t.equal(node.start, 15)
})

t.test('only one backup runs at a time, and the next can begin when it is over', async (t) => {
  const node = nodeWith(3)
  node.checkpoint()
  const first = node.begin()
  t.equal(node.backups.begin(node.lastIndex), 'busy')
  first.close()
  t.equal(node.openViews, 0)
  const second = node.begin()
  t.throws(() => node.pull(first), /closed/)
  first.close()
  t.equal(node.backups.begin(node.lastIndex), 'busy', 'closing the first twice does not close the second')
  node.pullWhole(second)
  t.not(node.backups.begin(node.lastIndex), 'busy')
})

t.test('a backup that is not read for a minute is aborted', async (t) => {
  const node = nodeWith(3)
  node.checkpoint()
  const backup = node.begin()
  node.host.pass(59_000)
  node.pull(backup)
  node.host.pass(59_000)
  t.not(node.backups.retainsLogFrom, null)
  node.host.pass(1001)
  t.equal(node.backups.retainsLogFrom, null)
  t.equal(node.openViews, 0)
  t.throws(() => node.pull(backup), /closed/)
  t.equal(node.host.timers, 0)
})

t.test('a backup waits for an entry that is committed but not yet on this disk', async (t) => {
  const node = nodeWith(3)
  const world = new World()
  node.append(node.state.time + 1, world.commands([], 0), false)
  const backup = node.begin()
  t.equal(backup.to, 4)
  t.equal(node.pull(backup)?.includes('Holdfast backup'), true)
  node.pull(backup)
  let result: Uint8Array | null = null
  backup.read((_, chunk) => (result = chunk))
  node.host.pass(100)
  t.equal(result, null)
  node.durable = asIndex(4)
  node.host.pass(30)
  t.not(result, null)
})

t.test('if a snapshot replaces the log, the backup fails without reporting corruption', async (t) => {
  for (const when of ['before the read', 'within the read']) {
    const node = nodeWith(5)
    const backup = node.begin()
    node.pull(backup)
    if (when === 'before the read') node.start = asIndex(3)
    else node.host.defer(() => (node.start = asIndex(3)))
    t.throws(() => node.pull(backup), when === 'before the read' ? /removed log entries/ : /an entry is missing/, when)
    t.equal(node.backups.retainsLogFrom, null)
    t.same(node.host.failures, [])
  }
})

t.test('if a snapshot replaces the log after all entries were read, the backup ends as well', async (t) => {
  const node = nodeWith(5)
  const backup = node.begin()
  node.pull(backup)
  node.pull(backup)
  node.start = asIndex(9)
  t.throws(() => node.pull(backup), /removed log entries that the backup needs/)
  t.equal(node.backups.retainsLogFrom, null)
  t.same(node.host.failures, [])
})

t.test('if the log returns other entries than were written, the process ends', async (t) => {
  const node = nodeWith(5)
  node.falsify = (entry) => (entry.index === 3 ? { ...entry, time: asClusterTime(entry.time - 1) } : entry)
  t.throws(() => node.pullWhole(node.begin()), Ended)
  t.match(node.host.failures, [{ code: 'damaged' }])
})

t.test('a node with a trimmed log and no checkpoint cannot start a backup', async (t) => {
  const node = nodeWith(5)
  node.start = asIndex(2)
  t.equal(node.backups.begin(node.lastIndex), 'stateMissing')
  t.equal(node.backups.retainsLogFrom, null)
})

t.test('when the node stops, the backup under way ends', async (t) => {
  const node = nodeWith(5)
  const backup = node.begin()
  const result: (Error | null)[] = []
  node.pull(backup)
  backup.read((error) => result.push(error))
  node.backups.stop()
  t.match(result, [{ message: /closed/ }])
  node.host.settle()
  t.equal(result.length, 1)
  t.equal(node.backups.begin(node.lastIndex), 'stateMissing', 'the disks are about to be closed')
})

/** Initial members whose disk ids were created at this time. */
function disksOf(ms: number): BootstrapRecord['members'] {
  return [ms, ms - 5000].map((at, n) => ({
    id: asNodeId(`n${n}`),
    diskId: asDiskId(`${at.toString(16).padStart(12, '0')}${'f'.repeat(20)}`),
  }))
}

t.test('S2 restoring the same backup again gives higher numbers than the first time', async (t) => {
  const once = {
    from: asClusterId('of old'),
    sha256: 'a'.repeat(64),
    firstToken: asToken(7),
    firstSequence: asSequence(9),
  }
  const foundedAt = (ms: number) => withInitialCounters({ ...once, ...onlyCounters }, disksOf(ms))
  const now = Date.UTC(2026, 11, 18)
  t.match(foundedAt(now), { firstToken: now * 1000, firstSequence: now * 1000 })
  t.match(foundedAt(now + 1), { firstToken: now * 1000 + 1000 })
  t.same(foundedAt(0), once, 'never below the numbers in the backup')
  t.same(foundedAt(Date.UTC(3026, 1)), once, 'a clock that is wrong by a thousand years is ignored')
})

t.test(
  'S2 over generations of restores, each cluster starts above all earlier clusters of the same lineage',
  async (t) => {
    // Backs up a cluster with this bootstrap record after it has issued `given` tokens.
    const backupOf = async (record: BootstrapRecord, given: number): Promise<Restorable> => {
      const { token, sequence } = firstCounters(record)
      const node = new RecordedNode(record, { token: asToken(token + given), sequence: asSequence(sequence + given) })
      node.checkpoint()
      return restored(node.pullWhole(node.begin()))
    }
    const restoredFrom = (backup: Restorable, ms: number): BootstrapRecord => {
      const members = disksOf(ms)
      return { ...someBootstrapRecord, members, restored: withInitialCounters(backup, members) }
    }
    let cluster: BootstrapRecord = { ...someBootstrapRecord, members: disksOf(Date.UTC(2026, 11)) }
    let now = Date.UTC(2026, 11, 18)
    let given = 5e9
    const first = await backupOf(cluster, 1000)
    for (let generation = 0; generation < 5; generation++) {
      const early = await backupOf(cluster, 1000)
      const late = await backupOf(cluster, 5e9)
      given = Math.max(given, firstCounters(cluster).token + 5e9)
      // Each cluster is lost after issuing 100,000 tokens per second for four hours.
      for (const backup of [late, late, early, first, late]) {
        now += 4 * 3_600_000
        cluster = restoredFrom(backup, now)
        const { token, sequence } = firstCounters(cluster)
        t.ok(token > given && sequence > given, `generation ${generation}: ${token} after ${given}`)
        given = token + 4 * 3600 * 1e5
      }
    }
    t.equal(firstCounters(cluster).token, now * 1000, 'they do not run away from the clock')
    const behind = restoredFrom(await backupOf(cluster, 1000), now - 1000)
    t.ok(firstCounters(behind).token > given, 'a clock that is behind the backup does not matter')
  },
)

t.test('S2 each restore of one backup of a young cluster starts from the clock, and so does a wipe', async (t) => {
  const bootstrappedAt = (ms: number): BootstrapRecord => {
    const members = disksOf(ms)
    return { ...someBootstrapRecord, members, limits: withFirstCounter({}, members) }
  }
  const now = Date.UTC(2026, 11, 18)
  const young = bootstrappedAt(now)
  const node = new RecordedNode(young, firstCounters(young))
  const backup = await restored(node.pullWhole(node.begin()))
  const restores = [1000, 2000].map((later) => withInitialCounters(backup, disksOf(now + later)).firstToken)
  t.same(
    [...restores, firstCounters(bootstrappedAt(now + 3000)).token],
    [1000, 2000, 3000].map((later) => (now + later) * 1000),
  )
})

t.test('S2 a cluster whose counters 0.1.0 set ahead of the clock can also be restored twice', async (t) => {
  const foundedAt = Date.UTC(2026, 11, 18)
  const ahead = 9 * 86_400 * 1e6
  const counters = { token: foundedAt * 1000 + ahead, sequence: foundedAt * 1000 + ahead }
  const members = disksOf(foundedAt)
  const once = { from: someBootstrapRecord.clusterId, sha256: 'a'.repeat(64) }
  const firsts = { firstToken: asToken(counters.token), firstSequence: asSequence(counters.sequence) }
  const node = new RecordedNode(
    { ...someBootstrapRecord, members, restored: { ...once, ...firsts } },
    firstCounters({ limits: {}, restored: { ...once, ...firsts } }),
  )
  node.checkpoint()
  const backup = await restored(node.pullWhole(node.begin()))
  const [one, two] = [1, 2].map((day) => withInitialCounters(backup, disksOf(foundedAt + day * 86_400_000)))
  t.ok(one !== undefined && one.firstToken > counters.token + 86_400 * 1e6)
  t.equal((two?.firstToken ?? 0) - (one?.firstToken ?? 0), 86_400 * 1e6)
})

t.test(
  'the backup of a restored cluster gets a different hash than in 0.1.0, which derives other counters from it',
  async (t) => {
    const plain = new RecordedNode(someBootstrapRecord)
    const first = await restored(plain.pullWhole(plain.begin()))
    t.equal(first.sha256, await hashBackup(path))
    const members = disksOf(Date.UTC(2026, 11, 18))
    const again = new RecordedNode({ ...someBootstrapRecord, members, restored: withInitialCounters(first, members) })
    const second = await restored(again.pullWhole(again.begin()))
    t.not(second.sha256, await hashBackup(path))
    t.ok(isRestoredFrom(second, await hashBackup(path)), 'and know the file again')
    t.notOk(isRestoredFrom(second, first.sha256))
  },
)
