// The stream of events for what is shown. It is read with `fetch`, because an EventSource cannot send a key.
import { useEffect, useState } from './preact.js'
import { headersFor, withQuery } from './api.js'
import { useIsFrontTab } from './front-tab.js'
import { refresh, sleep } from './live.js'

const againMs = 1000
/** A node says something every three seconds. */
const silenceMs = 10_000
/** With more events in a second, every answer is new anyway, and the node is spared them for a while. */
const flood = { events: 500, pauseMs: 15_000 }

/**
 * Refreshes the page whenever something happens to the selected locks. Returns whether it listens now.
 * @param {import('./api.js').Query} selection
 */
export function useEvents(selection) {
  const [isListening, setListening] = useState(false)
  const path = useIsFrontTab() ? withQuery('v1/events', { ...selection, state: 'false' }) : null
  useEffect(() => {
    const end = new AbortController()
    if (path !== null) void keepListening(path, end.signal, setListening)
    return () => end.abort()
  }, [path])
  return isListening
}

/**
 * It needs no cursor: each stream begins with `synced`, after which the page asks again.
 * @param {string} path
 * @param {AbortSignal} signal
 * @param {(isListening: boolean) => void} tell
 */
async function keepListening(path, signal, tell) {
  while (!signal.aborted) {
    let second = { since: 0, events: 0 }
    for await (const type of eventTypes(path, signal)) {
      if (type === 'synced') tell(true)
      if (type !== 'progress') refresh()
      if (performance.now() - second.since > 1000) second = { since: performance.now(), events: 0 }
      if (++second.events > flood.events) break
    }
    tell(false)
    await sleep(second.events > flood.events ? flood.pauseMs : againMs)
  }
}

/**
 * Ends when the stream does, for whatever reason.
 * @param {string} path
 * @param {AbortSignal} signal
 */
async function* eventTypes(path, signal) {
  const end = new AbortController()
  const watch = () => setTimeout(() => end.abort(), silenceMs)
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
    // The calls of the page find out what is wrong, and say it.
  } finally {
    clearTimeout(silence)
    end.abort()
  }
}
