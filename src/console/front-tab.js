// Which tab has the browser's one stream of events: of those that can be seen, the one that was used last. A browser has
// six connections to a node, so with a stream for each tab the seventh would not even load. Tabs may have different keys,
// so they tell each other nothing but who is in front. (Web Locks would do that, but not on a page without TLS.)
import { useEffect, useState } from './preact.js'

export function useIsFrontTab() {
  const [isFront, setFront] = useState(false)
  useEffect(() => {
    const tabs = new BroadcastChannel('holdfast front tab')
    const end = new AbortController()
    const { signal } = end
    // The highest claim wins. Chance decides between tabs that claim at once.
    let [own, highest] = [0, 0]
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
