// UI components shared by several pages: titles, cards, badges and links.
import { html } from './preact.js'
import { CopyButton } from './copy-button.js'
import { sentence } from './format.js'
import { linkTo } from './router.js'
import { unlessStale } from './staleness.js'

/** @import { View } from './preact.js' */
/** @typedef {'good' | 'warn' | 'bad' | 'plain'} Tone */

/**
 * @param {{ text: string, below?: string, copyLabel?: string, children?: unknown }} props
 * `below`: the parent list page. `copyLabel`: adds a button that copies the title.
 */
export function Title({ text, below, copyLabel, children }) {
  document.title = `${text} · Holdfast`
  return html`${below && html`<a class="above" href=${linkTo(below.toLowerCase())}>${below}</a>`}
    <div class="title">
      <div class="copyable">
        <h1><${Name} text=${text} /></h1>
        ${copyLabel && html`<${CopyButton} text=${text} label=${copyLabel} />`}
      </div>
      ${children}
    </div>`
}

/** A `tone` makes the card stand out. @param {{ title?: string, note?: View, tone?: Tone, children: unknown }} props */
export function Card({ title, note, tone, children }) {
  return html`<section class=${tone ? `card tinted ${tone}` : 'card'}>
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
 * Renders the loaded data, or else a loading indicator or the error. Data that could not be reloaded gets a warning, unless
 * the outage banner already gives one.
 * @template Data
 * @param {import('./live.js').Live<Data>} live
 * @param {(data: Data) => View} show
 */
export function loaded({ data, failure }, show) {
  if (data === null && failure === null) return html`<p class="empty loading">Loading</p>`
  if (data === null) return empty(sentence('Could not load this data', failure?.message ?? ''))
  const warning =
    failure && html`<p class="notice warn">${sentence('This data may be out of date', failure.message)}</p>`
  return [unlessStale(warning, null), show(data)]
}

/**
 * Stands in for a card that is hidden while all is well, so that a failed check does not look like a passed one.
 * @param {string} title
 * @param {import('./live.js').Live<unknown>} live
 */
export function uncheckedCard(title, { failure }) {
  if (failure === null) return html`<p class="visually-hidden loading">Loading</p>`
  return html`<${Card} title=${title}>${empty(sentence('Could not load this data', failure.message))}<//>`
}

/**
 * @param {View} text
 * @param {string} [command] a sample command that would fill the empty list
 */
export function empty(text, command) {
  return html`<p class="empty">
    <span>${text}</span
    >${command && html`<span class="copyable"><code>${command}</code><${CopyButton} text=${command} label="command" /></span>`}
  </p>`
}

/**
 * @param {Tone} tone
 * @param {string} text
 * @param {string} [hint] hover text
 */
export function badge(tone, text, hint) {
  return html`<span class="badge ${tone}" title=${hint}>${text}</span>`
}

/** A badge for the state of a holder or worker, which is never green in stale data. @type {typeof badge} */
export function healthBadge(tone, text, hint) {
  const fresh = badge(tone, text, hint)
  return tone === 'good' ? unlessStale(fresh, badge('plain', 'unknown', `Before the outage: ${text}`)) : fresh
}

/** A decorative progress bar. Adjacent text must state the same value. @param {number} share from 0 to 1 */
export function bar(share) {
  return html`<span class="bar"><span style=${{ width: `${Math.min(100, 100 * share)}%` }}></span></span>`
}

/**
 * Renders user-supplied text with its spaces and text direction isolated. A long name wraps after a slash if possible.
 * White space at either end is drawn, because it makes another name.
 * @param {{ text: string }} props
 */
export function Name({ text }) {
  const start = text.length - text.trimStart().length
  const visible = text.trim()
  const parts = visible.split(/(?<=\/)/).map((part, index) => [index === 0 ? null : html`<wbr />`, part])
  return html`<bdi>${[spaces(text.slice(0, start)), parts, spaces(text.slice(start + visible.length))]}</bdi>`
}

/** @param {string} whiteSpace */
function spaces(whiteSpace) {
  return Array.from(whiteSpace, (space) => html`<span class="space" role="img" aria-label="space">${space}</span>`)
}

/** @param {string} text */
export function quoted(text) {
  return html`<q><${Name} text=${text} /></q>`
}

/** Run names are often dates, which must not wrap at their hyphens. @param {string} name */
export function runName(name) {
  return html`<span class="run"><${Name} text=${name} /></span>`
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
  if (id === null) return null
  const text = name?.trim() ? html`<${Name} text=${name} />` : html`<bdi class="id">${id}</bdi>`
  return html`<a href=${linkTo('session', { id })}>${text}</a>`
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

/** Metadata in at most two lines. @param {object | null} metadata */
export function metadataText(metadata) {
  if (metadata === null) return null
  const text = JSON.stringify(metadata)
  return html`<code class="clipped" title=${text}><${Name} text=${text} /></code>`
}

/** @param {{ metadata: object | null }} props */
export function Metadata({ metadata }) {
  if (metadata === null) return null
  const text = JSON.stringify(metadata, null, 2)
  return html`<div class="metadata">
    <pre role="group" tabindex="0" aria-label="Metadata">${text}</pre>
    <${CopyButton} text=${text} label="metadata" />
  </div>`
}
