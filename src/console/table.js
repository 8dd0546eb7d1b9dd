// Tables with optional sorting and paging. Where the columns do not fit, each row becomes a block of labeled values (components.css).
import { html } from './preact.js'
import { number } from './format.js'
import { pageOf } from './pager.js'
import { linkWith } from './router.js'

/** @import { View } from './preact.js' */

/**
 * `kind` is a list of CSS classes. Columns of kind `minor` are hidden in narrow windows, where the column of kind
 * `main` (by default the first) heads the row and those of kind `unlabeled` have no label. Columns of kind `number` are
 * right-aligned, and sort in descending order first. A column of kind `detail` has long texts, and gets a line of its own.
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
 * @typedef {object} Content
 * @property {string} label
 * @property {readonly Row[]} rows
 * @property {(row: Row) => unknown} keyOf
 * @property {number} [count] the total number of rows, including those that are not displayed
 * @property {string | undefined} [sort] makes the table sortable: the ID of a column, preceded by `-` for descending order, or empty for the order of `rows`
 * @property {boolean | undefined} [isPage] whether the rows are one page of a list that the node has cut in byte order. Sorting the numbers in their names by value would leave gaps.
 */

/**
 * @template Row
 * @param {Content<Row>} content
 * @param {readonly Column<Row>[]} columns
 */
export function table(content, columns) {
  const { label, rows, keyOf, count = 0, sort } = content
  const main = columns.find(({ kind }) => kind === 'main') ?? columns[0]
  const cells = (/** @type {Row} */ row) =>
    columns.map(
      (column) =>
        html`<td class=${column.kind} data-label=${column === main ? null : column.title}>${column.cell(row)}</td>`,
    )
  const sideBySide = columns.filter(({ kind }) => !kind?.includes('detail'))
  return html`<div class="table" style=${{ '--columns': sideBySide.length }}>
      <table aria-label=${label} class=${sort === undefined ? null : 'sortable'}>
        <thead>
          <tr>
            ${columns.map((column) => heading(column, sort))}
          </tr>
        </thead>
        <tbody>
          ${sorted(content, columns).map(
            (row) =>
              html`<tr key=${keyOf(row)}>
                ${cells(row)}
              </tr>`,
          )}
        </tbody>
      </table>
    </div>
    ${count > rows.length ? html`<p class="more">and ${number(count - rows.length)} more</p>` : null}`
}

/**
 * A table of any length, which is shown one page at a time.
 * @template Row
 * @param {Content<Row> & { param: string }} content `param`: the URL parameter for the number of the page
 * @param {readonly Column<Row>[]} columns
 */
export function pagedTable({ param, ...content }, columns) {
  const { rows, pager } = pageOf(content.rows, param)
  return [pager, table({ ...content, rows }, columns)]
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
    <button type="button" title="Sort this page by ${title.toLowerCase()}${hint ? `. ${hint}` : ''}" onClick=${onClick}>
      ${title}
    </button>
  </th>`
}

/**
 * @template Row
 * @param {Content<Row>} content
 * @param {readonly Column<Row>[]} columns
 */
function sorted({ rows, sort: current = '', isPage }, columns) {
  const by = columns.find(({ sort }) => sort?.id === current.replace(/^-/, ''))?.sort?.by
  if (by === undefined) return rows
  const direction = current.startsWith('-') ? -1 : 1
  const compareTexts = isPage ? compareCharacters : collator.compare
  return rows.toSorted((first, second) => {
    const a = by(first)
    const b = by(second)
    if (a === undefined || b === undefined) return Number(a === undefined) - Number(b === undefined)
    return direction * (typeof a === 'number' && typeof b === 'number' ? a - b : compareTexts(`${a}`, `${b}`))
  })
}

/**
 * @param {string} a
 * @param {string} b
 */
function compareCharacters(a, b) {
  return Number(a > b) - Number(a < b)
}
