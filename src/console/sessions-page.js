// The sessions page: lists open sessions, oldest first.
import { html } from './preact.js'
import { mayReadAll } from './access-key.js'
import { bar, Card, loaded, sessionLink, Title } from './components.js'
import { copyable } from './copy-button.js'
import { duration, number } from './format.js'
import { revokedBadge } from './holders.js'
import { emptyList, fillPage, pageParams, Search } from './lists.js'
import { useLive } from './live.js'
import { Pager } from './pager.js'
import { unlessStale } from './staleness.js'
import { table } from './table.js'

/** @import { Caller, Sessions } from './responses.d.ts' */

/** @param {{ query: URLSearchParams, caller: Caller }} props */
export function SessionsPage({ query, caller }) {
  const { prefix, cursor } = pageParams(query)
  const load = (/** @type {import('./live.js').Read} */ read) =>
    fillPage(
      (page) => read('v1/sessions', { prefix, ...page }).then((part) => ({ rows: part.sessions, cursor: part.cursor })),
      { cursor },
    )
  /** @type {import('./live.js').Live<{ rows: Sessions['sessions'], cursor: string | null }>} */
  const live = useLive(load, [prefix, cursor])
  const whose = mayReadAll(caller) ? '' : ' of this identity'
  const none = emptyList(`No ${prefix ? 'matching ' : ''}sessions${whose} are open.`, { prefix, cursor })
  return html`
    <${Title} text="Sessions"><${Search} prefix=${prefix} /><//>
    ${mayReadAll(caller) ? null : html`<p class="quiet preface">This key lists only the sessions of its own identity.</p>`}
    <${Card}>${loaded(live, ({ rows }) => (rows.length === 0 ? none : sessionTable(rows)))}<//>
    <${Pager} live=${live} note="The oldest sessions come first." />
  `
}

/** @param {Sessions['sessions']} sessions */
function sessionTable(sessions) {
  return table({ label: 'Sessions', rows: sessions, keyOf: ({ session }) => session }, [
    {
      title: 'Session',
      cell: ({ session, name, revoked }) => [sessionLink(session, name), revoked && [' ', revokedBadge()]],
    },
    { title: 'ID', kind: 'quiet', cell: ({ session }) => copyable(session, `session ID ${session}`) },
    ...(sessions.some(({ identity }) => identity)
      ? [{ title: 'Identity', cell: (/** @type {Sessions['sessions'][number]} */ { identity }) => identity ?? null }]
      : []),
    {
      title: 'Expires',
      hint: 'When the session expires unless it is renewed',
      cell: ({ expiresInMs, ttlMs }) => unlessStale([bar(expiresInMs / ttlMs), `in ${duration(expiresInMs)}`]),
    },
    {
      title: 'Requests',
      hint: 'The grants and waiting requests of the session. It can have several for one lock.',
      kind: 'number',
      cell: ({ requests }) => number(requests),
    },
  ])
}
