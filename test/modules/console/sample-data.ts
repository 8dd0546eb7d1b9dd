// Realistic sample data for the console tests: sessions, locks, queues and job runs.
import { call, lockUrl } from '../../support/processes/http-client.ts'

const ttlMs = 1_800_000

/** The route and heading of the pages with a fixed route, for a cluster populated by `fill`. */
export const pages = {
  cluster: { place: '', heading: 'All 3 members are up' },
  locks: { place: 'locks', heading: 'Locks' },
  lock: { place: 'lock?name=import%2Forders', heading: 'import/orders' },
  shared: { place: 'lock?name=cache%2Fprices', heading: 'cache/prices' },
  elections: { place: 'elections', heading: 'Elections' },
  jobs: { place: 'jobs', heading: 'Jobs' },
  job: { place: 'job?name=jobs%2Fnightly-report', heading: 'jobs/nightly-report' },
  partitions: { place: 'partitions', heading: 'Partitions' },
  group: { place: 'group?name=orders', heading: 'orders' },
  sessions: { place: 'sessions', heading: 'Sessions' },
}

/** All pages, including that of a session with the name `web-1`. */
export function pagesWith(session: string) {
  return { ...pages, session: { place: `session?id=${session}`, heading: 'web-1' } }
}

/** Opens a session, and returns its id. */
export async function openSession(url: string, name: string, metadata?: object): Promise<string> {
  const { body } = await call(`${url}/v1/sessions`, { body: { name, ttlMs, ...(metadata && { metadata }) } })
  return String(body['session'])
}

/** Calls a lock operation and returns the token in the response. Throws if the request is rejected. */
export async function post(url: string, lock: string, verb: string, body: object): Promise<unknown> {
  const response = await call(lockUrl(url, lock, verb), { body })
  if (response.status >= 300) throw new Error(`${verb} ${lock}: ${response.text}`)
  return response.body['token']
}

/** Acquires a lock or, with a session, queues for it. The TTL and wait outlast the test. */
export function take(url: string, lock: string, options: object = {}): Promise<unknown> {
  return post(url, lock, 'acquire', {
    ...('session' in options ? { waitMs: ttlMs, pollMs: 0 } : { ttlMs }),
    ...options,
  })
}

/**
 * Fills the cluster behind `url`, and returns the session of `web-1`. `pause` is called after each acquire, so that their
 * times can differ.
 */
export async function fill(url: string, pause: () => unknown = () => {}): Promise<string> {
  const sessions = new Map<string, string>()
  for (const name of 'web-1 web-2 web-3 billing-1 billing-2 scheduler-a scheduler-b importer-1 importer-2'.split(' '))
    sessions.set(name, await openSession(url, name, { host: `${name}.example`, release: '4.18.2' }))
  const by = async (owner: string, lock: string, options: object = {}): Promise<unknown> => {
    const token = await take(url, lock, { session: sessions.get(owner), owner, ...options })
    await pause()
    return token
  }
  const run = async (owner: string, job: string, outcome: string, options: object): Promise<unknown> =>
    post(url, job, 'release', { token: await by(owner, job, options), outcome })

  await by('billing-1', 'leader/billing', { metadata: { value: 'http://billing-1.example:8080' } })
  await by('billing-2', 'leader/billing')
  await by('scheduler-a', 'leader/scheduler', { metadata: { value: { shards: 8 } } })
  await by('web-3', 'import/orders')
  await post(url, 'import/orders', 'break', { reason: 'its host is gone' })
  await by('importer-1', 'import/orders')
  await by('importer-2', 'import/orders')
  await run('scheduler-a', 'jobs/nightly-report', 'done', { once: '2026-12-21' })
  await run('scheduler-b', 'jobs/nightly-report', 'failed', { once: '2026-12-22', maxAttempts: 1 })
  await run('scheduler-b', 'jobs/nightly-report', 'done', { once: '2026-12-23' })
  await by('scheduler-a', 'jobs/nightly-report', { once: '2026-12-24' })
  await run('scheduler-b', 'jobs/backup', 'done', { once: '2026-12-24' })
  await run('billing-1', 'jobs/send-invoices', 'failed', { once: '2026-12' })
  await by('web-1', 'import/orders')
  for (const owner of ['web-1', 'web-2', 'web-3']) await by(owner, 'cache/prices', { mode: 'shared' })
  await by('importer-2', 'cache/prices')
  await by('billing-1', 'cache/prices', { mode: 'shared' })
  await by('web-1', 'api/partner-quota', { mode: 'permits', permits: 2, limit: 5 })
  await by('web-2', 'api/partner-quota', { mode: 'permits', permits: 1, limit: 5 })
  await by('importer-2', 'migrations/2026-12')
  const both = { locks: ['cache/prices', 'migrations/2026-12'], waitMs: ttlMs, pollMs: 0 }
  await call(`${url}/v1/locks/acquire`, { body: { session: sessions.get('billing-2'), owner: 'billing-2', ...both } })
  await by('scheduler-b', 'import/orders')
  const partitions = Array.from({ length: 12 }, (_, n) => `partitions/${n}`)
  await call(`${url}/v1/locks/acquire`, {
    body: { session: sessions.get('importer-1'), owner: 'importer-1', locks: partitions },
  })
  for (let shard = 0; shard < 4; shard++) await by(`web-${1 + (shard % 3)}`, `search/shard-${shard}`)
  await addGroup(url)
  return sessions.get('web-1') ?? ''
}

/** Adds the group `orders`, as its workers would have written it. Two of its six partitions are not running. */
async function addGroup(url: string): Promise<void> {
  const workers = [
    { owner: 'web-1', held: [0, 1], record: { status: 'active', maxPartitions: 2 } },
    {
      owner: 'web-2',
      held: [2, 4, 5],
      record: { status: 'standby', hung: ['3'], failing: ['5'], causes: ['cannot parse message 41'] },
    },
  ]
  for (const { owner, held, record } of workers) {
    const session = await openSession(url, owner)
    const metadata = { partitions: 6, digest: 'a', isNumbered: true, ...record }
    await take(url, `orders/workers/${session}`, { session, owner, metadata })
    for (const partition of held) await take(url, `orders/partitions/${partition}`, { session, owner })
  }
}

const longCause =
  'could not upload the export to s3://acme-production-exports/eu-central-1/2027/01/05/orders.parquet: ' +
  'connect ETIMEDOUT 10.20.30.40:443 after 3 retries (request 7f3c9a1e5b2d4c68)'
const longLock = `tenants/${'acme-industrial-holdings-international/'.repeat(4)}${'0123456789abcdef'.repeat(4)}`
const longOwner = 'invoice-exporter-7d9f8b6c54-x2k8p.billing.svc.cluster.local:4711'

/** The pages that `addLongTexts` adds. */
export const pagesWithLongTexts = {
  'long-lock': { place: `lock?name=${longLock}`, heading: longLock },
  'long-job': { place: 'job?name=jobs/export-orders-to-warehouse', heading: 'jobs/export-orders-to-warehouse' },
  semaphore: { place: 'lock?name=api/export-slots', heading: 'api/export-slots' },
  'all-locks': { place: 'locks?view=flat', heading: 'Locks' },
}

/** Adds the long names, errors and metadata of a real deployment, which the layout must bear. */
export async function addLongTexts(url: string): Promise<void> {
  const metadata = { host: longOwner, trace: '4bf92f3577b34da6a3ce929d0e0e4736' }
  for (let replica = 0; replica < 2; replica++) {
    const request = { session: await openSession(url, longOwner), owner: longOwner, metadata }
    await take(url, longLock, request)
    await take(url, 'api/export-slots', { ...request, limit: 4 })
  }
  await take(url, 'leader/exporter', { owner: longOwner, metadata: { value: `https://${longOwner}/${longLock}` } })
  const job = 'jobs/export-orders-to-warehouse'
  for (const [once, retryMs] of [
    ['2027-01-04T02:00:00Z', 0],
    ['2027-01-05T02:00:00Z', ttlMs],
  ]) {
    const token = await take(url, job, { owner: longOwner, once, retryMs })
    await post(url, job, 'release', { token, outcome: 'failed', cause: longCause })
  }
  const schedule = {
    dueAt: '2999-01-01T02:00:00Z',
    expression: { cron: '0 2 * * 1-5', timeZone: 'America/Los_Angeles' },
  }
  await call(`${url}/v1/jobs/${encodeURIComponent(job)}/schedule`, { body: schedule })
  await call(`${url}/v1/pauses`, { body: { scope: 'tenants/', owner: longOwner, reason: longCause } })
}

/** Makes two owners wait for each other. The cluster reports that after five seconds. */
export async function addDeadlock(url: string): Promise<void> {
  const first = { owner: 'billing-3' }
  const second = { owner: 'billing-4' }
  await take(url, 'accounts/17', first)
  await take(url, 'accounts/42', second)
  await take(url, 'accounts/42', { ...first, session: await openSession(url, first.owner) })
  await take(url, 'accounts/17', { ...second, session: await openSession(url, second.owner) })
}

/** Adds a worker to a group of four partitions, and returns its session. */
export async function addWorker(
  url: string,
  group: string,
  { owner, held }: { owner: string; held: readonly number[] },
): Promise<string> {
  const { body } = await call(`${url}/v1/sessions`, { body: { name: owner, ttlMs, supportsRevoke: true } })
  const session = String(body['session'])
  const metadata = { partitions: 4, digest: 'a', isNumbered: true, status: 'active' }
  await take(url, `${group}/workers/${session}`, { session, owner, metadata })
  for (const partition of held) await take(url, `${group}/partitions/${partition}`, { session, owner })
  return session
}
