// Returns to the earlier scroll position after Back and Forward. The browser cannot do that itself, because a page is
// still empty when it tries.
import { useLayoutEffect } from './preact.js'

/** The position at which the user left each history entry. @type {Map<number, number>} */
const positions = new Map()
let entry = currentEntry()

history.scrollRestoration = 'manual'
addEventListener('hashchange', () => {
  positions.set(entry, scrollY)
  entry = currentEntry()
})

/** Returns the ID of the current history entry, and gives a new entry one. @returns {number} */
function currentEntry() {
  if (history.state === null) history.replaceState(Math.random(), '')
  return history.state
}

/**
 * @param {import('./router.js').Route} route
 * @param {string} content changes when a link leads to other content, which starts at the top
 */
export function useScrollPosition(route, content) {
  useLayoutEffect(() => scrollTo(0, 0), [content])
  useLayoutEffect(() => {
    const top = positions.get(entry)
    // The minimum height makes room for the data that has not arrived yet.
    document.body.style.minHeight = top === undefined ? '' : `calc(100vh + ${top}px)`
    if (top !== undefined) scrollTo(0, top)
  }, [route])
}
