// Tests the chaos reports with a small scripted round.
import t from 'tap'
import type { TimedRecord } from '../clients/records.ts'
import type { RoundResult } from '../round.ts'
import type { Span } from '../timeline.ts'
import { statsOf, shortfallsIn } from './stats.ts'
import { pageOf, sectionOf } from './html.ts'
import { textOf } from './text.ts'

const span = (lane: string, what: string, from: number, until: number, detail = ''): Span => ({
  ...{ lane, what, from, until, detail },
})
const spans: readonly Span[] = [
  span('n1', 'up', 0, 10_000),
  span('n2', 'up', 0, 2000),
  span('n2', 'up', 5000, Infinity),
  span('n3', 'up', 0, 10_000),
  span('n3', 'stopped', 6000, 8000),
  span('leader', 'n2', 500, 2000),
  span('leader', 'n1', 3000, 10_000),
  span('processes', 'a member is killed', 2000, 5000, 'n2 <is> killed'),
]
const records: readonly TimedRecord[] = [
  { kind: 'asks', call: 'a', lock: 'x', client: 'near-bare-0', at: 1000 },
  { kind: 'granted', call: 'a', token: 1, until: 5000, client: 'near-bare-0', at: 1010 },
  { kind: 'releases', lock: 'x', token: 1, client: 'near-bare-0', at: 1020 },
  { kind: 'released', token: 1, client: 'near-bare-0', at: 1070 },
]
const played: RoundResult = {
  plan: {
    ...{ seed: '7/1', size: 3, network: 'proxies', forMs: 8000, canMount: false, directory: '', program: null },
  },
  ...{ lastedMs: 10_000, injectors: ['processes'], spans, records, violations: [] },
  stats: statsOf(records, spans, ['a member is killed', 'a disk is full']),
}

t.test('the text shows who led, who was down, and which faults were active when', (t) => {
  const lines = textOf(played).split('\n')
  t.match(lines[0], /^3 members through proxies, 10 s, seed 7\/1: clean$/)
  const row = (label: string): string => lines.find((line) => line.startsWith(`  ${label}`))?.slice(15) ?? ''
  t.match(row('n1'), /^─{30}━{70}$/)
  t.match(row('n2'), /^─{5}━{15} {30}─{50}$/)
  t.match(row('n3'), /^─{60}z{20}─{20}$/)
  t.match(row('processes'), /^ {20}={30}$/)
  t.match(textOf(played), /2 answers; grants: 1 to bare; .* 2 terms with a leader; releases took 50 ms in the median/)
  t.end()
})

t.test('a violation is counted in the first line and described at the end', (t) => {
  const text = textOf({ ...played, violations: ['S1: something terrible'] })
  t.match(text, /: 1 breach\n/)
  t.match(text, /\n {2}BREACH: S1: something terrible$/)
  t.end()
})

t.test('the page is self-contained and escapes all texts', (t) => {
  const violations = ['S1: <script>']
  const page = pageOf({ title: 'Chaos', facts: '', violations, sections: [sectionOf({ ...played, violations })] })
  t.notMatch(page, /<script|<link|<img|src=|href=|url\(|https?:/)
  t.match(page, /S1: &#60;script&#62;/)
  t.match(page, /n2 &#60;is&#62; killed, for 3 s/)
  t.notMatch(page, /NaN|Infinity|undefined/)
  t.end()
})

t.test('a round with too little activity is reported', (t) => {
  const found = shortfallsIn(played.stats)
  t.match(found.slice(0, 3), [
    /1 grants to clients of the kind bare, at least 100/,
    /0 grants .* library/,
    /0 grants .* run/,
  ])
  t.ok(found.some((line) => line.includes(': 0 acknowledged cancellations, at least 10')))
  t.ok(found.some((line) => /: 0 x "a disk is full", at least 1/.test(line)))
  t.notOk(found.some((line) => line.includes('a member is killed')))
  t.end()
})
