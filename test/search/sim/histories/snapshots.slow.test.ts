// Tests members that restart from a checkpoint or need a snapshot (H19, H30, H36): what a restart restores, which
// outcomes a node can infer from a snapshot, and that an incomplete or invalid snapshot does no harm.
import t from 'tap'
import { assert } from '../../../../src/base/assert.ts'
import { decodeFrame, encodeFrame } from '../../../../src/codec/frame.ts'
import type { LinkFrame } from '../../../../src/codec/frame.ts'
import { asClusterId, asDigest, asIndex, asLockName } from '../../../../src/base/ids.ts'
import type { Machine } from '../machines/machine.ts'
import type { Script } from '../world/script.ts'
import { outcomeOf, grantOf } from '../world/script.ts'
import { eagerCompaction, countLogLines, fixture, work } from './fixture.ts'

/** Keeps `machine` down until the others have trimmed the entries that it lacks. */
function keepDown({ script, from }: { script: Script; from: Machine }, machine: Machine): void {
  machine.crash(true)
  work(script, from, 20)
  const trimmed = script.replicaOf(from).core.raft.log.start.index
  assert(trimmed > machine.disk.durable().lastIndex, 'what it lacks has been trimmed')
}

t.test('a member restarts from its checkpoint, and replays the entries after it', async (t) => {
  const { script, a, b } = fixture({ compaction: eagerCompaction })
  const grant = script.hold(a, { lock: asLockName('kept'), ttlMs: 600_000 })
  work(script, a)
  b.crash(true)
  const { index } = b.disk.durable().state.checkpoint ?? { index: 0 }
  t.ok(index > 0, 'it has one')
  b.start()
  script.until(() => script.isSettled, 'it is back')
  t.equal(countLogLines(script, new RegExp(`${b.id} member of .*"applied":${index},`)), 1)
  t.equal(script.read(b, asLockName('kept')), grant.token)
  t.equal(countLogLines(script, /sending a snapshot/), 0)
})

t.test(
  'H30 after a power loss of all members at any moment, every acknowledged grant survives, and tokens still increase',
  async (t) => {
    let restartsFromCheckpoints = 0
    for (let delayMs = 0; delayMs < 40; delayMs++) {
      const { script, a, b } = fixture({ compaction: { ...eagerCompaction, entries: 3 } })
      const grants = [1, 2, 3, 4].map((number) =>
        script.hold(a, { lock: asLockName(`lock ${number}`), ttlMs: 600_000 }),
      )
      // Start a write to every disk.
      for (let count = 0; count < 4; count++) script.acquire(b, { requestId: script.requestId(), waitMs: 0 })
      script.advance(delayMs / 4)
      for (const machine of script.world.machines) machine.crash(true)
      for (const machine of script.world.machines) machine.start()
      script.until(() => script.world.leader !== null && script.isSettled, 'they are back')
      for (const { lock, token } of grants) assert(script.read(script.leader, lock) === token, `${lock} is held`)
      const next = script.hold(script.leader, { lock: asLockName('next') })
      assert(
        grants.every(({ token }) => token < next.token),
        'tokens grow',
      )
      restartsFromCheckpoints += countLogLines(script, /member of .*"applied":[1-9]/)
    }
    t.ok(restartsFromCheckpoints > 60, `${restartsFromCheckpoints} restarts from a checkpoint`)
  },
)

t.test('a member that makes a checkpoint while its disk still trims keeps no more log than the others', async (t) => {
  const { script, a, b } = fixture({ compaction: { ...eagerCompaction, tailBytes: 300 } })
  const acquire = () => script.acquire(a, { requestId: script.requestId(), waitMs: 0 })
  /** Writes entries until B has a checkpoint marker on disk that it has not applied yet. */
  const untilNextCheckpointEntry = (): void => {
    const hasOne = (): boolean => {
      const durable = b.disk.durable()
      const isNew = durable.lastIndex > script.replicaOf(b).appliedIndex
      return isNew && durable.entryAt(durable.lastIndex)?.note?.kind === 'checkpoint'
    }
    do acquire()
    while (!script.world.run(script.now + 200, hasOne))
  }
  // These entries will be trimmed. They are large, so counting them twice would make a difference.
  const lock = asLockName('long name'.repeat(50))
  for (let count = 0; count < 12; count++) script.release(a, script.hold(a, { lock }))
  untilNextCheckpointEntry()
  b.disk.stall('state')
  script.advance(200)
  untilNextCheckpointEntry()
  // B finishes the first checkpoint and begins a slow trim, during which it makes the second.
  script.isolate(b)
  const checkpoints = b.checkpoints.length
  const firstIndex = b.disk.durable().firstIndex
  b.disk.slow(400)
  b.disk.resume()
  script.advance(20)
  b.disk.slow(1)
  script.heal()
  script.until(() => b.checkpoints.length === checkpoints + 2, 'both checkpoints are made')
  t.equal(b.disk.durable().firstIndex, firstIndex, 'the trim is still pending')
  script.advance(400)
  untilNextCheckpointEntry()
  script.advance(200)
  t.equal(b.disk.durable().firstIndex, a.disk.durable().firstIndex)
})

t.test('a member that was down gets a snapshot while the others continue, and serves afterwards', async (t) => {
  const { script, a, b } = fixture({ compaction: eagerCompaction })
  const grant = script.hold(b, { lock: asLockName('kept'), ttlMs: 600_000 })
  keepDown({ script, from: a }, b)
  b.start()
  const waiting = script.acquire(a, { requestId: script.requestId() })
  script.until(() => countLogLines(script, /installed a snapshot/) === 1, 'a snapshot is installed')
  t.equal(outcomeOf(waiting), 'granted')
  script.until(() => script.isSettled, 'it has caught up')
  t.equal(script.read(b, asLockName('kept')), grant.token)
  t.equal(script.release(b, grant).kind, 'outcome')
})

t.test('H36 a snapshot that takes longer than the next checkpoints is not followed by another', async (t) => {
  const { script, a, b } = fixture({ compaction: eagerCompaction })
  keepDown({ script, from: a }, b)
  b.disk.slow(400)
  b.start()
  script.until(() => countLogLines(script, /receiving a snapshot/) === 1, 'it begins')
  const before = script.world.rareEvents.counts.checkpoints
  while (countLogLines(script, /installed a snapshot/) === 0) work(script, a, 1)
  t.ok(script.world.rareEvents.counts.checkpoints > before + 6, 'others made several checkpoints meanwhile')
  b.disk.slow(1)
  script.until(() => script.isSettled, 'it has caught up')
  t.equal(countLogLines(script, /receiving a snapshot/), 1)
})

t.test(
  'H36 after a snapshot, a member gets the later entries from the log, however slowly it takes them',
  async (t) => {
    const { script, a, b } = fixture({ compaction: eagerCompaction })
    keepDown({ script, from: a }, b)
    b.disk.slow(50)
    b.start()
    work(script, a, 150)
    t.equal(countLogLines(script, /installed a snapshot/), 1, 'it never needs another snapshot')
    const { start } = script.replicaOf(a).core.raft.log
    script.until(() => script.isSettled, 'it has caught up')
    work(script, a, 20)
    t.ok(script.replicaOf(a).core.raft.log.start.index > start.index + 20, 'the log is no longer kept for it')
  },
)

t.test(
  'H19 after a snapshot, attempts that are in an attempt set continue, and all others get an unknown outcome',
  async (t) => {
    const { script, a, b, c } = fixture({ compaction: eagerCompaction })
    const held = script.hold(c, { ttlMs: 600_000 })
    const other = script.hold(b, { lock: asLockName('other'), ttlMs: 600_000 })
    // b can send but not receive, so it will not see the entries with the outcomes of its commands.
    for (const from of [a, c]) script.world.network.cut(from.id, b.id)
    const waits = script.acquire(b, { requestId: script.requestId() })
    const granted = script.acquire(b, { requestId: script.requestId(), lock: asLockName('free'), ttlMs: 600_000 })
    const refused = script.acquire(b, { requestId: script.requestId(), waitMs: 0 })
    const released = script.send(b, { kind: 'release', lock: other.lock, token: other.token, session: null })
    script.until(() => script.committed('release').length === 1, 'all are in the log')
    work(script, c, 20)
    for (const from of [a, c]) script.world.network.reset(from.id, b.id)
    script.heal()
    script.until(() => countLogLines(script, /installed a snapshot/) === 1, 'b jumps over them')
    script.advance(100)
    t.same(
      [outcomeOf(waits), outcomeOf(granted), outcomeOf(refused), outcomeOf(released)],
      ['waiting', 'granted', 'unknown', 'unknown'],
    )
    t.equal(grantOf(granted).token, script.holder(asLockName('free')))
    script.release(c, held)
    script.until(() => waits.reply !== null, 'its turn comes')
    t.equal(outcomeOf(waits), 'granted')
  },
)

// ---- invalid snapshot streams

/** Replaces the first frame for which `change` returns frames. All other frames pass unchanged. */
function alter(script: Script, change: (frame: LinkFrame) => readonly LinkFrame[] | null): void {
  const { network } = script.world
  network.alter = (_from, _to, bytes) => {
    const changed = change(decodeFrame(bytes))
    if (changed === null) return [bytes]
    network.alter = (_from, _to, others) => [others]
    return changed.map((frame) => encodeFrame(frame))
  }
}

const corruptions: Readonly<Record<string, (frame: LinkFrame) => readonly LinkFrame[] | null>> = {
  'a chunk twice': (frame) => (frame.kind === 'snapshotChunk' ? [frame, frame] : null),
  'a chunk less': (frame) => (frame.kind === 'snapshotChunk' ? [] : null),
  'more chunks at its end than it has': (frame) =>
    frame.kind === 'snapshotEnd' ? [{ ...frame, chunks: frame.chunks + 1 }] : null,
  'no end': (frame) => (frame.kind === 'snapshotEnd' ? [] : null),
  'another digest': (frame) =>
    frame.kind === 'snapshotOffer'
      ? [{ ...frame, checkpoint: { ...frame.checkpoint, digest: asDigest((frame.checkpoint.digest + 1) % 2 ** 48) } }]
      : null,
  'another number of records': (frame) =>
    frame.kind === 'snapshotOffer'
      ? [{ ...frame, checkpoint: { ...frame.checkpoint, records: frame.checkpoint.records + 1 } }]
      : null,
  'a record less': (frame) => (frame.kind === 'snapshotChunk' ? [{ ...frame, records: frame.records.slice(1) }] : null),
  'a record that is none': (frame) =>
    frame.kind === 'snapshotChunk'
      ? [{ ...frame, records: [{ key: Uint8Array.of(250), value: Uint8Array.of(1) }] }]
      : null,
  'an end before its records': (frame) =>
    frame.kind === 'snapshotChunk' ? [{ kind: 'snapshotEnd', transfer: frame.transfer, chunks: 0 }, frame] : null,
  'a snapshot of the same place again': (frame) =>
    frame.kind === 'snapshotEnd' ? [frame, frame, { ...frame, transfer: frame.transfer + 1 }] : null,
}

for (const [what, change] of Object.entries(corruptions)) {
  t.test(`a snapshot stream with ${what} does no harm, and the next one is installed`, async (t) => {
    const { script, a, b } = fixture({ compaction: eagerCompaction })
    const grant = script.hold(a, { lock: asLockName('kept'), ttlMs: 600_000 })
    keepDown({ script, from: a }, b)
    alter(script, change)
    b.start()
    script.until(() => countLogLines(script, /installed a snapshot/) === 1, 'a sound one is installed', 60_000)
    script.until(() => script.isSettled, 'it has caught up')
    t.equal(script.read(b, asLockName('kept')), grant.token)
    t.equal(script.world.failures.size, 0, 'nobody ended')
  })
}

t.test('a snapshot of another cluster is rejected', async (t) => {
  const { script, a, b } = fixture({ compaction: eagerCompaction })
  keepDown({ script, from: a }, b)
  alter(script, (frame) => (frame.kind === 'snapshotOffer' ? [{ ...frame, clusterId: otherCluster }] : null))
  b.start()
  script.until(() => script.isSettled && b.isUp, 'it has caught up')
  t.equal(countLogLines(script, /receiving a snapshot/), 1, 'the first was not installed')
})

t.test('a snapshot that is interrupted at any frame, by its link or by either end, starts again', async (t) => {
  let cutOff = 0
  for (const how of ['reset', 'receiver', 'sender'] as const) {
    for (let frames = 0; frames < 12; frames++) {
      const { script, a, b } = fixture({ compaction: eagerCompaction })
      const grant = script.hold(a, { lock: asLockName('kept'), ttlMs: 600_000 })
      keepDown({ script, from: a }, b)
      b.start()
      script.until(() => countLogLines(script, /receiving a snapshot/) === 1, 'it begins')
      script.advance(frames)
      if (countLogLines(script, /installed a snapshot/) === 0) cutOff++
      if (how === 'reset') script.world.network.reset(a.id, b.id)
      else (how === 'receiver' ? b : a).crash(frames % 2 === 0)
      for (const machine of script.world.machines) machine.start()
      script.until(() => script.world.leader !== null && script.isSettled, 'all are there')
      assert(script.read(b, asLockName('kept')) === grant.token, 'it has what was held')
    }
  }
  t.ok(cutOff >= 12, `${cutOff} were interrupted`)
})

t.test('a crash between any two I/O calls of a snapshot install leaves a usable disk', async (t) => {
  let crashed = 0
  for (let crashCountdown = 0; crashCountdown < 32; crashCountdown++) {
    const { script, a, b } = fixture({ compaction: eagerCompaction })
    keepDown({ script, from: a }, b)
    b.start(crashCountdown)
    script.advance(300)
    if (!b.isUp) crashed++
    if (b.process !== null) b.process.crashCountdown = null
    b.start()
    script.until(() => script.isSettled && b.isUp, `with a crash at step ${crashCountdown}`)
    assert(script.world.failures.size === 0, 'nobody is damaged')
    assert(b.disk.durable().start.index >= asIndex(1), 'its log starts later')
  }
  t.ok(crashed > 20, `${crashed} crashes`)
})

const otherCluster = asClusterId('f'.repeat(32))

t.test(
  'if the response to its offer is lost, the leader keeps granting, and offers the snapshot again after 15 s',
  async (t) => {
    const { script, a, b } = fixture({ compaction: eagerCompaction })
    keepDown({ script, from: a }, b)
    let lostAt = Infinity
    script.world.network.alter = (_from, _to, bytes) => {
      if (lostAt < Infinity || decodeFrame(bytes).kind !== 'snapshotReply') return [bytes]
      lostAt = script.now
      return []
    }
    b.start()
    script.until(() => lostAt < Infinity, 'the response is lost')
    const grant = script.hold(a, { ttlMs: 600_000 })
    script.until(() => script.isSettled, 'the follower catches up')
    t.equal(Math.round((script.now - lostAt) / 1000), 15)
    t.equal(script.read(b), grant.token)
  },
)
