// UI components shared by several pages: titles, cards, tables, badges and links.
import { html } from './preact.js'
import { number, sentence } from './format.js'
import { linkTo } from './router.js'

/** @import { View } from './preact.js' */
/** @typedef {'good' | 'warn' | 'bad' | 'plain'} Tone */

/** @param {{ text: string, below?: string, children?: unknown }} props `below`: the parent list page */
export function Title({ text, below, children }) {
  document.title = `${text} · Holdfast`
  return html`${below && html`<a class="above" href=${linkTo(below.toLowerCase())}>${below}</a>`}
    <div class="title">
      <h1><${Name} text=${text} /></h1>
      ${children}
    </div>`
}

/** @param {{ title?: string, note?: View, children: unknown }} props */
export function Card({ title, note, children }) {
  return html`<section class="card">
    ${
      title &&
      html`<div class="caption">
        <h2>${title}</h2>
        <span class="quiet">${note}</span>
      </div>`
    }${children}
  </section>`
}

/**
 * Renders a table. Columns of kind `minor` are hidden in narrow windows; those of kind `number` are right-aligned.
 * @template Row
 * @param {{ label: string, rows: readonly Row[], keyOf: (row: Row) => unknown, count?: number }} content
 * `count`: the total number of rows, including those that are not displayed
 * @param {readonly { title: string, kind?: string, cell: (row: Row) => View }[]} columns
 */
export function table({ label, rows, keyOf, count = 0 }, columns) {
  const head = columns.map(({ title, kind }) => html`<th scope="col" class=${kind}>${title}</th>`)
  const cells = (/** @type {Row} */ row) => columns.map(({ kind, cell }) => html`<td class=${kind}>${cell(row)}</td>`)
  return html`<table aria-label=${label}>
      <thead>
        <tr>
          ${head}
        </tr>
      </thead>
      <tbody>
        ${rows.map(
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
 * Renders the loaded data, or else a loading indicator or the error.
 * @template Data
 * @param {import('./live.js').Live<Data>} live
 * @param {(data: Data) => View} show
 */
export function loaded({ data, failure }, show) {
  if (data !== null) return show(data)
  return failure === null
    ? html`<p class="empty loading">Loading</p>`
    : empty(`This cannot be shown. ${sentence(failure.message)}`)
}

/**
 * @param {string} text
 * @param {string} [command] a sample command that would fill the empty list
 */
export function empty(text, command) {
  return html`<p class="empty">${text}${command && html`<code>${command}</code>`}</p>`
}

/**
 * @param {Tone} tone
 * @param {string} text
 */
export function badge(tone, text) {
  return html`<span class="badge ${tone}">${text}</span>`
}

/** A decorative progress bar. Adjacent text must state the same value. @param {number} share from 0 to 1 */
export function bar(share) {
  return html`<span class="bar"><span style=${{ width: `${Math.min(100, 100 * share)}%` }}></span></span>`
}

/** Renders user-supplied text with its spaces and text direction isolated. @param {{ text: string }} props */
export function Name({ text }) {
  return html`<bdi>${text}</bdi>`
}

/** @param {string} name */
export function lockLink(name, page = 'lock') {
  return html`<a href=${linkTo(page, { name })}><${Name} text=${name} /></a>`
}

/**
 * @param {string | null} id
 * @param {string | null} [name]
 */
export function sessionLink(id, name) {
  return id === null
    ? null
    : html`<a href=${linkTo('session', { id })}><${Name} text=${name?.trim() ? name : id} /></a>`
}

/** Renders a definition list, omitting null values. @param {Record<string, View>} all */
export function definitionList(all) {
  const known = Object.entries(all).filter(([, value]) => value !== null)
  return html`<dl>
    ${known.map(
      ([name, value]) =>
        html`<div>
          <dt>${name}</dt>
          <dd>${value}</dd>
        </div>`,
    )}
  </dl>`
}

/** @param {{ metadata: object | null }} props */
export function Metadata({ metadata }) {
  return (
    metadata && html`<pre role="group" tabindex="0" aria-label="Metadata">${JSON.stringify(metadata, null, 2)}</pre>`
  )
}
