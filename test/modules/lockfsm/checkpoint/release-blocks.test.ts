// Members that checkpointed at different entries, or loaded their state from a checkpoint, must have identical release
// blocks, because they compare digests (S7).
import t from 'tap'
import { fc } from '../../../support/fast-check.ts'
import { asClusterTime, asSessionId, asToken } from '../../../../src/base/ids.ts'
import { apply } from '../../../../src/lockfsm/apply.ts'
import type { TableEntry } from '../../../../src/lockfsm/apply.ts'
import { checkState } from '../../../support/lockfsm/invariants.ts'
import { releasesPerBlock } from '../../../../src/lockfsm/dedup/release-blocks.ts'
import { createState, defaultLimits } from '../../../../src/lockfsm/state/state.ts'
import type { LockState } from '../../../../src/lockfsm/state/state.ts'
import { newestClusterVersion } from '../../../../src/lockfsm/state/version.ts'
import { Disk } from '../disk.ts'
import { Table, lockNamed, openSession, sortedRecords } from '../table.ts'
import { runCount } from '../../../support/run-count.ts'

class Member {
  state: LockState = createState(defaultLimits)
  private readonly disk = new Disk()
  private sinceCheckpoint: TableEntry[] = []

  apply(entry: TableEntry): void {
    apply(this.state, entry)
    this.sinceCheckpoint.push(entry)
  }

  /** Reads up to `count` changes of the checkpoint in progress, and starts one if there is none. */
  read(count: number): void {
    if (count === 0) return
    if (!this.disk.isReading) {
      this.disk.begin(this.state)
      this.sinceCheckpoint = []
    }
    this.disk.take(count)
  }

  /** Starts again from its last checkpoint and the entries after it. */
  restart(seed: number): void {
    if (this.disk.isReading || !this.disk.told.has('put counters')) return
    this.state = this.disk.load(defaultLimits, seed)
    for (const entry of this.sinceCheckpoint) apply(this.state, entry)
  }

  /** The digest of a checkpoint of the present state. */
  finish(): number {
    if (this.disk.isReading) this.read(everything)
    this.read(everything)
    return this.disk.digest
  }
}

const everything = 1_000_000
const anyCount = fc.constantFrom(0, 0, 2, 3, everything)
const anyStep = fc.record({
  movedMs: fc.constantFrom(0, 0, 0, 100, 5_000, 30_000, 70_000),
  releases: fc.oneof(fc.nat(3), fc.nat(2 * releasesPerBlock)),
  ofSession: fc.boolean(),
  /** Whether the session then ends and a new one is opened. */
  endsSession: fc.boolean(),
  isRaise: fc.boolean(),
  /** How many changes of a checkpoint each of two members reads out after the entry. */
  reads: fc.tuple(anyCount, anyCount),
  restart: fc.option(fc.nat(), { nil: null }),
})
type Step = typeof anyStep extends fc.Arbitrary<infer Of> ? Of : never

t.test('S7 members have the same blocks, whichever checkpoints they made and loaded', async (t) => {
  let blocks = 0
  const play = (entries: readonly Step[]): void => {
    const sender = new Table()
    const reference = new Member()
    const one = new Member()
    const other = new Member()
    const ttlMs = 86_400_000
    const all = [reference, one, other]
    const open = {
      time: asClusterTime(0),
      commands: [sender.numbered(openSession({ ttlMs, requestId: 'o', submittedAt: 0 }))],
    }
    for (const member of all) member.apply(open)
    for (const { movedMs, releases, ofSession, isRaise, reads, restart, endsSession } of entries) {
      const { state } = reference
      const [session = asSessionId('none')] = state.sessions.keys()
      const time = asClusterTime(state.time + movedMs)
      const commands = Array.from({ length: releases }, (_, place) => {
        const lock = `l${place % 5}`
        const acquire = sender.acquireCommand({ lock, submittedAt: time, ...(ofSession ? { session } : {}) })
        const token = asToken(state.nextToken + place)
        return [acquire, { kind: 'release', lock: lockNamed(lock), token, session: null } as const]
      })
      const raise = isRaise ? { version: newestClusterVersion } : {}
      const ends = endsSession
        ? [
            { kind: 'closeSession', session } as const,
            openSession({ ttlMs, requestId: `o${time}-${state.nextSequence}`, submittedAt: time }),
          ]
        : []
      const entry = {
        time,
        commands: [...commands.flat(), ...ends].map((command) => sender.numbered(command)),
        ...raise,
      }
      for (const member of all) member.apply(entry)
      one.read(reads[0])
      other.read(reads[1])
      if (restart !== null) (restart % 2 === 0 ? one : other).restart(restart)
    }
    const digests = all.map((member) => member.finish())
    if (new Set(digests).size > 1) throw new Error('the digests differ')
    for (const { state } of all) {
      checkState(state)
      if (sortedRecords(state).join() !== sortedRecords(reference.state).join()) throw new Error('the records differ')
    }
    for (const bucket of one.state.tombstones.buckets) blocks = Math.max(blocks, bucket.blocks.length)
  }
  // Random histories do not always fill several blocks within ten seconds.
  const full: Omit<Step, 'reads' | 'restart'> = {
    movedMs: 0,
    releases: 2 * releasesPerBlock,
    ofSession: true,
    endsSession: false,
    isRaise: true,
  }
  const filled = Array.from({ length: 3 }, (_, place): Step => ({
    ...full,
    reads: [place === 1 ? 3 : 0, 2],
    restart: place,
  }))
  await fc.assert(fc.property(fc.array(anyStep, { maxLength: 12, size: 'max' }), play), {
    numRuns: runCount(16),
    examples: [[filled]],
  })
  t.ok(blocks > 3, `${blocks} blocks in one bucket`)
})
