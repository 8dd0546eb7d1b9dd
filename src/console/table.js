// Tables with optional sorting. In a narrow window each row becomes a block of labeled values (components.css).
import { html } from './preact.js'
import { number } from './format.js'
import { linkWith } from './router.js'

/** @import { View } from './preact.js' */

/**
 * `kind` is a list of CSS classes. Columns of kind `minor` are hidden in narrow windows, where the column of kind
 * `main` (by default the first) heads the row and those of kind `unlabeled` have no label. Columns of kind `number` are
 * right-aligned, and sort in descending order first.
 * @template Row
 * @typedef {{ title: string, kind?: string, hint?: string, cell: (row: Row) => View, sort?: SortKey<Row> }} Column
 */
/**
 * `id` identifies the column in the URL. Rows without a value come last in either order.
 * @template Row
 * @typedef {{ id: string, by: (row: Row) => string | number | undefined }} SortKey
 */

export const collator = new Intl.Collator('en', { numeric: true })

/**
 * @template Row
 * @param {{ label: string, rows: readonly Row[], keyOf: (row: Row) => unknown, count?: number, sort?: string | undefined }} content
 * `count`: the total number of rows, including those that are not displayed. `sort` makes the table sortable: it is the
 * ID of a column, preceded by `-` for descending order, or empty for the order of `rows`.
 * @param {readonly Column<Row>[]} columns
 */
export function table({ label, rows, keyOf, count = 0, sort }, columns) {
  const main = columns.find(({ kind }) => kind === 'main') ?? columns[0]
  const cells = (/** @type {Row} */ row) =>
    columns.map(
      (column) =>
        html`<td class=${column.kind} data-label=${column === main ? null : column.title}>${column.cell(row)}</td>`,
    )
  return html`<table aria-label=${label} class=${sort === undefined ? null : 'sortable'}>
      <thead>
        <tr>
          ${columns.map((column) => heading(column, sort))}
        </tr>
      </thead>
      <tbody>
        ${sorted(rows, columns, sort ?? '').map(
          (row) =>
            html`<tr key=${keyOf(row)}>
              ${cells(row)}
            </tr>`,
        )}
      </tbody>
    </table>
    ${count > rows.length ? html`<p class="more">and ${number(count - rows.length)} more</p>` : null}`
}

/**
 * @template Row
 * @param {Column<Row>} column
 * @param {string | undefined} current
 */
function heading({ title, kind, hint, sort }, current) {
  if (sort === undefined || current === undefined)
    return html`<th scope="col" class=${kind} title=${hint}>${title}</th>`
  const ascending = sort.id
  const descending = `-${sort.id}`
  const order = current === ascending ? 'ascending' : current === descending ? 'descending' : null
  const isDescendingNext = order === null ? kind?.includes('number') : order === 'ascending'
  const onClick = () => location.replace(linkWith({ sort: isDescendingNext ? descending : ascending }))
  return html`<th scope="col" class=${kind} aria-sort=${order}>
    <button type="button" title="Sort this page by ${title.toLowerCase()}" onClick=${onClick}>${title}</button>
  </th>`
}

/**
 * @template Row
 * @param {readonly Row[]} rows
 * @param {readonly Column<Row>[]} columns
 * @param {string} current
 */
function sorted(rows, columns, current) {
  const by = columns.find(({ sort }) => sort?.id === current.replace(/^-/, ''))?.sort?.by
  if (by === undefined) return rows
  const direction = current.startsWith('-') ? -1 : 1
  return rows.toSorted((first, second) => {
    const a = by(first)
    const b = by(second)
    if (a === undefined || b === undefined) return Number(a === undefined) - Number(b === undefined)
    return direction * (typeof a === 'number' && typeof b === 'number' ? a - b : collator.compare(`${a}`, `${b}`))
  })
}
