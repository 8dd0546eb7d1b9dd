// The layout shared by all pages: header, navigation and connection status.
import { html, useLayoutEffect, useRef } from './preact.js'
import { linkTo } from './router.js'
import { isStale } from './staleness.js'

const entries = {
  Cluster: '',
  Locks: 'locks',
  Elections: 'elections',
  Jobs: 'jobs',
  Partitions: 'partitions',
  Sessions: 'sessions',
}

const statusHints = {
  live: 'The page updates as events arrive',
  polling: 'The page reloads its data every two seconds',
  stale: 'The node has no quorum or cannot be read, so the data may be out of date',
}

/** @param {{ header?: unknown, subject?: string, children: unknown }} props */
export function Layout({ header, subject, children }) {
  const main = useRef(/** @type {HTMLElement | null} */ (null))
  const isFirst = useRef(true)
  // After navigation, move the focus to the start of the new page for keyboard and screen reader users.
  useLayoutEffect(() => {
    if (isFirst.current !== true) main.current?.focus({ preventScroll: true })
    isFirst.current = false
  }, [subject])
  return html`
    <header>
      <button class="skip" onClick=${() => main.current?.focus()}>Skip to content</button>
      <a class="brand" href="#/"><img src="console/icon.svg" alt="" width="24" height="24" />Holdfast</a>
      ${header}
    </header>
    <main tabindex="-1" ref=${main}>${children}</main>
  `
}

/** @param {{ current: string }} props */
export function Navigation({ current }) {
  return html`<nav aria-label="Pages">
    ${Object.entries(entries).map(
      ([name, to]) => html`<a href=${linkTo(to)} aria-current=${name === current ? 'page' : null}>${name}</a>`,
    )}
  </nav>`
}

/** @param {import('./live.js').Live<import('./responses.d.ts').Cluster> & { isLive: boolean }} props */
export function Status({ data, failure, isLive }) {
  if (data === null) return null
  const isHealthy = !isStale({ data, failure })
  const status = isHealthy ? (isLive ? 'live' : 'polling') : 'stale'
  return html`<span class=${isHealthy ? 'dot good' : 'dot bad'} title=${statusHints[status]}
    >${data.self} · ${status}</span
  >`
}
