// The report as a self-contained page, without scripts, fonts or links.
import { chartOf } from './chart.ts'
import { element, text } from './markup.ts'
import { countsOf, faultsOf, secondsOf, titleOf, verdictOf } from './format.ts'
import type { RoundResult } from '../round.ts'

const style = `
  :root { color-scheme: light dark; --ink: #1d2733; --faint: #8a97a6; --line: #dfe4ea; --paper: #fff;
    --up: #d3dbe4; --leads: #2f6fb5; --stopped: #e0a030; --fault: #c4523f; --good: #2d7d46; --bad: #b3261e }
  @media (prefers-color-scheme: dark) { :root { --ink: #e3e8ee; --faint: #8a97a6; --line: #2c3642; --paper: #141a21;
    --up: #38444f; --leads: #6aa6e8; --good: #6cc287; --bad: #ff8a7a } }
  body { font: 15px/1.5 system-ui, sans-serif; color: var(--ink); background: var(--paper); max-width: 1140px;
    margin: 2rem auto; padding: 0 1rem }
  h1 { font-size: 1.5rem } h2 { font-size: 1.1rem; margin-top: 2.5rem }
  .clean { color: var(--good) } .broken { color: var(--bad) } .broken pre { white-space: pre-wrap }
  svg { width: 100%; font: 12px system-ui, sans-serif } svg text { fill: var(--ink) }
  svg .small { font-size: 10px; fill: var(--faint) } .grid { stroke: var(--line) }
  .up { fill: var(--up) } .start { fill: var(--ink) } .leads, .answers { fill: var(--leads) } .stopped { fill: var(--stopped) }
  .fault { fill: var(--fault); opacity: .75 } .releases { fill: var(--stopped) }
  table { border-collapse: collapse; font-size: 13px } td { padding: .1rem 1rem .1rem 0; vertical-align: top }
  td.number { text-align: right; font-variant-numeric: tabular-nums } .legend { color: var(--faint); font-size: 13px }
`

/** Renders one round as an HTML section, which is much smaller than the round's raw data. */
export function sectionOf(round: RoundResult): string {
  const { violations } = round
  const faults = round.spans.filter(({ lane }) => round.injectors.includes(lane))
  const rows = faults.map(({ from, until, what, detail }) => {
    const lasted = secondsOf(Math.min(until, round.lastedMs) - from)
    const cells = [`${(from / 1000).toFixed(1)} s`, lasted].map((cell) => element('td', { class: 'number' }, cell))
    return element('tr', {}, ...cells, element('td', {}, text(what)), element('td', {}, text(detail)))
  })
  return element(
    'section',
    {},
    element('h2', {}, `${text(titleOf(round))}: `, verdictMark(violations)),
    ...violations.map((breach) => element('div', { class: 'broken' }, element('pre', {}, text(breach)))),
    chartOf(round),
    element('p', {}, text(countsOf(round))),
    element('p', {}, text(faultsOf(round).join(', '))),
    element('details', {}, element('summary', {}, 'every fault'), element('table', {}, ...rows)),
  )
}

export function pageOf({ title, facts, violations, sections }: Page): string {
  const head = element(
    'head',
    {},
    '<meta charset="utf-8">',
    element('title', {}, text(title)),
    element('style', {}, style),
  )
  const legend =
    'Members: blue leads, yellow is stopped, a dark line is the start of a process. Release: how long it took to release a ' +
    'lock, from the median to the 99th percentile. Hover over a bar for details.'
  const body = element(
    'body',
    {},
    element('h1', {}, `${text(title)}: `, verdictMark(violations)),
    element('p', {}, text(facts)),
    element('p', { class: 'legend' }, legend),
    ...sections,
  )
  return `<!doctype html>\n${element('html', { lang: 'en' }, head, body)}\n`
}

export interface Page {
  readonly title: string
  /** Date, machine, versions and command. */
  readonly facts: string
  readonly violations: readonly string[]
  readonly sections: readonly string[]
}

function verdictMark(violations: readonly string[]): string {
  return element('span', { class: violations.length === 0 ? 'clean' : 'broken' }, verdictOf(violations))
}
