// Draws the results of the `peers` benchmark as an SVG bar chart of throughput and latency. Every bar is labeled with
// its system and value, so the chart needs no axes and does not depend on color.
import type { Report } from '../report.ts'
import { rounded } from '../table.ts'
import { byLockClient } from './holdfast.ts'

interface Row {
  readonly system: string
  readonly pairs: number
  readonly p50: number
  readonly p99: number
}

interface Group {
  readonly title: string
  readonly rows: readonly Row[]
}

/** The systems in which every response waits for fsync: their labels, and how the names of their loads continue. */
const systems = {
  Holdfast: `Holdfast, ${byLockClient}`,
  ZooKeeper: 'ZooKeeper,',
  etcd: 'etcd,',
  Redlock: 'Redlock,',
}

// The layout, in pixels.
const width = 800
const column = { title: 16, system: 114, throughput: 196, latency: 484 }
const longestBar = 200
const rowHeight = 20
const groupGap = 18
const top = 58

// The chart has its own background, so that it stays readable where the page's theme differs from the system's.
const style = `
svg { --page: #fff; --text: #1f2328; --note: #59636e; --line: #d1d9e0; --ours: #0969da; --peer: #818b98 }
@media (prefers-color-scheme: dark) {
  svg { --page: #0d1117; --text: #f0f6fc; --note: #9198a1; --line: #3d444d; --ours: #4493f8; --peer: #768390 }
}
text { font: 13px system-ui, "Segoe UI", Helvetica, Arial, sans-serif; fill: var(--text) }
rect { fill: var(--peer) }
path { stroke: var(--line) }
.page { fill: var(--page) }
.heading, .ours text { font-weight: 600 }
.ours rect { fill: var(--ours) }
.tail { opacity: 0.5 }
.note { font-size: 12px; fill: var(--note) }
`

export function chartOf(report: Report): string {
  const groups = groupsOf(report)
  if (groups.length === 0) throw new Error('the results contain no load that the chart shows')
  let bottom = top
  const drawn = groups.map((group) => {
    const y = bottom
    bottom += group.rows.length * rowHeight + groupGap
    return `<g transform="translate(0 ${y})">\n${drawGroup(group)}\n</g>`
  })
  const height = bottom + 46
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" role="img">
<title>Throughput and latency of Holdfast and other lock stores</title>
<desc>${groups.map(describe).join('\n')}</desc>
<style>${style}</style>
<rect class="page" width="${width}" height="${height}" rx="6"/>
${text('Acquire/release pairs per second', { x: column.throughput, y: 26, style: 'heading' })}
${text('Higher is better', { x: column.throughput, y: 44, style: 'note' })}
${text('Latency of a pair in ms, median / p99', { x: column.latency, y: 26, style: 'heading' })}
${text('Lower is better', { x: column.latency, y: 44, style: 'note' })}
${drawn.join('\n')}
${text('Each group has its own scale. Every response waits for fsync. The other systems use their fastest client.', { x: column.title, y: bottom + 14, style: 'note' })}
${text('Redlock uses five Redis servers, and has no consensus log, queue or fencing tokens. The others use three nodes.', { x: column.title, y: bottom + 32, style: 'note' })}
</svg>
`
}

/** A system that was measured in several connection modes is shown in the one with the highest throughput. */
function groupsOf({ figures }: Report): readonly Group[] {
  const counts = new Set(figures.flatMap(({ load }) => /^C = (\d+),/.exec(load)?.[1] ?? []))
  const groups = [...counts].map((clients) => ({
    title: clients === '1' ? '1 caller' : `${clients} callers`,
    rows: Object.entries(systems).flatMap(([system, name]) => {
      const [fastest] = figures
        .filter(({ load, figure }) => figure === 'pairs' && load.startsWith(`C = ${clients}, ${name}`))
        .sort((a, b) => b.spread.median - a.spread.median)
      if (fastest === undefined) return []
      const median = (wanted: string): number =>
        figures.find(({ load, figure }) => load === fastest.load && figure === wanted)?.spread.median ?? NaN
      return { system, pairs: median('pairs'), p50: median('p50'), p99: median('p99') }
    }),
  }))
  return groups.filter(({ rows }) => rows.length > 0)
}

function drawGroup({ title, rows }: Group): string {
  const mostPairs = Math.max(...rows.map(({ pairs }) => pairs))
  const longestP99 = Math.max(...rows.map(({ p99 }) => p99))
  const drawn = rows.map(({ system, pairs, p50, p99 }, index) => {
    const pairsLength = lengthOf(pairs / mostPairs)
    const p99Length = lengthOf(p99 / longestP99)
    return [
      `<g class="${system === 'Holdfast' ? 'ours' : 'peer'}" transform="translate(0 ${index * rowHeight + 9})">`,
      text(system, { x: column.system, y: 15 }),
      `<rect x="${column.throughput}" y="3" width="${pairsLength}" height="14"/>`,
      text(rounded(pairs), { x: column.throughput + pairsLength + 6, y: 15 }),
      `<rect x="${column.latency}" y="3" width="${p99Length}" height="14" class="tail"/>`,
      `<rect x="${column.latency}" y="3" width="${lengthOf(p50 / longestP99)}" height="14"/>`,
      text(`${rounded(p50)} / ${rounded(p99)}`, { x: column.latency + p99Length + 6, y: 15 }),
      '</g>',
    ].join('')
  })
  const rule = `<path d="M${column.title} 0H${width - column.title}"/>`
  return [rule, text(title, { x: column.title, y: 24, style: 'heading' }), ...drawn].join('\n')
}

function lengthOf(fraction: number): number {
  return Math.round(fraction * longestBar)
}

function text(content: string, { x, y, style }: { x: number; y: number; style?: 'heading' | 'note' }): string {
  return `<text x="${x}" y="${y}"${style === undefined ? '' : ` class="${style}"`}>${content}</text>`
}

/** Returns a group's figures as a sentence, for screen readers. */
function describe({ title, rows }: Group): string {
  const each = rows.map(
    ({ system, pairs, p50, p99 }) =>
      `${system} ${rounded(pairs)} pairs per second, median ${rounded(p50)} ms, p99 ${rounded(p99)} ms`,
  )
  return `${title}: ${each.join('; ')}.`
}
