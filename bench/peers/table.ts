// Formats the comparison as a Markdown table, using each system's connection mode with the best median throughput.
import type { Measurement, Report } from '../report.ts'

const columns = [
  ['pairs', 'pairs/s'],
  ['pair, p50', 'p50 ms'],
  ['pair, p99', 'p99 ms'],
  ['CPU of all servers per pair', 'CPU us/pair'],
  ['fsyncs per pair, all servers', 'fsyncs/pair'],
] as const

/** Load names have the form `C = 64, etcd, at the leader`: concurrency, system, connection mode. */
export function tableOf(report: Report): string {
  const fastest = new Map<string, Measurement>()
  for (const figure of report.figures.filter((found) => found.figure === 'pairs')) {
    const [clients = '', system = ''] = figure.load.split(', ')
    const best = fastest.get(clients + system)
    if (best === undefined || figure.spread.median > best.spread.median) fastest.set(clients + system, figure)
  }
  const lines = [...fastest.values()].map(({ load }) => [
    ...load.split(', '),
    ...columns.map(([name]) => cell(report.figures.find((found) => found.load === load && found.figure === name))),
  ])
  const heads = ['clients', 'system', 'its fastest way', ...columns.map(([, head]) => head)]
  return [heads, heads.map(() => '---'), ...lines].map((cells) => `| ${cells.join(' | ')} |`).join('\n')
}

function cell(figure: Measurement | undefined): string {
  if (figure === undefined) return 'not counted'
  const { median, min, max } = figure.spread
  return `${short(median)} (${short(min)}-${short(max)})`
}

function short(value: number): string {
  if (value >= 100) return Math.round(value).toLocaleString('en-US')
  return value.toPrecision(value < 1 ? 2 : 3)
}
