// Stores one record of every kind that a build has, and checks later that queries about them get the same responses.
import type { Test } from 'tap'
import { tokenIn } from '../../support/processes/http-client.ts'
import type { HttpResponse, HttpCall } from '../../support/processes/http-client.ts'
import { isAtLeast } from '../../support/releases/builds.ts'
import type { Build } from '../../support/releases/builds.ts'
import type { Member, MixedCluster } from '../../support/releases/mixed-cluster.ts'

const hourMs = 3_600_000
const wait = { waitMs: hourMs, pollMs: 0 }

/** Times, text for people, and the quota of connections, which depends on the files that a node has open when it starts. */
const volatile = /^(heldMs|silentMs|waitedMs|\w+(In|Ago|For)Ms|appliedIndex|quota|title|detail)$/

/** The kinds of records, by the release that introduced them. Each of them lasts an hour. */
const kinds: Readonly<Record<string, (records: Records) => Promise<void>>> = {
  async '0.1.0'(records) {
    const session = await records.openSession()
    for (const [name, lease] of Object.entries({ session: { session }, ttl: { ttlMs: hourMs } })) {
      await records.acquire(name, 200, { ...lease, owner: 'worker', metadata: { job: 'nightly' } })
      await records.acquire(name, 202, { session, ...wait })
    }
  },

  async '0.2.0'(records) {
    const session = await records.openSession()
    const acquire = (lock: string | readonly string[], status: number, options = {}) =>
      records.acquire(lock, status, { session, ...options })
    for (const owner of ['reader 1', 'reader 2']) await acquire('read-write', 200, { mode: 'shared', owner })
    await acquire('read-write', 202, wait)
    await acquire('semaphore', 200, { mode: 'permits', limit: 3, permits: 2 })
    await acquire('semaphore', 202, { mode: 'permits', limit: 3, permits: 2, ...wait })
    await acquire(['multi-a', 'multi-b'], 200)
    await acquire(['multi-b', 'multi-c'], 202, wait)

    await records.acquireAndEnd('job', { once: 'monday' }, 'release', { outcome: 'done' })
    await records.acquireAndEnd('job', { once: 'tuesday' }, 'release', { outcome: 'failed' })
    await acquire('job', 200, { once: 'wednesday' })
    await records.query(records.path('job').replace('/locks/', '/jobs/'), 200)

    await records.acquireAndEnd('cooldown', { minHoldMs: hourMs }, 'release')
    await records.acquireAndEnd('delayed', { lockDelayMs: hourMs }, 'break', { reason: 'it hangs' })
    const token = tokenIn(await acquire('leader', 200, { maxHoldMs: hourMs }))
    await records.send(records.path('leader/proclaim'), 200, { body: { token, metadata: { value: 'moved' } } })

    const { credentials } = records.cluster
    if (credentials === null) return
    const headers = { authorization: `Bearer ${credentials.tenantKey}` }
    await records.query(records.path('leader/release'), 403, { body: { token }, headers })
  },

  async '0.3.0'(records) {
    await records.setKey('key', Buffer.from([0, 0xff, 0x80]), 'PX', hourMs)
    await records.setKey('key-without-ttl', Buffer.from('worker'))
    const session = await records.openSession({ supportsRevoke: true })
    await records.acquire('key', 202, { session, ...wait })

    const revocation = { body: { reason: 'it hangs' } }
    for (const [name, lease] of Object.entries({ 'revoked-in-session': { session }, revoked: { ttlMs: hourMs } })) {
      await records.send(records.path(`${name}/acquire`), 200, { body: lease })
      await records.send(records.path(`${name}/revoke`), 200, revocation)
      await records.query(records.path(name), 200)
    }
    const revoked = await records.openSession()
    await records.acquire('in-revoked-session', 200, { session: revoked })
    await records.send(`/v1/sessions/${revoked}?revoke=true`, 204, { method: 'DELETE' })

    await records.acquireAndEnd('migration', { once: 'kept', keep: true }, 'release', { outcome: 'done' })
    const failure = { outcome: 'failed', cause: 'the disk is full' }
    await records.acquireAndEnd('migration', { once: 'backing-off', retryMs: hourMs }, 'release', failure)
    await records.acquireAndEnd('migration', { once: 'interrupted' }, 'release', { outcome: 'interrupted' })
    await records.acquire('migration', 200, { session, once: 'unconfirmed', confirm: true })
    await records.query(records.path('migration').replace('/locks/', '/jobs/'), 200)
  },

  async '0.4.0'(records) {
    const job = records.path('scheduled').replace('/locks/', '/jobs/')
    await records.acquireAndEnd('scheduled', { once: 'given-up', maxAttempts: 1 }, 'release', { outcome: 'failed' })
    await records.send(`${job}/schedule`, 204, { body: { dueAt: '2100-01-01T00:00:00Z' } })
    for (const verb of ['retry', 'run-now']) await records.send(`${job}/${verb}`, 200, { body: {} })
    await records.query(job, 200)
  },

  async '0.5.0'(records) {
    await records.acquire('paused-held', 200, { ttlMs: hourMs })
    await records.send('/v1/pauses', 200, { body: { scope: records.name('paused-*'), reason: 'freeze' } })
    await records.acquire('paused-free', 202, { session: await records.openSession(), ...wait })

    // A query about this session would change when its tombstone expires.
    const session = String((await records.send('/v1/sessions', 201, { body: { ttlMs: hourMs } })).body['session'])
    const member = records.path(`group%2Fworkers%2F${session}`)
    const token = tokenIn(await records.send(`${member}/acquire`, 200, { body: { session } }))
    const metadata = { partitions: 2, isNumbered: true, status: 'active', round: 1 }
    await records.send(`${member}/proclaim`, 200, { body: { token, metadata } })
    await records.send(`/v1/sessions/${session}`, 204, { method: 'DELETE' })
    await records.query(`/v1/partitions/${records.name('group')}`, 200)

    if (records.cluster.credentials === null) return
    await records.send('/v1/access/replicate', 200, { body: {} })
    const { body } = await records.send(`/v1/identities/${records.name('team')}/keys`, 200, { body: { hold: ['a/'] } })
    await records.query('/v1/access', 200, {
      method: 'GET',
      headers: { authorization: `Bearer ${String(body['key'])}` },
    })
  },

  async '0.8.0'(records) {
    const job = records.path('rescheduled').replace('/locks/', '/jobs/')
    for (const cron of ['@daily', '@weekly']) {
      const body = { dueAt: '2100-01-01T00:00:00Z', expression: { cron, timeZone: 'Europe/Berlin' } }
      await records.send(`${job}/schedule`, 204, { body })
    }
    await records.query(job, 200)
  },

  async '2.0.0'(records) {
    await records.acquireAndEnd('unreported', { once: 'without-outcome' }, 'release')
    await records.query(records.path('unreported').replace('/locks/', '/jobs/'), 200)

    await records.send('/v1/pauses', 200, { body: { scope: records.name('exact*'), exact: true } })
    await records.query(records.path('exact*'), 200)
    await records.acquire('exact-other', 200, { ttlMs: hourMs })

    // The session has learned its queue position, so it keeps the grant although no response reports that.
    const token = tokenIn(await records.send(records.path('ephemeral/acquire'), 200, { body: {} }))
    const body = { session: await records.openSession(), ...wait }
    await records.send(records.path('ephemeral/acquire'), 202, { body })
    await records.send(records.path('ephemeral/release'), 200, { body: { token } })
    await records.query(records.path('ephemeral'), 200)
  },
}

/** Stores one record of each kind that the build supports, with lock names that begin with `prefix`. */
export function storeRecords(cluster: MixedCluster, build: Build, prefix: string): Promise<Records> {
  return new Records(cluster, build, prefix).fill(async (records) => {
    for (const [since, store] of Object.entries(kinds)) if (isAtLeast(build, since)) await store(records)
  })
}

/** Tombstones of released requests expire after about a minute of cluster time, so they must be checked soon. */
export function storeTombstones(cluster: MixedCluster, build: Build, prefix: string): Promise<Records> {
  return new Records(cluster, build, prefix).fill(async (records) => {
    for (const lease of [{ session: await records.openSession() }, { ttlMs: hourMs }]) {
      const token = tokenIn(await records.acquire('released', 200, lease))
      await records.query(records.path('released/release'), 200, { body: { token } })
    }
  })
}

/** A read, or a retry of a request that has already taken effect. It changes nothing. */
type Query = readonly [path: string, request: HttpCall]

/** What is needed to check a set of records, as JSON. */
export interface StoredRecords {
  readonly prefix: string
  readonly queries: readonly Query[]
  /** The names of Redis keys. */
  readonly keys: readonly string[]
  readonly expected: unknown
}

export class Records {
  readonly cluster: MixedCluster
  readonly #prefix: string
  readonly #apiHeader: Readonly<Record<string, string>>
  readonly #queries = new Map<string, Query>()
  readonly #keys: string[] = []
  #expected: unknown

  constructor(cluster: MixedCluster, build: Build, prefix: string) {
    this.cluster = cluster
    this.#prefix = prefix
    this.#apiHeader = { 'holdfast-api': String(build.clusterVersion) }
  }

  async fill(store: (records: Records) => Promise<void>): Promise<this> {
    await store(this)
    this.#expected = await responsesOf(this.cluster.member(0), this.toJSON())
    return this
  }

  check(t: Test, member: Member): Promise<void> {
    return checkRecords(t, member, this.toJSON())
  }

  toJSON(): StoredRecords {
    return { prefix: this.#prefix, queries: [...this.#queries.values()], keys: this.#keys, expected: this.#expected }
  }

  name(suffix: string): string {
    return `${this.#prefix}-${suffix}`
  }

  path(lock: string): string {
    return `/v1/locks/${this.name(lock)}`
  }

  async send(path: string, status: number, request: HttpCall): Promise<HttpResponse> {
    const response = await this.cluster.member(0).call(path, request)
    if (response.status !== status) throw new Error(`${path}: expected status ${status}, got ${response.text}`)
    return response
  }

  /** Sends a request now, and again in every check. */
  query(path: string, status: number, given: HttpCall = { method: 'GET' }): Promise<HttpResponse> {
    const request = { ...given, headers: { ...this.#apiHeader, ...given.headers } }
    this.#queries.set(JSON.stringify([path, request]), [path, request])
    return this.send(path, status, request)
  }

  async openSession(options = {}): Promise<string> {
    const body = { ttlMs: hourMs, name: 'batch', requestId: crypto.randomUUID(), ...options }
    const session = String((await this.query('/v1/sessions', 201, { body })).body['session'])
    await this.query(`/v1/sessions/${session}`, 200)
    return session
  }

  async acquire(locks: string | readonly string[], status: number, options: object): Promise<HttpResponse> {
    for (const lock of [locks].flat()) await this.query(this.path(lock), 200)
    const body = { requestId: crypto.randomUUID(), ...options }
    if (typeof locks === 'string') return this.query(this.path(`${locks}/acquire`), status, { body })
    const names = locks.map((lock) => this.name(lock))
    return this.query('/v1/locks/acquire', status, { body: { locks: names, ...body } })
  }

  async acquireAndEnd(lock: string, options: object, verb: 'release' | 'break', fields = {}): Promise<void> {
    const token = tokenIn(await this.send(this.path(`${lock}/acquire`), 200, { body: options }))
    await this.send(this.path(`${lock}/${verb}`), 200, { body: { token, ...fields } })
    await this.query(this.path(lock), 200)
  }

  async setKey(name: string, value: Buffer, ...options: readonly (string | number)[]): Promise<void> {
    const key = this.name(name)
    const reply = await this.cluster.member(0).redis('SET', key, value, 'NX', ...options)
    if (reply !== 'OK') throw new Error(`${key} was not set`)
    this.#keys.push(key)
    await this.query(this.path(name), 200)
  }
}

/** Asserts that the responses are those from when the records were stored. They may have gained fields. */
export async function checkRecords(t: Test, member: Member, records: StoredRecords): Promise<void> {
  const expected = withCurrentFieldNames(records.expected)
  const found = withoutNewFields(await responsesOf(member, records), expected)
  t.strictSame(found, expected, `${member.id} has all records named ${records.prefix}-*`)
}

async function responsesOf(member: Member, { queries, keys }: StoredRecords): Promise<unknown> {
  const responses = []
  for (const [path, request] of queries) {
    const { status, text } = await member.call(path, request)
    responses.push({ path, status, body: JSON.parse(text, (key, value) => (volatile.test(key) ? undefined : value)) })
  }
  for (const key of keys) responses.push({ key, value: await member.redis('GET', key) })
  return responses
}

/** Releases before 2.0.0 reported the stored mode and end of a grant in fields that had other names. */
function withCurrentFieldNames(responses: unknown): unknown {
  return JSON.parse(JSON.stringify(responses), (_key, value) => {
    for (const [former, field] of Object.entries({ actualMode: 'mode', actualEndedBy: 'endedBy' })) {
      if (value?.[former] === undefined) continue
      value[field] = value[former]
      delete value[former]
    }
    return value
  })
}

function withoutNewFields(found: unknown, expected: unknown): unknown {
  if (!(found instanceof Object && expected instanceof Object)) return found
  const at = (key: string | number) => withoutNewFields(Reflect.get(found, key), Reflect.get(expected, key))
  if (Array.isArray(found)) return found.map((_, position) => at(position))
  return Object.fromEntries(Object.keys(expected).map((key) => [key, at(key)]))
}
