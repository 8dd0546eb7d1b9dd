// Links to the previous and the next page of a list. The position is part of the URL, so it can be shared.
//
// The API's cursors only lead forward. The URL therefore has the cursors of all pages so far, separated by dots.
import { html } from './preact.js'
import { number } from './format.js'
import { currentRoute, linkWith } from './router.js'

export const pageSize = 100

/** @param {string} param */
function cursorsIn(param) {
  return currentRoute().query.get(param)?.split('.') ?? []
}

/** Returns the cursor of the current page, or null on the first. `param` tells apart the lists of one page. */
export function currentCursor(param = 'cursor') {
  return cursorsIn(param).at(-1) ?? null
}

/**
 * Pages through a list that the node cuts into pages.
 * @param {{ live: import('./live.js').Live<{ cursor?: string | null }>, param?: string, note?: string }} props
 */
export function Pager({ live: { data, failure }, param = 'cursor', note = '' }) {
  const cursors = cursorsIn(param)
  const next = data?.cursor ?? null
  if (cursors.length === 0 && next === null) return null
  if (failure?.code === 'invalid_request')
    return pageLinks(param, 'The link to this page may be damaged.', { 'First page': '' })
  return pageLinks(param, `This is page ${number(cursors.length + 1)} of a longer list. ${note}`, {
    'First page': cursors.length > 1 ? '' : null,
    'Previous page': cursors.length > 0 ? cursors.slice(0, -1).join('.') : null,
    'Next page': next && [...cursors, next].join('.'),
  })
}

/**
 * Cuts a list that the browser has in full into pages, and returns the current one with its links.
 * @template Row
 * @param {readonly Row[]} all
 * @param {string} param
 */
export function pageOf(all, param) {
  const last = Math.ceil(all.length / pageSize)
  if (last <= 1) return { rows: all, pager: null }
  const wanted = Math.floor(Number(currentRoute().query.get(param))) || 1
  const page = Math.max(1, Math.min(wanted, last))
  const start = (page - 1) * pageSize
  const rows = all.slice(start, start + pageSize)
  const pager = pageLinks(param, `${number(start + 1)} to ${number(start + rows.length)} of ${number(all.length)}`, {
    'First page': page > 2 ? '' : null,
    'Previous page': page > 1 ? String(page - 1) : null,
    'Next page': page < last ? String(page + 1) : null,
  })
  return { rows, pager }
}

/**
 * @param {string} param
 * @param {string} position
 * @param {Record<string, string | null>} targets the value of `param` for each link, or null to omit the link
 */
function pageLinks(param, position, targets) {
  const links = Object.entries(targets).filter(([, value]) => value !== null)
  return html`<nav class="pager" aria-label=${param === 'cursor' ? 'Pagination' : `Pages of ${param}`}>
    <p class="quiet">${position}</p>
    ${links.map(([label, value]) => html`<a key=${label} href=${linkWith({ [param]: value })}>${label}</a>`)}
  </nav>`
}
