// Draws a round as SVG: members, faults and client responses on a common time axis.
import { percentile } from '../../../../bench/statistics.ts'
import { leaderLane } from '../leader-watch.ts'
import type { RoundResult } from '../round.ts'
import type { Span } from '../timeline.ts'
import { element, text } from './markup.ts'
import { bucketsOf } from './series.ts'
import type { Bucket } from './series.ts'
import { membersOf, secondsOf } from './format.ts'

const width = 1100
const left = 92
const right = 12
const barHeight = 16
const curveHeight = 64
const gap = 6
const parts = 200
/** The range of release times on the logarithmic scale. */
const releaseMs = { least: 1, most: 100_000 }

interface Row {
  readonly label: string
  readonly height: number
  /** SVG whose upper edge is at 0. */
  readonly drawn: string
}

export function chartOf(round: RoundResult): string {
  const buckets = bucketsOf(round, parts)
  const rows = [...barRows(round), answerRow(buckets), releaseRow(buckets)]
  let top = gap
  const drawn = rows.map(({ label, height, drawn }) => {
    const name = element('text', { x: 0, y: 12 }, text(label))
    const row = element('g', { transform: `translate(0 ${top})` }, name, drawn)
    top += height + gap
    return row
  })
  const height = top + 16
  return element(
    'svg',
    { viewBox: `0 0 ${width} ${height}`, role: 'img' },
    element('title', {}, 'what happened when'),
    ...ticksOf(round.lastedMs).map((ms) => tick(ms, { x: acrossOf(round)(ms), bottom: top })),
    ...drawn,
  )
}

/** Maps a time to a horizontal position. */
function acrossOf({ lastedMs }: RoundResult): (ms: number) => number {
  return (ms) => left + (Math.min(ms, lastedMs) / lastedMs) * (width - left - right)
}

function tick(ms: number, { x, bottom }: { readonly x: number; readonly bottom: number }): string {
  const line = element('line', { class: 'grid', x1: x, x2: x, y1: 0, y2: bottom })
  return line + element('text', { class: 'small', x: x + 3, y: bottom + 10 }, `${ms / 1000} s`)
}

/** Returns about ten evenly spaced, round tick values for the time axis. */
function ticksOf(lastedMs: number): readonly number[] {
  const every = [5000, 10_000, 30_000, 60_000, 300_000].find((ms) => lastedMs / ms <= 14) ?? lastedMs
  return Array.from({ length: Math.ceil(lastedMs / every) }, (_, number) => number * every)
}

function barRows(round: RoundResult): readonly Row[] {
  const { spans, injectors, lastedMs } = round
  const across = acrossOf(round)
  const bar = (kind: string, { from, until, what, detail }: Span): string => {
    const lasted = secondsOf(Math.min(until, lastedMs) - from)
    const title = `${secondsOf(from)}: ${detail === '' ? what : detail}, for ${lasted}`
    const x = across(from)
    const end = across(until)
    const place = { x: x.toFixed(1), width: Math.max(1.5, end - x).toFixed(1), height: barHeight }
    return element('rect', { class: kind, ...place }, element('title', {}, text(title)))
  }
  const bars = (kind: string, isShown: (span: Span) => boolean): string =>
    spans
      .filter(isShown)
      .map((span) => bar(kind, span))
      .join('')
  const starts = (id: string): string =>
    spans
      .filter(({ lane, what }) => lane === id && what === 'up')
      .map(({ from }) => element('rect', { class: 'start', x: across(from).toFixed(1), width: 2, height: barHeight }))
      .join('')
  const members = membersOf(round).map((id) => ({
    label: id,
    height: barHeight,
    drawn: [
      bars('up', ({ lane, what }) => lane === id && what === 'up'),
      starts(id),
      bars('leads', ({ lane, what }) => lane === leaderLane && what === id),
      bars('stopped', ({ lane, what }) => lane === id && what === 'stopped'),
    ].join(''),
  }))
  const faults = injectors.map((injector) => ({
    label: injector,
    height: barHeight,
    drawn: bars('fault', ({ lane }) => lane === injector),
  }))
  return [...members, ...faults]
}

function answerRow(buckets: readonly Bucket[]): Row {
  const most = Math.max(1, ...buckets.map(({ answersPerSecond }) => answersPerSecond))
  const bars = buckets.map(({ answersPerSecond }, at) =>
    column(at, { class: 'answers', from: 0, to: answersPerSecond / most }),
  )
  const scale = element('text', { class: 'small', x: 0, y: 26 }, `up to ${Math.round(most)}/s`)
  return { label: 'answers', height: curveHeight, drawn: scale + bars.join('') }
}

/** Draws release latency as bars from the median to the 99th percentile. */
function releaseRow(buckets: readonly Bucket[]): Row {
  const height = (ms: number): number =>
    Math.log(Math.max(ms, releaseMs.least) / releaseMs.least) / Math.log(releaseMs.most / releaseMs.least)
  const bars = buckets.flatMap(({ releasesMs }, at) => {
    if (releasesMs.length === 0) return []
    const from = height(percentile(releasesMs, 0.5))
    const to = height(percentile(releasesMs, 0.99))
    return [column(at, { class: 'releases', from, to: Math.max(to, from + 0.03) })]
  })
  const lines = [10, 100, 1000, 10_000].map((ms) => {
    const y = curveHeight * (1 - height(ms))
    const line = element('line', { class: 'grid', x1: left, x2: width - right, y1: y, y2: y })
    return line + element('text', { class: 'small', x: left - 4, y: y + 3, 'text-anchor': 'end' }, secondsOf(ms))
  })
  return { label: 'release', height: curveHeight, drawn: lines.join('') + bars.join('') }
}

/** Draws one time bucket as a bar between two relative heights. */
function column(
  at: number,
  { from, to, class: kind }: { readonly from: number; readonly to: number; readonly class: string },
): string {
  const each = (width - left - right) / parts
  const place = { x: (left + at * each).toFixed(1), width: (each * 0.8).toFixed(1) }
  const y = curveHeight * (1 - to)
  const height = curveHeight * (to - from)
  return element('rect', { class: kind, ...place, y: y.toFixed(1), height: height.toFixed(1) })
}
