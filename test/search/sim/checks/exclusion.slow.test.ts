// Tests the mutual exclusion check with clients whose holds do and do not overlap.
import t from 'tap'
import { runSeed } from '../runner/run.ts'
import type { World } from '../world/world.ts'
import { asLockName, asToken } from '../../../../src/base/ids.ts'
import { ExclusionChecks } from './exclusion.ts'
import type { Belief } from './exclusion.ts'
import { exclusive, shared } from '../../linearizability/lock-model.ts'

const clock = { now: 0 }
const lock = asLockName('x')

function belief(client: string, token: number, until: number, of = lock): Belief {
  return { client, lock: of, token: asToken(token), share: exclusive, until: () => until }
}

function checksAt(now: number): ExclusionChecks {
  clock.now = now
  return new ExclusionChecks(() => clock.now)
}

t.test('S1 two clients that rely on a lock at the same time are detected', async (t) => {
  const checks = checksAt(0)
  checks.begin(belief('X', 1, 100))
  clock.now = 99
  t.throws(() => checks.begin(belief('Y', 2, 200)), /^S1: Y \(token 2\) and X \(token 1\) both count on x/)
})

t.test('S1 a second client is detected while the first relies on a renewed grant', async (t) => {
  const checks = checksAt(0)
  let until = 100
  checks.begin({ ...belief('X', 1, 0), until: () => until })
  until = 300
  clock.now = 250
  t.throws(() => checks.begin(belief('Y', 2, 400)), /^S1: /)
})

t.test('S1 clients may hold the lock one after the other', async (t) => {
  const checks = checksAt(0)
  checks.begin(belief('X', 1, 100))
  clock.now = 100
  checks.begin(belief('Y', 2, 200))
  checks.end(belief('Y', 2, 200))
  checks.begin(belief('Z', 3, 300))
  checks.begin(belief('Z', 4, 300, asLockName('another')))
  t.pass('nobody objects')
})

t.test('S1 a grant that has already expired when its response arrives is no violation', async (t) => {
  const checks = checksAt(0)
  checks.begin(belief('X', 1, 100))
  clock.now = 50
  checks.begin(belief('Y', 2, 50))
  t.throws(() => checks.begin(belief('Z', 3, 60)), /^S1: /)
})

t.test('S1 ending a hold with a different token has no effect', async (t) => {
  const checks = checksAt(0)
  checks.begin(belief('X', 2, 100))
  checks.end(belief('X', 1, 100))
  t.throws(() => checks.begin(belief('Y', 3, 100)), /^S1: /)
})

t.test('S1 clients may share a lock, or hold semaphore permits up to the limit', async (t) => {
  const checks = checksAt(0)
  checks.begin({ ...belief('X', 1, 100), share: shared })
  checks.begin({ ...belief('Y', 2, 100), share: shared })
  t.throws(() => checks.begin(belief('Z', 3, 100)), /^S1: /)
  const two = { mode: 'permits', permits: 2, limit: 3 } as const
  const other = asLockName('another')
  checks.begin({ ...belief('X', 4, 100, other), share: two })
  t.throws(() => checks.begin({ ...belief('Y', 5, 100, other), share: two }), /^S1: /)
})

t.test('S1 clients that rely on locks for too long are detected in a full simulation', async (t) => {
  const prepare = ({ lockChecks: { exclusion: beliefs } }: World): void => {
    const begin = beliefs.begin.bind(beliefs)
    beliefs.begin = (held) => begin({ ...held, until: () => held.until() + 60_000 })
  }
  const change = { clocks: 'good', faults: [], locks: 1 } as const
  t.throws(() => runSeed('for too long', { prepare, change }), /S5: token \d+ may end .* before its guaranteed time/)
  const withoutEvidence = (world: World): void => {
    prepare(world)
    world.lockChecks.leases.applied = () => {}
  }
  t.throws(
    () => runSeed('for too long', { prepare: withoutEvidence, change }),
    /S1: \S+ \(token \d+\) and .* both count on lock 0/,
  )
})
