// Records a real request and response for each route of the HTTP API. The cluster runs on virtual time, so durations,
// dates and tokens are the same in every run. Ports, random IDs and log positions are replaced by fixed values.
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { request, STATUS_CODES } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { newestClusterVersion } from '../../src/lockfsm/state/version.ts'
import { pollUntil } from '../../src/local/machine/polling.ts'
import { TestCluster } from '../../src/testing/index.ts'
import { call, tokenIn } from './http-call.ts'
import type { HttpResponse } from './http-call.ts'

export interface Example {
  readonly method: string
  /** Without the query. */
  readonly path: string
  readonly caption: string
  /** In HTTP syntax, with only the headers that matter. */
  readonly request: string
  readonly response: string
}

export interface Recording {
  readonly examples: readonly Example[]
  /** The OpenAPI document, as JSON. */
  readonly openApi: string
  /** The leader's metrics after the lock examples. */
  readonly metrics: string
}

type Line = `${'GET' | 'POST' | 'DELETE'} /${string}`

interface Step {
  readonly body?: object
  /** Default: 200. */
  readonly status?: number
  readonly caption?: string
  /** Fields of the response, at any depth, whose content another example shows. */
  readonly elide?: readonly string[]
  /** Shortens a body that is not JSON. */
  readonly excerpt?: (text: string) => string
}

export async function recordExamples(): Promise<Recording> {
  await using cluster = await TestCluster.start({ time: 'virtual', identities: { 'worker-1': { administer: true } } })
  const api = new Recorder(cluster)
  if (cluster.leader !== 'n1') await api.send('POST /v1/cluster/transfer', { body: { to: 'n1' } })
  await recordLocks(api)
  await recordTakingAway(api)
  await recordSessions(api, cluster)
  await recordJobs(api)
  await recordPartitions(api, cluster)
  await waitInQueue(api)
  const metrics = (await api.send('GET /metrics')).text
  await recordNode(api)
  await recordIdentities(api, cluster)
  await recordCluster(api, cluster)
  return { examples: api.examples, openApi: (await api.send('GET /openapi.json')).text, metrics }
}

async function recordLocks(api: Recorder): Promise<void> {
  const lock = '/v1/locks/report'
  const elide = ['holders', 'holder']
  const first = { ttlMs: 30_000, owner: 'host-a', requestId: '0d7e3f52-8a41-4c6b' }
  const second = { ttlMs: 30_000, owner: 'host-b', requestId: '9f102b5c-7e94-a6d3' }
  const token = tokenIn(await api.record(`POST ${lock}/acquire`, { body: first, caption: 'The lock is free' }))
  await api.record(`POST ${lock}/acquire`, { body: second, status: 423, caption: 'The lock is held', elide })
  const waiting = { ...second, waitMs: 60_000, pollMs: 0 }
  await api.record(`POST ${lock}/acquire`, { body: waiting, status: 202, caption: 'The request is queued' })
  await api.record(`GET ${lock}`)
  await api.record('GET /v1/locks?prefix=rep', { elide })
  await api.record(`GET ${lock}/requests/${second.requestId}`, { elide })
  await api.record(`DELETE ${lock}/requests/${second.requestId}`)
  await api.recordStream('GET /v1/events?lock=report', {}, /"synced".*\n/)
  await api.recordStream('GET /v1/notices', {}, /"leader":.*\n/)
  await api.record(`POST ${lock}/renew`, { body: { token } })
  await api.record(`POST ${lock}/check`, { body: { token }, elide })
  await api.record(`POST ${lock}/proclaim`, { body: { token, metadata: { value: 'http://10.0.0.7:8080' } } })
  await api.record(`POST ${lock}/downgrade`, { body: { token } })
  await api.record(`POST ${lock}/release`, { body: { token } })
  await api.record(`GET ${lock}/events?limit=1`, { elide })

  const body = { locks: ['accounts/1', 'accounts/2'], ttlMs: 30_000, requestId: '5b2c91e0-47d8-4f3a' }
  const { locks } = (await api.record('POST /v1/locks/acquire', { body })).body
  await api.record('POST /v1/locks/release', { body: { locks } })
}

async function recordTakingAway(api: Recorder): Promise<void> {
  const lock = '/v1/locks/import'
  const token = tokenIn(await api.send(`POST ${lock}/acquire`, { body: { owner: 'host-a' } }))
  await api.record(`POST ${lock}/revoke`, { body: { token, reason: 'maintenance' } })
  await api.record(`POST ${lock}/renew`, { body: { token }, status: 412, caption: 'The lock was revoked' })
  await api.record(`POST ${lock}/break`, { body: { token, reason: 'the holder hangs' }, elide: ['holders'] })
}

async function recordSessions(api: Recorder, cluster: TestCluster): Promise<void> {
  const opened = await api.record('POST /v1/sessions', { body: { ttlMs: 30_000, name: 'indexer' }, status: 201 })
  const session = String(opened.body['session'])
  await api.send('POST /v1/locks/shard-1/acquire', { body: { session } })
  await api.record(`POST /v1/sessions/${session}/renew`, { body: {} })
  // A node delays a renewal that closely follows another, in order to batch them.
  await cluster.advance(1000)
  await api.record('POST /v1/sessions/renew', { body: { sessions: [session] } })
  await api.record(`GET /v1/sessions/${session}`)
  await api.record(`GET /v1/sessions/${session}/tokens`)
  await api.record('GET /v1/sessions')
  await api.record(`DELETE /v1/sessions/${session}`, { status: 204 })
}

async function recordJobs(api: Recorder): Promise<void> {
  const body = { once: '2030-01-01', confirm: true, owner: 'host-a', requestId: 'c41a7d09-63be-4e25' }
  const token = tokenIn(await api.send('POST /v1/locks/backup/acquire', { body }))
  await api.record('POST /v1/locks/backup/confirm', { body: { token } })
  await api.send('POST /v1/locks/backup/release', { body: { token, outcome: 'done' } })
  const failed = tokenIn(
    await api.send('POST /v1/locks/backup/acquire', { body: { once: '2030-01-02', maxAttempts: 1 } }),
  )
  await api.send('POST /v1/locks/backup/release', { body: { token: failed, outcome: 'failed', cause: 'disk full' } })
  await api.record('POST /v1/jobs/backup/retry', { body: { run: '2030-01-02' } })
  await api.record('POST /v1/jobs/backup/schedule', {
    body: { dueAt: '2030-01-03T02:30:00Z', expression: { cron: '30 2 * * *', timeZone: 'UTC' } },
    status: 204,
  })
  await api.record('POST /v1/jobs/backup/run-now')
  await api.record('GET /v1/jobs', { elide: ['last', 'schedule'] })
  await api.record('GET /v1/jobs/backup')
  await api.record('DELETE /v1/jobs/backup?run=2030-01-01')
  const schedule = { cron: '30 2 * * *', catchUpMs: 60_000, now: Date.parse('2030-01-04T02:30:10Z') }
  await api.record('POST /v1/jobs/report/next', { body: schedule })
}

async function recordPartitions(api: Recorder, cluster: TestCluster): Promise<void> {
  const opening = { body: { requestId: '5b0e7c1d-92af-4d63' }, status: 201 }
  const { session } = JSON.parse((await api.send('POST /v1/sessions', opening)).text)
  const metadata = { partitions: 2, maxPartitions: 1, isNumbered: true, status: 'active' }
  await api.send(`POST /v1/locks/orders%2Fworkers%2F${session}/acquire`, {
    body: { session, owner: 'host-a', metadata },
  })
  await api.send('POST /v1/locks/orders%2Fpartitions%2F0/acquire', { body: { session, owner: 'host-a' } })
  await api.record('GET /v1/partitions')
  await api.record('GET /v1/partitions/orders')
  await api.record('GET /v1/deadlocks')
  await api.send(`DELETE /v1/sessions/${session}`, { status: 204 })
  await api.record('DELETE /v1/partitions/orders', { status: 204 })

  const worker = { session: (await api.send('POST /v1/sessions', { status: 201 })).body['session'], count: 2 }
  // The first heartbeat joins the group, and the second completes the roll call.
  for (const step of ['send', 'send', 'record'] as const) {
    await cluster.advance(250)
    await api[step]('POST /v1/partitions/orders/heartbeat', { body: worker })
  }
  await api.send(`DELETE /v1/sessions/${String(worker.session)}`, { status: 204 })
  await api.send('DELETE /v1/partitions/orders', { status: 204 })
}

/** Gives the metric of the time in a queue a sample. */
async function waitInQueue(api: Recorder): Promise<void> {
  const lock = '/v1/locks/contended'
  const token = tokenIn(await api.send(`POST ${lock}/acquire`))
  const waiting = api.send(`POST ${lock}/acquire`, { body: { waitMs: 10_000 } })
  await pollUntil(async () => (await api.send(`GET ${lock}`)).body['queueLength'] === 1)
  await api.send(`POST ${lock}/release`, { body: { token } })
  await waiting
}

async function recordNode(api: Recorder): Promise<void> {
  await api.recordStream('GET /v1/calls', { Connection: 'Upgrade', Upgrade: 'holdfast-calls' }, /\n/)
  await api.record('GET /v1/access', { elide: ['usage'] })
  await api.record('GET /v1/usage')
  await api.record('GET /healthz')
  await api.record('GET /readyz')
  await api.record('GET /metrics', {
    excerpt: (text) => `${text.match(/^.*\bholdfast_is_leader\b.*\n/gm)?.join('')}...`,
  })
  await api.record('GET /v1/backup', { excerpt: () => '(binary data)' })
}

async function recordIdentities(api: Recorder, cluster: TestCluster): Promise<void> {
  const elide = ['consequences']
  await cluster.until(api.record('POST /v1/access/replicate'))
  const admin = { 'worker-1': { administer: true } }
  const identities = { ...admin, billing: { hold: ['billing/'] } }
  await api.record('POST /v1/identities', { body: { identities, prune: true, dryRun: true }, elide })
  await api.record('POST /v1/identities/billing/keys', { body: { hold: ['billing/'], note: 'invoice workers' } })
  await api.record('POST /v1/identities/billing', { body: { read: ['*'], limit: 5000 }, elide })
  await api.record('POST /v1/identities/billing/rotate', { body: { graceMs: 86_400_000 }, elide })
  await api.record('POST /v1/access/revoke', { body: { target: 'billing' }, elide })
  await api.record('POST /v1/access/remove', { body: { target: 'billing' }, elide })
  await api.record('GET /v1/identities')
}

async function recordCluster(api: Recorder, cluster: TestCluster): Promise<void> {
  const members = '/v1/cluster/members'
  await cluster.advance(1000)
  await api.record('POST /v1/pauses', { body: { scope: 'deploy/', reason: 'release freeze', durationMs: 172_800_000 } })
  await api.record('GET /v1/pauses', { elide: ['pauses'] })
  await api.record('DELETE /v1/pauses?scope=deploy/', { elide: ['resumed'] })
  await api.record('GET /v1/cluster')
  await cluster.until(api.record(`GET ${members}/n2/can-stop`))
  await api.record('POST /v1/cluster/finalize-upgrade', { body: {} })
  await api.record('POST /v1/cluster/quarantine/shorten', { body: { remainingMs: 0 } })
  const n3 = { id: 'n3', address: 'n3.test:7200' }
  await api.record(`POST ${members}`, { body: n3, caption: 'A retry, after n3 was added' })
  cluster.partition(['n3'])
  await cluster.advance(5000)
  await api.record(`POST ${members}/n3/move`, { body: { address: 'n3.test:7300', force: true } })
  await api.record(`POST ${members}/n3/replace`, { body: { incarnation: '019b52c1f3a07d4e8c2b6f10a9e35d77' } })
  // These calls wait for timers. Their responses do not depend on how much time passes.
  await cluster.until(api.record(`POST ${members}/n3/remove`, { body: {} }))
  await cluster.until(api.record('POST /v1/cluster/transfer', { body: { to: 'n2' } }))
}

/** Sends requests to n1, and keeps those that are recorded as examples. */
class Recorder {
  readonly examples: Example[] = []
  readonly #cluster: TestCluster
  readonly #headers: Readonly<Record<string, string>>

  constructor(cluster: TestCluster) {
    this.#cluster = cluster
    this.#headers = {
      authorization: `Bearer ${cluster.keyOf('worker-1')}`,
      'holdfast-api': String(newestClusterVersion),
    }
  }

  /** Throws if the response has another status than expected. */
  async send(line: Line, { body, status = 200 }: Step = {}): Promise<HttpResponse> {
    const [method, target] = line.split(' ') as ['GET' | 'POST' | 'DELETE', string]
    const response = await call(`${this.#cluster.endpoints[0]}${target}`, { method, body, headers: this.#headers })
    if (response.status !== status)
      throw new Error(`${line}: expected ${status}, got ${response.status} ${response.text}`)
    return response
  }

  async record(line: Line, step: Step = {}): Promise<HttpResponse> {
    const response = await this.send(line, step)
    const { body, caption = '', elide, excerpt } = step
    const sent = body === undefined ? '' : `\nContent-Type: application/json\n\n${formatJson(body)}`
    const received =
      excerpt?.(response.text) ?? (response.text === '' ? '' : formatJson(normalize(response.body), elide))
    this.#add(line, caption, sent, { ...response, text: received })
    return response
  }

  /** Records a response that does not end, up to the first match of `end`. */
  async recordStream(line: Line, headers: Readonly<Record<string, string>>, end: RegExp): Promise<void> {
    const sent = request(`${this.#cluster.endpoints[0]}${line.split(' ')[1]}`, {
      headers: { ...this.#headers, ...headers },
      agent: false,
    }).end()
    const [response, socket = response, head = ''] = await once(sent, 'Upgrade' in headers ? 'upgrade' : 'response')
    let text = String(head)
    if (!end.test(text)) for await (const chunk of socket) if (end.test((text += String(chunk)))) break
    socket.destroy()
    const { statusCode: status = 0, headers: received } = response as IncomingMessage
    const headerLines = Object.entries(headers).map(([name, value]) => `\n${name}: ${value}`)
    const shown = text.slice(0, text.indexOf('\n', text.search(end)))
    this.#add(line, '', headerLines.join(''), { status, headers: received, text: shown })
  }

  #add(line: Line, caption: string, sent: string, response: Pick<HttpResponse, 'status' | 'headers' | 'text'>): void {
    const { status, headers, text } = response
    const [method = '', path = ''] = line.split(/[ ?]/)
    const contentType = String(headers['content-type'] ?? '')
    const type =
      contentType === '' || contentType.startsWith('application/json') ? '' : `\nContent-Type: ${contentType}`
    const received = `HTTP/1.1 ${status} ${STATUS_CODES[status]}${type}\n\n${text}`
    const withFixedPorts = this.#cluster.endpoints.reduce(
      (all, url, index) => all.replaceAll(new RegExp(`${url}\\b`, 'g'), `http://127.0.0.1:${7101 + index}`),
      received,
    )
    this.examples.push({
      method,
      path,
      caption,
      request: `${line} HTTP/1.1${sent}`,
      response: withFixedIds(withFixedPorts, sent),
    })
  }
}

/** Fixed values for fields that depend on the release, the machine or the timing, by field name. */
const fixedFields: readonly (readonly [RegExp, unknown])[] = [
  [/^firstIndex$/, 1],
  [/Index$/, 42],
  [/^term$/, 2],
  [/^clusterTimeMs$/, 60_000],
  [/^(bytes|usedBytes)$/, 4096],
  [/^(program|release)$/, 'X.Y.Z'],
  [/^used$/, 1],
  [/^quota$/, 9000],
  [/^instance$/, 'req-1'],
  [/^digest$/, '5f1c0a9be37d'],
  [/^sha256$/, '...'],
  [/^key$/, 'hf_3f9c1a7be042_...'],
  [/^(startedAt|endedAt|pausedAt)$/, '2030-01-01T02:00:00.000Z'],
  [/^endsAt$/, '2030-01-03T02:00:00.000Z'],
]

function normalize(body: object): unknown {
  return JSON.parse(JSON.stringify(body), (field, value) => {
    if (field === 'lastUsed') return { '3f9c1a7be042': '2030-01-01T02:00:00.000Z' }
    if (field === 'id' && /^[0-9a-f]{12}$/.test(value)) return '3f9c1a7be042'
    const fixed = fixedFields.find(([pattern]) => pattern.test(field))
    return fixed === undefined || typeof value === 'object' ? value : fixed[1]
  })
}

/**
 * Replaces the random IDs in a response by IDs that depend only on their order, and the log index in event IDs. The
 * cluster ID comes first wherever it occurs. An ID that the request has named is kept.
 */
function withFixedIds(response: string, sent: string): string {
  const ids = [...new Set(response.match(idPattern))]
  const fixed = (id: string): string =>
    createHash('sha256')
      .update(`${ids.indexOf(id)}`)
      .digest('hex')
      .slice(0, 32)
  return response
    .replaceAll(idPattern, (id) => (sent.includes(id) ? id : fixed(id)))
    .replaceAll(/(?<=[0-9a-f]{32})\.\d+\./g, '.42.')
}

const idPattern = /\b[0-9a-f]{32}\b/g

/** Formats JSON with indentation, but keeps an object or array on one line if it fits. */
function formatJson(value: unknown, elide: readonly string[] = [], indent = ''): string {
  if (typeof value !== 'object' || value === null) return JSON.stringify(value)
  const [open, close] = Array.isArray(value) ? '[]' : '{}'
  const inner = `${indent}  `
  const items = Object.entries(value).map(([key, item]) => {
    const name = Array.isArray(value) ? '' : `${JSON.stringify(key)}: `
    const ellipsis = Array.isArray(item) ? '[...]' : '{...}'
    return name + (elide.includes(key) ? ellipsis : formatJson(item, elide, inner))
  })
  const oneLine = `${open}${items.join(', ')}${close}`
  if (!oneLine.includes('\n') && indent.length + oneLine.length <= 100) return oneLine
  return `${open}\n${items.map((item) => inner + item).join(',\n')}\n${indent}${close}`
}
