// Measures the CPU time of evictions from the largest history of job runs, in the lock table of each build at its newest
// cluster version. The times are those of the main thread, so they include most of the garbage collection.
import { assert } from '../src/base/assert.ts'
import {
  asClusterTime,
  asLockName,
  asNodeId,
  asProcessEpoch,
  asRequestId,
  asSequence,
  asToken,
} from '../src/base/ids.ts'
import type * as Apply from '../src/lockfsm/apply.ts'
import type * as Delta from '../src/lockfsm/checkpoint/delta.ts'
import type { Command } from '../src/lockfsm/state/command.ts'
import type { RunRecord } from '../src/lockfsm/state/run-record.ts'
import type * as State from '../src/lockfsm/state/state.ts'
import type * as Version from '../src/lockfsm/state/version.ts'
import { compiledFile } from './builds.ts'
import type { Build } from './builds.ts'
import type { Collector, Figures, Result } from './report.ts'
import type { Settings } from './settings.ts'
import { threadCpuMs } from './timed-table.ts'

type LockTableCode = typeof Apply & typeof Delta & typeof State & typeof Version
/** Returns the job of the run at this position in the history. */
type Shape = (position: number) => number

const runCount = 300_000
const jobCount = 10_000
const measuredCount = 30_000
const runsPerEntry = 500

const shapes: Readonly<Record<string, Shape>> = {
  'equal jobs': (position) => position % jobCount,
  'ten frequent jobs with half of the runs': (position) =>
    position % 2 === 0 ? (position / 2) % 10 : 10 + (((position - 1) / 2) % (jobCount - 10)),
}

export async function measureEviction({ builds, rounds, isWanted }: Settings, collector: Collector): Promise<void> {
  const baseline = builds.at(-1)?.name ?? ''
  for (let round = 0; round < rounds; round++) {
    for (const [title, shape] of Object.entries(shapes).filter(([title]) => isWanted(title))) {
      const results: Result[] = []
      for (const build of builds)
        results.push({ load: `${title}, ${build.name}`, figures: measure(new History(await load(build), shape)) })
      collector.addRound(results, { figure: 'eviction', baseline })
    }
  }
}

async function load(build: Build): Promise<LockTableCode> {
  const files = ['apply.js', 'checkpoint/delta.js', 'state/state.js', 'state/version.js']
  return Object.assign({}, ...(await Promise.all(files.map((file) => import(compiledFile(build, `lockfsm/${file}`))))))
}

function measure(history: History): Figures {
  history.limitTo(2 ** 30)
  history.record(runCount)
  history.limitTo(history.bytes)
  // The first evictions are compiled, and bring the history into its steady state.
  history.record(measuredCount)
  const replacement = history.microsecondsPerEviction(() => history.record(measuredCount))
  const eviction = history.microsecondsPerEviction(() =>
    history.limitTo(history.bytes * (1 - measuredCount / runCount)),
  )
  return { eviction: [eviction, 'us'], 'new run with its eviction': [replacement, 'us'] }
}

class History {
  readonly #code: LockTableCode
  readonly #state: State.LockState
  readonly #shape: Shape
  #commands = 0
  #runs = 0

  constructor(code: LockTableCode, shape: Shape) {
    this.#code = code
    this.#shape = shape
    this.#state = code.createState(code.defaultLimits)
    this.#state.version = code.newestClusterVersion
  }

  get bytes(): number {
    return this.#state.jobs.historyBytes
  }

  /** Applies entries until the history fits. */
  limitTo(bytes: number): void {
    do this.#send({ kind: 'nodeCapacity', memoryBytes: Math.ceil(4 * bytes), shortage: null })
    while (this.bytes > Math.ceil(bytes))
  }

  /** Stores finished runs without their grants, whose cost would hide that of the history. */
  record(count: number): void {
    for (let recorded = 0; recorded < count; recorded += runsPerEntry)
      this.#send({ kind: 'restoreRuns', runs: Array.from({ length: runsPerEntry }, () => this.#nextRun()) })
  }

  microsecondsPerEviction(act: () => void): number {
    const changes = this.#code.takeDelta(this.#state)
    while (changes.take(10_000).length > 0);
    const { evicted } = this.#state.jobs
    const before = { evictions: evicted.routine, cpuMs: threadCpuMs() }
    act()
    const cpuMs = threadCpuMs() - before.cpuMs
    const evictions = evicted.routine - before.evictions
    assert(evictions > 0.9 * measuredCount && evicted.premature === 0, 'the history evicts its older dated runs')
    return (1000 * cpuMs) / evictions
  }

  #send(command: Command): void {
    const commandId = { node: asNodeId('n1'), epoch: asProcessEpoch(1), number: ++this.#commands }
    this.#code.apply(this.#state, { time: asClusterTime(0), commands: [{ commandId, command }] })
  }

  #nextRun(): RunRecord {
    const position = this.#runs++
    const at = Date.UTC(2027, 0, 1, 0, 0, position)
    return {
      kind: 'run',
      sequence: asSequence(0),
      lock: asLockName(`job-${String(this.#shape(position)).padStart(4, '0')}`),
      name: new Date(at).toISOString().replace('.000', ''),
      isDone: true,
      attempt: 1,
      maxAttempts: 3,
      requestId: asRequestId(String(position).padStart(32, '0')),
      owner: 'app-7d9f8b6c5d-x2x9k:1',
      token: asToken(position + 1),
      identity: null,
      endedBy: 'released',
      startedAt: at,
      endedAt: at,
      failures: null,
      interruptions: 0,
      retryAt: null,
      keep: false,
      jobFailures: 0,
      jobSucceededAt: at,
      firstToken: null,
      givenUpBy: null,
    }
  }
}
