// The sessions page: lists open sessions, oldest first.
import { html } from './preact.js'
import { bar, Card, empty, loaded, sessionLink, Title } from './components.js'
import { copyable } from './copy-button.js'
import { duration, number } from './format.js'
import { Pager } from './lists.js'
import { useLive } from './live.js'
import { unlessStale } from './staleness.js'
import { table } from './table.js'

/** @import { Sessions } from './responses.d.ts' */

/** @param {{ query: URLSearchParams }} props */
export function SessionsPage({ query }) {
  const cursor = query.get('cursor')
  /** @type {import('./live.js').Live<Sessions>} */
  const live = useLive((read) => read('v1/sessions', { cursor }), [cursor])
  return html`
    <${Title} text="Sessions" />
    <${Card}
      >${loaded(live, ({ sessions }) => (sessions.length === 0 ? empty('No sessions are open.') : sessionTable(sessions)))}<//
    >
    <${Pager} cursor=${cursor} next=${live.data?.cursor} />
  `
}

/** @param {Sessions['sessions']} sessions */
function sessionTable(sessions) {
  return table({ label: 'Sessions', rows: sessions, keyOf: ({ session }) => session }, [
    { title: 'Session', cell: ({ session, name }) => sessionLink(session, name) },
    { title: 'ID', kind: 'minor quiet', cell: ({ session }) => copyable(session, `session ID ${session}`) },
    ...(sessions.some(({ identity }) => identity)
      ? [{ title: 'Identity', cell: (/** @type {Sessions['sessions'][number]} */ { identity }) => identity ?? null }]
      : []),
    {
      title: 'Expires',
      hint: 'When the session expires unless it is renewed',
      cell: ({ expiresInMs, ttlMs }) => unlessStale([bar(expiresInMs / ttlMs), `in ${duration(expiresInMs)}`]),
    },
    {
      title: 'Locks',
      hint: 'Locks that the session holds or waits for',
      kind: 'number',
      cell: ({ requests }) => number(requests),
    },
  ])
}
