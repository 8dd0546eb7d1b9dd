// Checks for how long a simulated Redis client relies on its key. One key in memory stands in for the cluster.
import t from 'tap'
import { HistoryRecorder } from '../../linearizability/recorder.ts'
import { createRandom } from '../../../support/random.ts'
import { start } from '../engine/task.ts'
import { Timeline } from '../engine/timeline.ts'
import type { JobDeps } from './job.ts'
import { KeyJob } from './key-job.ts'

interface Call {
  readonly body: (keys: object) => unknown
  readonly reply: (reply: object) => void
}

/** Whether the job extends its key, and afterward relies on it for longer than the TTL of that extension. */
function outlastsExtension(seed: number, outcomeOfExtensions: 'done' | 'unknown'): boolean {
  const timeline = new Timeline()
  let key: { value: string; token: number } | undefined
  let extendedMs = Infinity
  let outlasts = false

  const transact = (_node: string, { body, reply }: Call) => {
    let kind = 'done'
    const value = body({
      get: () => key,
      set: (_lock: string, text: string) => (key = { value: text, token: 1 }),
      expire: (_lock: string, ttlMs: number) => {
        if (ttlMs < Infinity) {
          extendedMs = ttlMs
          kind = outcomeOfExtensions
        }
        return true
      },
      ttlMs: () => 0,
      delete: () => true,
    })
    timeline.after(1, () => reply({ result: { kind, value }, index: 0 }))
    return { hangUp: () => {} }
  }
  const deps = {
    name: 'job',
    identity: null,
    clockRate: null,
    timeline,
    random: createRandom(`key job ${seed}`),
    locks: ['x'],
    nodes: ['n1'],
    home: { node: 'n1' },
    style: { ttlMs: [100, 500], holdMs: 100, duplicateChance: 0, timeoutMs: [20] },
    shared: { ackedIndex: 0, operations: 0, grants: 0, tokens: new Map() },
    history: new HistoryRecorder(() => timeline.now),
    checks: { lifetimes: { tokenOfKey: () => 1 }, exclusion: { end: () => {} }, guarantees: { released: () => {} } },
    frontend: { transact, watchKey: () => ({ hangUp: () => {} }) },
    trackGuarantee: ({ sentAt, validForMs }: { sentAt: number; validForMs: number }) => {
      outlasts ||= validForMs > extendedMs
      return sentAt + validForMs
    },
  }
  start(new KeyJob(deps as unknown as JobDeps).run())
  while (timeline.step(60_000));
  return outlasts
}

t.test('a client relies on the removal of a TTL only if no abandoned extension can undo it', async (t) => {
  const seeds = Array.from({ length: 200 }, (_, seed) => seed)
  t.ok(seeds.some((seed) => outlastsExtension(seed, 'done')))
  t.notOk(seeds.some((seed) => outlastsExtension(seed, 'unknown')))
})
