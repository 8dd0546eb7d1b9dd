// Entry point of the console: handles sign-in and maps routes to pages.
import { html, render, useLayoutEffect, useRef, useState } from './preact.js'
import { storedKey, storeKey } from './access-key.js'
import { noteQuorum } from './api.js'
import { ClusterPage } from './cluster-page.js'
import { DialogHost } from './confirm-dialog.js'
import { ElectionsPage } from './elections-page.js'
import { useEvents } from './events.js'
import { GroupPage } from './group-page.js'
import { JobPage } from './job-page.js'
import { JobsPage } from './jobs-page.js'
import { Layout, Navigation, Status } from './layout.js'
import { useLive } from './live.js'
import { LockPage } from './lock-page.js'
import { LocksPage } from './locks-page.js'
import { failureNotice, OutageBanner } from './outage-banner.js'
import { PartitionsPage } from './partitions-page.js'
import { hasQuorum, withConfirmedLinks } from './quorum.js'
import { useRoute } from './router.js'
import { useScrollPosition } from './scroll.js'
import { SessionPage } from './session-page.js'
import { SessionsPage } from './sessions-page.js'
import { isStale, Staleness } from './staleness.js'
import { Account, ReadScope, SignIn, UnverifiedKey } from './sign-in.js'

/** @import { Caller } from './responses.d.ts' */

const all = () => ({})
const byName = (/** @type {URLSearchParams} */ query) => ({ lock: query.get('name') })
const byPrefix = (/** @type {URLSearchParams} */ query) => ({ prefix: query.get('prefix') })
const byGroup = (/** @type {URLSearchParams} */ query) => ({ prefix: `${query.get('name')}/` })

/** Each route names its component, its navigation entry, and the locks whose events refresh it. */
const home = { page: '', view: ClusterPage, entry: 'Cluster', locks: all }
const pages = [
  { page: 'locks', view: LocksPage, entry: 'Locks', locks: byPrefix },
  { page: 'lock', view: LockPage, entry: 'Locks', locks: byName },
  { page: 'elections', view: ElectionsPage, entry: 'Elections', locks: byPrefix },
  { page: 'jobs', view: JobsPage, entry: 'Jobs', locks: byPrefix },
  { page: 'job', view: JobPage, entry: 'Jobs', locks: byName },
  { page: 'partitions', view: PartitionsPage, entry: 'Partitions', locks: byPrefix },
  { page: 'group', view: GroupPage, entry: 'Partitions', locks: byGroup },
  { page: 'sessions', view: SessionsPage, entry: 'Sessions', locks: all },
  { page: 'session', view: SessionPage, entry: 'Sessions', locks: all },
]

/** @param {import('./live.js').Read} read */
async function readCluster(read) {
  const cluster = withConfirmedLinks(await read('v1/cluster', { details: 'true' }))
  noteQuorum(hasQuorum(cluster))
  return cluster
}

function Console() {
  const [key, setKey] = useState(storedKey())
  const [rejection, setRejection] = useState(/** @type {Error | null} */ (null))
  const [wantsSignIn, setWantsSignIn] = useState(false)
  /** @type {import('./live.js').Live<Caller>} */
  const { data: caller, failure } = useLive((read) => read('v1/access'), [key], { hasEvents: false })
  const acceptedKey = useRef(/** @type {string | null} */ (null))
  if (caller !== null) acceptedKey.current = key
  const changeKey = (/** @type {string | null} */ next) => {
    storeKey(next)
    setKey(next)
    setWantsSignIn(false)
    setRejection(null)
  }
  // If the access key was revoked or has expired, discard it and all data that was loaded with it.
  useLayoutEffect(() => {
    if (failure?.code !== 'unauthenticated') return
    changeKey(null)
    setRejection(failure)
  }, [failure])
  const needsKey = caller?.mode === 'require' && caller.identity === null
  if (rejection !== null || needsKey || wantsSignIn)
    return html`<${Layout}><${SignIn} rejection=${rejection} needsKey=${needsKey} onKey=${changeKey} /><//>`
  // Without a leader, a node cannot tell whether it has missed a new key. Another key may still work.
  const signOut =
    key !== null &&
    failure !== null &&
    html`<div class="aside"><button onClick=${() => changeKey(null)}>Sign out</button></div>`
  if (failure?.isKeyUnverified)
    return html`<${Layout} header=${signOut}
      ><${UnverifiedKey} failure=${failure} hasWorked=${acceptedKey.current === key}
    /><//>`
  if (caller === null)
    return html`<${Layout} header=${signOut}><div role="status">${failure && failureNotice(null, failure)}</div><//>`
  const account = html`<${Account}
    caller=${caller}
    signIn=${() => setWantsSignIn(true)}
    signOut=${() => changeKey(null)}
  />`
  // During an outage the pages keep their data, which a key that has lost a permission may no longer read.
  return html`<${Pages} key=${JSON.stringify(caller.rights.read)} caller=${caller} account=${account} />`
}

/** @param {{ caller: Caller, account: unknown }} props */
function Pages({ caller, account }) {
  const route = useRoute()
  const { page, query } = route
  const { view, entry, locks } = pages.find((known) => known.page === page) ?? home
  const cluster = useLive(readCluster, [], { hasEvents: false })
  const isLive = useEvents(locks(query))
  const subject = `${page} ${query.get('name') ?? query.get('id')}`
  useScrollPosition(route, `${subject} ${query.get('prefix')} ${query.get('cursor')}`)
  const header = html`<${Navigation} current=${entry} />
    <div class="aside"><a href="docs">API</a><${Status} ...${cluster} isLive=${isLive} />${account}</div>`
  return html`<${Layout} header=${header} subject=${subject}>
    <${OutageBanner} ...${cluster} />
    <${ReadScope} caller=${caller} />
    <${Staleness.Provider} value=${isStale(cluster)}>
      <${DialogHost}><${view} key=${subject} query=${query} cluster=${cluster} caller=${caller} /><//>
    <//>
  <//>`
}

render(html`<${Console} />`, document.body)
