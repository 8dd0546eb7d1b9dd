// Keeps page data up to date. Pages render only API responses, and an event merely triggers a reload, so the order of
// events and responses cannot corrupt the view. Renewals and totals produce no events, so visible pages also poll every
// two seconds.
import { useEffect, useState } from './preact.js'
import { read } from './api.js'

/** @import { ApiError, Query } from './api.js' */

const pollIntervalMs = 2000
/** Minimum pause after each API call, which limits the request rate when events are frequent. */
const pauseMs = 200
const changes = new EventTarget()

/** Triggers a reload of the data that events affect. */
export function refresh() {
  changes.dispatchEvent(new Event('change'))
}

/** Triggers a reload of all data on the page, as after an action. */
export function refreshAll() {
  changes.dispatchEvent(new Event('action'))
}

/**
 * The latest response, and the error of the latest call if it failed.
 * @template Data
 * @typedef {{ data: Data | null, failure: ApiError | null }} Live
 */

/** @typedef {(path: string, query?: Query) => Promise<any>} Read */

/**
 * Loads data and keeps it fresh. When `inputs` change, `data` is null until reloaded, to hide the previous page's data.
 * @param {(read: Read) => Promise<unknown>} load
 * @param {readonly unknown[]} inputs what `load` depends on
 * @returns {Live<any>}
 */
export function useLive(load, inputs, { hasEvents = true } = {}) {
  const subject = JSON.stringify(inputs)
  const [state, setState] = useState({ subject, data: null, failure: null })
  useEffect(() => {
    const end = new AbortController()
    /** @type {any} */
    let data = null
    void poll(end.signal, hasEvents, async (read) => {
      let failure = null
      try {
        data = await load(read)
      } catch (/** @type {any} */ error) {
        failure = error
        if (!isOutage(error)) data = null
      }
      if (!end.signal.aborted) setState({ subject, data, failure })
    })
    return () => end.abort()
  }, [subject])
  return state.subject === subject ? state : { data: null, failure: null }
}

/** Whether the first call is still under way. @param {Live<unknown>} live */
export function isLoading({ data, failure }) {
  return data === null && failure === null
}

/** Whether an error is a temporary outage, during which the page keeps its last response. @param {ApiError} failure */
export function isOutage({ code, isKeyUnverified }) {
  return ['unreachable', 'no_leader', 'overloaded'].includes(code) && !isKeyUnverified
}

/**
 * @param {AbortSignal} signal
 * @param {boolean} hasEvents
 * @param {(read: Read) => Promise<void>} round
 */
async function poll(signal, hasEvents, round) {
  let wake = () => {}
  if (hasEvents) changes.addEventListener('change', () => wake(), { signal })
  changes.addEventListener('action', () => wake(), { signal })
  document.addEventListener('visibilitychange', () => wake(), { signal })
  while (!signal.aborted) {
    // Subscribe before the call: a change reported during the call may be missing from the response.
    const woken = new Promise((resolve) => (wake = () => resolve(null)))
    let calls = 0
    if (!document.hidden)
      await round((path, query = {}) => {
        calls += 1
        return read(path, query, signal)
      })
    await Promise.all([sleep(calls * pauseMs), Promise.race([woken, sleep(pollIntervalMs)])])
  }
}

/** @param {number} ms */
export function sleep(ms) {
  return new Promise((resolve) => setTimeout(resolve, ms))
}
