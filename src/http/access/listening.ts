// Events for a caller with rights: only of the locks that it may read, and only for as long as it may.
import type { Rights } from '../../access/rights.ts'
import { asLockName } from '../../base/ids.ts'
import type { Selection } from '../../lockfsm/present.ts'
import type { EventFeed, Outlet } from '../../node/events/feed.ts'
import type { Page } from '../../node/events/page.ts'
import type { Interest } from '../../node/events/reader.ts'
import type { Gate } from './gate.ts'
import type { Pass } from './pass.ts'

interface Listener {
  readonly feed: EventFeed
  readonly interest: Interest
  readonly outlet: Outlet
}

/** As `feed.listen`: the returned function is to be called when the listener is gone. */
export function listenWithPass({ revocations }: Gate, pass: Pass, { feed, interest, outlet }: Listener): () => void {
  if (revocations === null) return feed.listen(interest, outlet)
  const { rights } = pass
  const exact = exactlyReadable(rights, interest.selection)
  let cursor = interest.after
  revocations.watchStream(pass, ({ code }) => {
    leave()
    // With other rights the listener has to begin again, or it would lack the state of what it may read now.
    outlet.send([{ cursor: code === 'forbidden' ? null : cursor, event: { type: 'dropped', reason: 'access' } }])
    outlet.end()
  })
  const guarded: Outlet = {
    get isFull() {
      return outlet.isFull
    },
    whenDrained: (drained) => outlet.whenDrained(drained),
    send: (page) => {
      cursor = page.at(-1)?.cursor ?? null
      const shown = exact === null ? readablePart(rights, page) : page
      outlet.send(shown.length > 0 ? shown : [{ cursor, event: { type: 'progress' } }])
    },
    end: () => {
      revocations.forget(pass)
      outlet.end()
    },
  }
  const leave = feed.listen({ ...interest, selection: exact ?? interest.selection }, guarded)
  return () => {
    revocations.forget(pass)
    leave()
  }
}

/** One selection for all that may be read of this one, whose pages listeners can share; null if it takes several. */
function exactlyReadable(rights: Rights, selection: Selection): Selection | null {
  if ('lock' in selection) return selection
  const [range, another] = rights.within('read', selection.prefix)
  if (range === undefined || another !== undefined) return null
  return 'lock' in range ? { lock: asLockName(range.lock) } : range
}

function readablePart(rights: Rights, page: Page): Page {
  return page.filter(({ event }) => !('lock' in event) || rights.on('read', event.lock))
}
