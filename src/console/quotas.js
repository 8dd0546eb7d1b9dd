// The quotas that are more than half used, on the overview page.
import { html } from './preact.js'
import { bar, Card, loaded } from './components.js'
import { number, size } from './format.js'
import { useLive } from './live.js'
import { table } from './table.js'

/** @import { Usage } from './responses.d.ts' */

const rowsShown = 10

/** Hidden while there are none. */
export function Quotas() {
  /** @type {import('./live.js').Live<{ usage: Usage[] }>} */
  const live = useLive((read) => read('v1/usage'), [], { hasEvents: false })
  const usage = live.data?.usage.filter((row) => fractionOf(row) > 0.5) ?? []
  if (live.data === null ? live.failure === null : usage.length === 0) return null
  return html`<${Card} title="Quotas" note="More than half used">
    ${loaded(live, () => {
      const rows = usage.toSorted((a, b) => fractionOf(b) - fractionOf(a)).slice(0, rowsShown)
      return table({ label: 'Quotas', rows, keyOf: (row) => `${row.identity} ${row.resource}`, count: usage.length }, [
        { title: 'Identity', cell: ({ identity }) => identity },
        { title: 'Resource', cell: ({ resource }) => resource.replaceAll('_', ' ') },
        { title: 'Used', kind: 'number', cell: (row) => amount(row, row.used) },
        { title: 'Quota', kind: 'number', cell: (row) => (row.quota === null ? 'none' : amount(row, row.quota)) },
        { title: 'Share of quota', kind: 'minor', cell: (row) => bar(fractionOf(row)) },
      ])
    })}
  <//>`
}

/** @param {Usage} usage */
function fractionOf({ used, quota }) {
  return quota === null ? 0 : Math.min(1, used / quota)
}

/**
 * @param {Usage} usage
 * @param {number} value
 */
function amount({ resource }, value) {
  return resource === 'memory' || resource === 'kept_runs' ? size(value) : number(value)
}
