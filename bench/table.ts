// Formats a report as a Markdown table for bench/README.md, with one row per load and one column per figure.
import type { Measurement, Report } from './report.ts'

/** `labels` head the first columns, which show the comma-separated parts of a load's name. */
export function tableOf({ figures }: Report, labels: readonly string[]): string {
  const headings = new Map(figures.map((measurement) => [measurement.figure, headingOf(measurement)]))
  const rows = [...new Set(figures.map(({ load }) => load))].map((load) => [
    ...load.split(', '),
    ...[...headings.keys()].map((name) => cell(figures.find((found) => found.load === load && found.figure === name))),
  ])
  const head = [...labels, ...headings.values()]
  const widths = head.map((_, column) => Math.max(3, ...[head, ...rows].map((cells) => cells[column]?.length ?? 0)))
  return [head, widths.map((width) => '-'.repeat(width)), ...rows]
    .map((cells) => `| ${widths.map((width, column) => (cells[column] ?? '').padEnd(width)).join(' | ')} |`)
    .join('\n')
}

function headingOf({ figure, unit }: Measurement): string {
  return unit === '' || unit.startsWith('/') ? figure + unit : `${figure} (${unit})`
}

function cell(measurement: Measurement | undefined): string {
  if (measurement === undefined) return '-'
  const { median, min, max } = measurement.spread
  if (min === max && Number.isInteger(median) && measurement.unit === '') return median.toLocaleString('en-US')
  return min === max ? rounded(median) : `${rounded(median)} (${rounded(min)}-${rounded(max)})`
}

/** Rounds to two or three significant digits, but keeps all digits before the decimal point. */
export function rounded(value: number): string {
  if (value >= 99.95) return Math.round(value).toLocaleString('en-US')
  return value.toPrecision(value < 1 ? 2 : 3)
}
