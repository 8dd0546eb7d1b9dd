// A property of the run history: in a random history of jobs, the table evicts exactly the runs that the model predicts.
// The table is also upgraded, loaded from shuffled records and restored with new sequence numbers, none of which may matter.
import assert from 'node:assert/strict'
import { asLockName } from '../../../src/base/ids.ts'
import { fromRecords } from '../../../src/lockfsm/checkpoint/load.ts'
import { isSettled } from '../../../src/lockfsm/state/jobs.ts'
import type { RunRecord } from '../../../src/lockfsm/state/run-record.ts'
import { newestClusterVersion } from '../../../src/lockfsm/state/version.ts'
import { toRecords } from '../../support/lockfsm/records.ts'
import { shuffled } from '../../support/random.ts'
import type { Random } from '../../support/random.ts'
import { expectedEvictions, routineRuns } from './eviction-model.ts'
import { Table } from './table.ts'

const stepCount = 120

/** Plays one history. `seen` collects the kinds of evictions that it had. */
export function checkEvictions(random: Random, seen = new Set<string>()): void {
  const history = new JobHistory(random, seen)
  for (let step = 0; step < stepCount; step++) {
    history.change()
    history.evict()
  }
}

class JobHistory {
  readonly #random: Random
  readonly #seen: Set<string>
  /** A job that is listed several times runs more often. */
  readonly #jobs: readonly string[]
  /** Each job's attempt in progress. */
  readonly #holders = new Map<string, { readonly token: number; readonly run: string }>()
  #table: Table
  #bytesMax: number
  #day = 10

  constructor(random: Random, seen: Set<string>) {
    this.#random = random
    this.#seen = seen
    this.#jobs = Array.from({ length: 8 }, () => random.pick(['a', 'a', 'a', 'b', 'c', 'd', 'a-long-name']))
    this.#table = new Table({ version: random.pick([9, 10, newestClusterVersion]) })
    this.#bytesMax = random.pick([3_000, 8_000, 16_000])
  }

  change(): void {
    const random = this.#random
    const lock = asLockName(random.pick(this.#jobs))
    const table = this.#table.as(random.pick([null, 'ann', 'bob']), { mayOperate: true })
    if (random.chance(0.8)) this.#attempt(lock)
    else if (random.chance(0.3)) table.send({ kind: 'forgetRuns', lock, run: this.#runName() })
    else if (random.chance(0.2)) table.send({ kind: 'retryRun', lock, run: null })
    else if (random.chance(0.6))
      table.state = fromRecords(shuffled([...toRecords(table.state)], random), table.state.limits)
    else if (random.chance(0.5)) this.#bytesMax = Math.floor(this.#bytesMax * random.between(0.5, 1.8))
    else if (random.chance(0.55)) table.upgrade()
    else this.#restore()
  }

  /** The history is bounded only during this step, so that the records before the evictions are known. */
  evict(): void {
    const table = this.#table
    const { version, jobs } = table.state
    const before = this.#runs()
    const isRequested = ({ lock, name }: RunRecord): boolean => this.#holders.get(lock)?.run === name
    const settings = { version, bytesMax: this.#bytesMax, isRequested }
    const expected = expectedEvictions(before, settings)
    const routine = routineRuns(before, settings)
    const prematureBefore = jobs.evicted.premature
    table.send({ kind: 'nodeCapacity', memoryBytes: 4 * this.#bytesMax, shortage: null })
    const after = new Set(this.#runs())
    assert.deepEqual(namesOf(before.filter((run) => !after.has(run))), namesOf(expected), 'H54: the evicted runs')
    const premature = expected.filter((run) => !routine.includes(run))
    assert.equal(jobs.evicted.premature - prematureBefore, premature.length, 'H54: the evictions that raise the alert')
    for (const run of expected) this.#seen.add(`${premature.includes(run) ? 'premature' : 'routine'} in ${version}`)
    if (expected.some((run) => routine.some((other) => after.has(other) && other.sequence < run.sequence)))
      this.#seen.add(`overtaking in ${version}`)
    table.send({ kind: 'nodeCapacity', memoryBytes: 2 ** 30, shortage: null })
  }

  /** Starts an attempt unless the job has one, and usually ends it. */
  #attempt(lock: string): void {
    const random = this.#random
    if (!this.#holders.has(lock)) {
      const run = this.#runName()
      const owner = random.pick(['', 'o'.repeat(150)])
      const { result } = this.#table.acquire({ lock, once: run, owner, maxAttempts: 2, keep: random.chance(0.02) })
      if (result.kind === 'granted') this.#holders.set(lock, { token: result.token, run })
    }
    const holder = this.#holders.get(lock)
    if (holder === undefined || random.chance(0.15)) return
    this.#holders.delete(lock)
    if (random.chance(0.8)) this.#table.release(holder.token, { lock })
    else this.#table.fail(holder.token, { lock })
  }

  /** Mostly a new day, and otherwise an earlier one, an extra run or a name that is no date. */
  #runName(): string {
    const random = this.#random
    const isNew = random.chance(0.7)
    if (isNew) this.#day += 1
    const day = isNew ? this.#day : this.#day - random.whole(0, 9)
    const date = new Date(Date.UTC(2026, 0, day)).toISOString().slice(0, 10)
    return random.chance(0.85) ? date : random.pick([`${date}T12:00:00+00:00`, `schema-${day}`])
  }

  #restore(): void {
    const runs = this.#runs().filter(isSettled)
    const { nextToken } = this.#table.state
    this.#table = new Table()
    this.#table.state.nextToken = nextToken
    this.#holders.clear()
    this.#table.send({ kind: 'restoreRuns', runs: runs.sort((a, b) => a.sequence - b.sequence) })
  }

  #runs(): RunRecord[] {
    return [...this.#table.state.jobs.byName.values()].flatMap(({ runsByName }) => [...runsByName.values()])
  }
}

function namesOf(runs: readonly RunRecord[]): readonly string[] {
  return runs.map(({ lock, name }) => `${name} of ${lock}`).sort()
}
