// What surrounds every page: the name, the navigation, and which node is asked.
import { html, useLayoutEffect, useRef } from './preact.js'
import { placeOf } from './places.js'

const entries = { Cluster: '', Locks: 'locks', Elections: 'elections', Jobs: 'jobs', Sessions: 'sessions' }

/** @param {{ header?: unknown, subject?: string, children: unknown }} props */
export function Frame({ header, subject, children }) {
  const main = useRef(/** @type {HTMLElement | null} */ (null))
  const isFirst = useRef(true)
  // Whoever uses a screen reader or the keyboard is at the start of the new page.
  useLayoutEffect(() => {
    if (isFirst.current !== true) main.current?.focus()
    isFirst.current = false
    scrollTo(0, 0)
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
      ([name, to]) => html`<a href=${placeOf(to)} aria-current=${name === current ? 'page' : null}>${name}</a>`,
    )}
  </nav>`
}

/** @param {import('./live.js').Live<import('./answers.d.ts').Cluster> & { isLive: boolean }} props */
export function Status({ answer, failure, isLive }) {
  if (answer === null) return null
  const isWell = failure === null && answer.leader !== null
  const pace = isLive ? 'live' : 'every 2 s'
  return html`<span class=${isWell ? 'dot good' : 'dot bad'}>${answer.self} · ${isWell ? pace : 'out of date'}</span>`
}
