// What is wrong with the cluster, above whatever page is open, and where to go on.
import { html } from './preact.js'
import { isOutage } from './live.js'
import { placeWith } from './places.js'
import { counted } from './words.js'

/** @param {import('./live.js').Live<import('./answers.d.ts').Cluster>} props */
export function Trouble({ answer, failure }) {
  return html`<div role="status">
    ${failure !== null && isOutage(failure) ? withoutAnswer(answer, failure) : withoutLeader(answer)}
  </div>`
}

/** @param {import('./answers.d.ts').Cluster | null} cluster */
function withoutLeader(cluster) {
  if (cluster === null || cluster.leader !== null) return null
  const { self } = cluster
  const members = votersOf(cluster)
  const there = members.filter(({ reachable }) => reachable).length
  const isMajority = there * 2 > members.length
  return html`<section class="notice bad">
    <h2>There is no leader</h2>
    <p>
      ${isMajority ? 'The members are electing one, which takes a second. ' : `Only ${there} of ${counted(members.length, 'member')} can be reached from ${self}, and a majority is needed. `}
      Until then no lock is granted, renewed or released. This is what ${self} knew last.
    </p>
  </section>`
}

/**
 * @param {import('./answers.d.ts').Cluster | null} cluster
 * @param {Error} failure
 */
function withoutAnswer(cluster, failure) {
  const others = (cluster?.members ?? []).filter(({ id, httpUrl }) => id !== cluster?.self && isWebAddress(httpUrl))
  return html`<section class="notice bad">
    <h2>${cluster?.self ?? 'The node'} does not answer</h2>
    <p>
      It is asked again every two seconds (${failure.message}).
      ${cluster === null ? null : ' What you see is from before.'}${others.length === 0 ? null : ' Other nodes: '}
      ${others.map(({ id, httpUrl }, i) => html`${i === 0 ? '' : ', '}<a href="${httpUrl}/${placeWith({})}">${id}</a>`)}
    </p>
  </section>`
}

/** @param {string | null} url */
export function isWebAddress(url) {
  return url !== null && /^https?:\/\//.test(url)
}

/** Learners do not count for a majority. @param {import('./answers.d.ts').Cluster} cluster */
export function votersOf({ members }) {
  return members.filter(({ learner }) => learner !== true)
}
