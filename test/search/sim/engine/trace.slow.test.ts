// Two runs are the same if their traces are equal (C18), so a trace must reflect even the smallest difference.
import t from 'tap'
import { asIndex, asNodeId } from '../../../../src/base/ids.ts'
import { Timeline } from './timeline.ts'
import { Trace } from './trace.ts'

const n1 = asNodeId('n1')
const n2 = asNodeId('n2')

/** The hash of a run with a frame, a note and another frame. */
function hashOf(run: { bytes?: readonly number[]; note?: string; from?: typeof n1; atMs?: number } = {}): string {
  const { bytes = [1, 2, 3], note = 'n1 leads', from = n1, atMs = 5 } = run
  const timeline = new Timeline()
  const trace = new Trace(timeline, () => {})
  trace.frame(from, n2, Uint8Array.from(bytes))
  timeline.at(atMs, () => trace.note(note))
  timeline.step(1000)
  trace.frame(n2, n1, Uint8Array.of(9))
  return trace.hash
}

t.test('18 the trace depends on turns, writes and responses', async (t) => {
  const hashAfter = (what: (trace: Trace) => void): string => {
    const trace = new Trace(new Timeline(), () => {})
    what(trace)
    return trace.hash
  }
  const batch = {
    truncateFrom: null,
    installed: null,
    entries: [],
    trimTo: null,
    hardState: null,
    meta: null,
    installing: null,
    peers: [],
  }
  const hashes = [
    hashAfter(() => {}),
    hashAfter((trace) => trace.turn(n1)),
    hashAfter((trace) => trace.turn(n2)),
    hashAfter((trace) => trace.write(n1, batch)),
    hashAfter((trace) => trace.write(n1, { ...batch, trimTo: asIndex(7) })),
    hashAfter((trace) => trace.response(n1, 'outcome', 7)),
    hashAfter((trace) => trace.response(n1, 'outcome', 8)),
    hashAfter((trace) => trace.response(n1, 'noLeader', 7)),
  ]
  t.equal(new Set(hashes).size, hashes.length)
})

t.test('18 two traces show in which second their runs diverge', async (t) => {
  const traceOf = (notes: readonly string[]): Trace => {
    const timeline = new Timeline()
    const trace = new Trace(timeline, () => {})
    for (const [place, note] of notes.entries()) timeline.at([100, 2500, 4200][place] ?? 0, () => trace.note(note))
    while (timeline.step(10_000));
    return trace
  }
  const divergesAt = (...notes: string[]) => traceOf(['a', 'b', 'c']).divergesAt(traceOf(notes))
  t.equal(divergesAt('a', 'b', 'c'), null)
  t.equal(divergesAt('x', 'b', 'c'), 0)
  t.equal(divergesAt('a', 'x', 'c'), 2)
  t.equal(divergesAt('a', 'b', 'x'), 4)
  t.equal(divergesAt('a', 'b'), 2, 'the second in which the shorter run ended')
})

t.test('18 equal runs have equal traces, and any difference changes the trace', async (t) => {
  t.equal(hashOf(), hashOf())
  const others = [
    hashOf({ bytes: [1, 2, 4] }),
    hashOf({ bytes: [1, 2] }),
    hashOf({ bytes: [2, 1, 3] }),
    hashOf({ note: 'n2 leads' }),
    hashOf({ from: n2 }),
    hashOf({ atMs: 5.002 }),
  ]
  t.equal(new Set([hashOf(), ...others]).size, others.length + 1)
})
