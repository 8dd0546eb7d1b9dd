// Keeps what is shown up to date. A page shows only answers of the node, and an event only says that it is time to ask
// again. So no order of events and answers can leave it wrong. Renewals and totals have no events, so it also asks every
// two seconds, as long as somebody can see it.
import { useEffect, useState } from './preact.js'
import { read } from './api.js'

/** @import { Failure, Query } from './api.js' */

const everyMs = 2000
/** The rest after each call, however much happens. */
const restMs = 200
const changes = new EventTarget()

/** Says that what is shown may have changed. */
export function refresh() {
  changes.dispatchEvent(new Event('change'))
}

/**
 * The newest answer, and why the last call has failed, if it has.
 * @template Answer
 * @typedef {{ answer: Answer | null, failure: Failure | null }} Live
 */

/** @typedef {(path: string, query?: Query) => Promise<any>} Read */

/**
 * While something new is loaded for the first time, `answer` is null, so that no page shows what belongs to another.
 * @param {(read: Read) => Promise<unknown>} load
 * @param {readonly unknown[]} inputs what `load` depends on
 * @returns {Live<any>}
 */
export function useLive(load, inputs, { hasEvents = true } = {}) {
  const subject = JSON.stringify(inputs)
  const [seen, see] = useState({ subject, answer: null, failure: null })
  useEffect(() => {
    const end = new AbortController()
    /** @type {any} */
    let answer = null
    void repeat(end.signal, hasEvents, async (read) => {
      let failure = null
      try {
        answer = await load(read)
      } catch (/** @type {any} */ error) {
        failure = error
        if (!isOutage(error)) answer = null
      }
      if (!end.signal.aborted) see({ subject, answer, failure })
    })
    return () => end.abort()
  }, [subject])
  return seen.subject === subject ? seen : { answer: null, failure: null }
}

/** Then the last answer is still the best there is. @param {Failure} failure */
export function isOutage({ code }) {
  return ['unreachable', 'no_leader', 'overloaded'].includes(code)
}

/**
 * @param {AbortSignal} signal
 * @param {boolean} hasEvents
 * @param {(read: Read) => Promise<void>} round
 */
async function repeat(signal, hasEvents, round) {
  let wake = () => {}
  if (hasEvents) changes.addEventListener('change', () => wake(), { signal })
  document.addEventListener('visibilitychange', () => wake(), { signal })
  while (!signal.aborted) {
    // Made before the call, because its answer may be older than a change that we hear of meanwhile.
    const woken = new Promise((resolve) => (wake = () => resolve(null)))
    let calls = 0
    if (!document.hidden)
      await round((path, query = {}) => {
        calls += 1
        return read(path, query, signal)
      })
    await Promise.all([sleep(calls * restMs), Promise.race([woken, sleep(everyMs)])])
  }
}

/** @param {number} ms */
export function sleep(ms) {
  return new Promise((resolve) => setTimeout(resolve, ms))
}
