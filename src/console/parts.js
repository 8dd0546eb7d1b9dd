// Parts that several pages have: titles, cards, tables, names and facts.
import { html } from './preact.js'
import { placeOf } from './places.js'
import { number, sentence } from './words.js'

/** @import { View } from './preact.js' */
/** @typedef {'good' | 'warn' | 'bad' | 'plain'} Tone */

/** @param {{ text: string, below?: string, children?: unknown }} props `below`: the list that the page belongs to */
export function Title({ text, below, children }) {
  document.title = `${text} · Holdfast`
  return html`${below && html`<a class="above" href=${placeOf(below.toLowerCase())}>${below}</a>`}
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
 * A column of the kind `minor` is left out in a narrow window, and one of the kind `number` is aligned to the right.
 * @template Row
 * @param {{ label: string, rows: readonly Row[], keyOf: (row: Row) => unknown, count?: number }} content
 * `count`: how many there are, with those that are not shown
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
 * Shows the answer, or why there is none.
 * @template Answer
 * @param {import('./live.js').Live<Answer>} live
 * @param {(answer: Answer) => View} show
 */
export function loaded({ answer, failure }, show) {
  if (answer !== null) return show(answer)
  return failure === null
    ? html`<p class="empty loading">Loading</p>`
    : empty(`This cannot be shown. ${sentence(failure.message)}`)
}

/**
 * @param {string} text
 * @param {string} [command] how to get something here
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

/** Only repeats what a text beside it says. @param {number} share from 0 to 1 */
export function bar(share) {
  return html`<span class="bar"><span style=${{ width: `${Math.min(100, 100 * share)}%` }}></span></span>`
}

/** A text of a user. It stays in one piece, whatever its direction and spaces are. @param {{ text: string }} props */
export function Name({ text }) {
  return html`<bdi>${text}</bdi>`
}

/** @param {string} name */
export function lockLink(name, page = 'lock') {
  return html`<a href=${placeOf(page, { name })}><${Name} text=${name} /></a>`
}

/**
 * @param {string | null} id
 * @param {string | null} [name]
 */
export function sessionLink(id, name) {
  return id === null
    ? null
    : html`<a href=${placeOf('session', { id })}><${Name} text=${name?.trim() ? name : id} /></a>`
}

/** Those that are null are left out. @param {Record<string, View>} all */
export function facts(all) {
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
