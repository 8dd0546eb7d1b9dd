// Subscribes to server-sent events for the locks on the page. Uses `fetch` because EventSource cannot send an access
// key.
import { useEffect, useState } from './preact.js'
import { headersFor, withQuery } from './api.js'
import { refresh, sleep } from './live.js'

const reconnectMs = 1000
/** A node sends an event at least every three seconds, so a stream that is silent for this long is dead. */
const idleTimeoutMs = 10_000
/**
 * Above this many events per second, the console disconnects for a while and only polls, to reduce load on the node.
 */
const flood = { events: 500, pauseMs: 15_000 }

/**
 * Refreshes the page on every event for the selected locks. Returns whether the event stream is connected.
 * @param {import('./api.js').Query} selection
 */
export function useEvents(selection) {
  const [isListening, setListening] = useState(false)
  const path = useIsFrontTab() ? withQuery('v1/events', { ...selection, state: 'false' }) : null
  useEffect(() => {
    const end = new AbortController()
    if (path !== null) void subscribe(path, end.signal, setListening)
    return () => end.abort()
  }, [path])
  return isListening
}

/**
 * Reconnects until aborted. No cursor is needed: each stream starts with `synced`, which reloads the page's data.
 * @param {string} path
 * @param {AbortSignal} signal
 * @param {(isListening: boolean) => void} onChange
 */
async function subscribe(path, signal, onChange) {
  while (!signal.aborted) {
    let second = { since: 0, events: 0 }
    for await (const type of eventTypes(path, signal)) {
      if (type === 'synced') onChange(true)
      if (type !== 'progress') refresh()
      if (performance.now() - second.since > 1000) second = { since: performance.now(), events: 0 }
      if (++second.events > flood.events) break
    }
    onChange(false)
    await sleep(second.events > flood.events ? flood.pauseMs : reconnectMs)
  }
}

/**
 * Yields the type of each event, until the stream closes, fails or times out.
 * @param {string} path
 * @param {AbortSignal} signal
 */
async function* eventTypes(path, signal) {
  const end = new AbortController()
  const watch = () => setTimeout(() => end.abort(), idleTimeoutMs)
  let silence = watch()
  try {
    const { body } = await fetch(path, {
      cache: 'no-store',
      headers: headersFor(),
      signal: AbortSignal.any([signal, end.signal]),
    })
    if (body === null) return
    const reader = body.pipeThrough(new TextDecoderStream()).getReader()
    let rest = ''
    for (let part = await reader.read(); !part.done; part = await reader.read()) {
      clearTimeout(silence)
      silence = watch()
      const lines = (rest + part.value).split('\n')
      rest = lines.pop() ?? ''
      for (const line of lines) if (line.startsWith('event: ')) yield line.slice('event: '.length)
    }
  } catch {
    // Stream errors are ignored: the page's API calls hit the same problem and display it.
  } finally {
    clearTimeout(silence)
    end.abort()
  }
}

/**
 * Elects the most recently used visible tab to own the browser's only event stream. Browsers allow six connections per
 * host, so with one stream per tab a seventh tab could not load. Tabs may have different access keys, so they do not
 * share events. Web Locks could run this election, but are unavailable without TLS.
 */
function useIsFrontTab() {
  const [isFront, setFront] = useState(false)
  useEffect(() => {
    const tabs = new BroadcastChannel('holdfast front tab')
    const end = new AbortController()
    const { signal } = end
    // The tab with the highest timestamp wins. A random fraction breaks ties.
    let own = 0
    let highest = 0
    const claim = () => {
      if (document.hidden) return
      own = highest = Math.max(Date.now(), highest + 1) + Math.random()
      tabs.postMessage(own)
      setFront(true)
    }
    const leave = () => {
      if (own === highest) tabs.postMessage('vacant')
      own = 0
      setFront(false)
    }
    tabs.onmessage = ({ data }) => {
      if (data === 'vacant') return claim()
      highest = Math.max(highest, data)
      setFront(own === highest)
    }
    addEventListener('focus', claim, { signal })
    addEventListener('pagehide', leave, { signal })
    document.addEventListener('visibilitychange', () => (document.hidden ? leave() : claim()), { signal })
    claim()
    return () => {
      end.abort()
      leave()
      tabs.close()
    }
  }, [])
  return isFront
}
