// A run of a job, in a few words.
import { badge } from './parts.js'
import { duration } from './words.js'

/** @import { Run } from './answers.d.ts' */

/** @type {Record<Run['state'], import('./parts.js').Tone>} */
const tones = { running: 'plain', done: 'good', failed: 'warn', given_up: 'bad' }

/** @param {Run} run */
export function stateOf({ state }) {
  return badge(tones[state], state.replace('_', ' '))
}

/** @param {Run} run */
export function took({ startedAt, endedAt }) {
  return endedAt === undefined ? null : duration(Date.parse(endedAt) - Date.parse(startedAt))
}
