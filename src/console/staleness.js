// Hides what a page cannot know while its data is stale. Cluster time stops without a leader, so a holder that has long
// stopped still looks as if it had just renewed its lease.
import { createContext, html, useContext } from './preact.js'
import { hasQuorum } from './quorum.js'

/** @import { View } from './preact.js' */

export const Staleness = createContext(false)

/** Whether the node has no quorum or is not responding. @param {import('./live.js').Live<import('./responses.d.ts').Cluster>} cluster */
export function isStale({ data, failure }) {
  return failure !== null || (data !== null && !hasQuorum(data))
}

/** @param {{ fresh: View, stale: View }} props */
function ByStaleness({ fresh, stale }) {
  return useContext(Staleness) ? stale : fresh
}

/**
 * Shows a time that depends on renewals.
 * @param {View} fresh
 * @param {View} [stale]
 */
export function unlessStale(fresh, stale = 'unknown') {
  return html`<${ByStaleness} fresh=${fresh} stale=${stale} />`
}

/**
 * Qualifies a sentence which says that something does not exist, because the other members may have created it.
 * @param {string} text
 */
export function asLastKnown(text) {
  return unlessStale(text, `${text} This is the last known state.`)
}
