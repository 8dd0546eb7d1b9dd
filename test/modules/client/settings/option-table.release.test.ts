// Every option is passed to every call. The test does not read the table: it compares what the client does with and
// without the option, against scripted responses on virtual time.
import t from 'tap'
import { ByteStream } from '../../../../src/client/connections/byte-stream.ts'
import { LockClient } from '../../../../src/client/lock-client.ts'
import { groupOf } from '../../../../src/client/recipes/partitions/group.ts'
import type { RenewalOptions } from '../../../../src/client/leases/renewal/lease-manager.ts'
import type { CallName, OptionName } from '../../../../src/client/settings/option-table.ts'
import { ManualLeaseManager } from '../../../support/client/client-world.ts'
import { granted, problem, VirtualEnvironment } from '../../../support/client/virtual-environment.ts'
import type { ScriptedResult, SentRequest } from '../../../support/client/virtual-environment.ts'

const endpoints = ['http://a:7100']
t.intercept(process, 'emitWarning', { value: () => {} })

/** The observations of the current run. */
let trace: unknown[] = []
const note = (what: string) => () => void trace.push(what)

const samples: Record<OptionName, unknown> = {
  endpoints: ['http://b:7100'],
  // A real client rejects these four, which shows that it reads them. credentials.test.ts uses valid ones.
  key: 'malformed',
  keyFile: '/missing',
  caFile: '/missing',
  clientCertFile: '/missing',
  clientKeyFile: '/missing',
  headers: { Host: 'a' },
  followLeader: false,
  onTrouble: note('onTrouble'),
  signal: AbortSignal.abort(),
  timeoutMs: 900,
  ttlMs: 7000,
  onLost: 'kill',
  owner: 'another owner',
  name: 'another name',
  metadata: { region: 'west' },
  waitMs: 1234,
  minHoldMs: 2000,
  maxHoldMs: 50_000,
  lockDelayMs: 3000,
  mode: 'shared',
  limit: 3,
  permits: 2,
  once: 'another run',
  maxAttempts: 7,
  outcome: 'failed',
  retry: { attempts: 2 },
  keep: true,
  cause: 'why',
  jitterMs: 900,
  startDeadlineMs: 1000,
  drainMs: 500,
  timeZone: 'UTC',
  catchUpMs: 60_000,
  retryMs: 500,
  maxPartitions: 1,
  healthyAfterMs: 1,
  value: 'a value',
  onElected: note('onElected'),
  onQueued: note('onQueued'),
  onError: note('onError'),
  onChange: note('onChange'),
  member: 'another member',
  token: 5,
  reason: 'a reason',
  after: 'c.1.0',
  state: false,
  durationMs: 5000,
  revoke: true,
  exact: true,
  shorten: true,
}
/** Options that are only valid or observable together with another option, which both runs then get. */
const companions: Partial<Record<string, object>> = {
  permits: { limit: 3 },
  maxAttempts: { once: 'a run' },
  keep: { once: 'a run' },
  retryMs: { once: 'a run' },
  healthyAfterMs: { retryMs: 100 },
  shorten: { durationMs: 5000 },
  cause: { outcome: 'failed' },
  timeoutMs: { waitMs: 0 },
}

const work = (): void => {}
const failing = (): never => {
  throw new Error('the work failed')
}
/** A schedule that is due just before the start and twice after it. */
const when = (after: Date) => [99_000, 101_000, 103_000].map((ms) => new Date(ms)).find((due) => due > after) ?? null
async function elected(client: LockClient) {
  const election = client.elect('x')
  await election.elected()
  return election
}

/** The options are typed as `{}`, as a shared object or JavaScript would pass them. */
const calls: Record<CallName, (client: LockClient, options: {}, environment: Environment) => unknown> = {
  LockClient: (client, options) => new LockClient({ endpoints, ...options }).close().then(() => client.tryAcquire('x')),
  acquire: (client, options) => client.acquire('x', options),
  tryAcquire: (client, options) => client.tryAcquire('x', options),
  withLock: (client, options) => client.withLock('x', work, options),
  tryWithLock: (client, options) => client.tryWithLock('x', work, options),
  acquireAll: (client, options) => client.acquireAll(['x', 'y'], options),
  withLocks: (client, options) => client.withLocks(['x', 'y'], work, options),
  once: (client, options) => client.once('x', 'a run', work, options),
  schedule: (client, options, environment) => {
    const shutdown = new AbortController()
    const stopDuringRun = ({ signal }: { signal: AbortSignal }): Promise<void> => {
      shutdown.abort()
      signal.addEventListener('abort', () => trace.push('interrupted', environment.nowMs))
      return new Promise(() => {})
    }
    client.schedule('x', when, failing, options)
    client.schedule('y', when, stopDuringRun, { signal: shutdown.signal, ...options })
  },
  partitions: (client, options, environment) => {
    const failSlowly = async (): Promise<void> => {
      trace.push('work', environment.nowMs)
      await new Promise<void>((resolve) => environment.setTimer(10, resolve))
      failing()
    }
    return client.partitions('x', 2, failSlowly, options)
  },
  elect: (client, options) => client.elect('x', options),
  lead: (client, options) => {
    let terms = 0
    return client.lead('x', () => terms++ > 0 || failing(), options)
  },
  session: async (client, options) => (await client.session(options)).acquire('x'),
  runInSession: (client, options) => {
    let terms = 0
    return client.runInSession(() => terms++ > 0 || failing(), { member: 'x', ...options })
  },
  adopt: (client, options) => client.adopt('x', 1, options),
  break: (client, options) => client.break('x', options),
  revoke: (client, options) => client.revoke('x', options),
  pause: (client, options) => client.pause('x*', options),
  resume: (client, options) => client.resume('x*', options),
  listPauses: (client, options) => client.listPauses(options),
  isReachable: (client, options) => client.isReachable(options),
  inspect: (client, options) => client.inspect('x', options),
  listLocks: (client, options) => client.listLocks('x', options).next(),
  leader: (client, options) => client.leader('x', options),
  runs: (client, options) => client.runs('x', options),
  retireGroup: (client, options) => client.retireGroup('x', options),
  retireSchedule: (client, options) => client.retireSchedule('x', options),
  observe: (client, options) => client.observe('x', options).next(),
  watch: (client, options) => client.watch('x', options).next(),
  view: (client, options) => client.view({ prefix: 'viewed/' }, options),
  close: async (client, options, environment) => {
    await client.acquire('x')
    await client.close(options)
    trace.push('closed', environment.nowMs)
  },
  'session.acquire': async (client, options) => (await client.session()).acquire('x', options),
  'session.withLock': async (client, options) => (await client.session()).withLock('x', work, options),
  'session.tryAcquire': async (client, options) => (await client.session()).tryAcquire('x', options),
  'session.acquireAll': async (client, options) => (await client.session()).acquireAll(['x', 'y'], options),
  'session.withLocks': async (client, options) => (await client.session()).withLocks(['x', 'y'], work, options),
  'session.lead': async (client, options) => {
    let terms = 0
    return (await client.session()).lead('x', () => terms++ > 0 || failing(), options)
  },
  'session.close': async (client, options) => (await client.session()).close(options),
  'lock.release': async (client, options) =>
    (await client.acquire('x', { once: 'a run' })).release({ outcome: 'done', ...options }),
  'lock.downgrade': async (client, options) => (await client.acquire('x')).downgrade(options),
  'lock.setMetadata': async (client, options) => (await client.acquire('x')).setMetadata({}, options),
  'lock.proclaim': async (client, options) => (await client.acquire('x')).proclaim({}, options),
  'group.release': async (client, options) => (await client.acquireAll(['x', 'y'])).release(options),
  'election.proclaim': async (client, options) => (await elected(client)).proclaim(1, options),
  'election.resign': async (client, options) => (await elected(client)).resign(options),
}

const holder = { token: 1, session: null, owner: null, mode: 'exclusive', sequence: 1, heldMs: 0, expiresInMs: 1 }

/** The event stream of a partition group whose only member is the client. */
function groupOfOneWorker(): ByteStream {
  const member = { ...holder, session: 's', metadata: { digest: groupOf('x', 2).digest, status: 'active' } }
  const events = [{ type: 'held', lock: 'x/workers/s', queueLength: 0, holder: member }, { type: 'synced' }]
  const chunks = events.map((event) => Buffer.from(`data: ${JSON.stringify(event)}\n\n`))
  return new ByteStream({ read: async () => chunks.shift() ?? new Promise(() => {}), close: () => {} })
}

/** Scripts the node. Requests whose result does not matter to the test get a final error. */
function respond(request: SentRequest, isBusy: boolean): ScriptedResult {
  const { path, method, fields } = request
  const grant = { lock: 'x', token: 1, ttlMs: 30_000, validForMs: 29_900 }
  if (path.endsWith('/acquire')) {
    if (isBusy) return problem(423, 'lock_held')
    const body = { ...Object(granted(request).body), ...(fields['once'] ? { run: fields['once'], attempt: 1 } : {}) }
    const grants = ['x', 'y'].map((lock) => ({ lock, token: 1 }))
    return { status: 200, body: 'locks' in fields ? { ...body, locks: grants } : body }
  }
  if (path === '/v1/sessions') return { status: 201, body: { session: 's', ...grant } }
  if (path === '/v1/pauses' && method === 'POST') {
    const unset = { reason: null, owner: null, identity: null, endsAt: null, endsInMs: null }
    return isBusy ? problem(403, 'forbidden') : { status: 200, body: { scope: 'x', pausedAt: '', ...unset } }
  }
  if (method === 'DELETE') return { status: 204 }
  if (path.endsWith('/renew')) return { status: 200, body: grant }
  if (path.endsWith('/x/release')) return { status: 200, body: { ...grant, released: true } }
  if (path === '/v1/locks/release') return { status: 200, body: { released: fields['locks'], stale: [] } }
  if (path.includes('prefix=x%2F')) return { status: 200, body: groupOfOneWorker() }
  if (path.includes('prefix=viewed%2F')) return isBusy ? 'silence' : { status: 200, body: groupOfOneWorker() }
  if (!path.endsWith('/check')) return problem(403, 'forbidden')
  return { status: 200, body: { ...grant, valid: true, holders: [{ ...holder, metadata: null }] } }
}

class Environment extends VirtualEnvironment {
  readonly leases = new ManualLeaseManager()
  override nowMs = 100_000

  override createLeaseManager(options?: RenewalOptions): ManualLeaseManager {
    trace.push(options?.followLeader)
    this.leases.clock = this.clock
    return this.leases
  }
}

const isForeign = (error: unknown): boolean => /is not an option of/.test(String(error))

/** Makes the call, reports its leases as late and then lost, and returns everything that was observed. */
async function observe(call: CallName, options: object, isBusy: boolean): Promise<string> {
  trace = []
  const environment = new Environment((request) => respond(request, isBusy))
  const { leases, sent } = environment
  const make = async () => {
    const defaults = call === 'LockClient' ? options : {}
    await calls[call](
      new LockClient({ endpoints, onTrouble: () => {}, ...defaults }, environment),
      options,
      environment,
    )
  }
  make().catch((error: unknown) => trace.push(isForeign(error) ? 'foreign option' : Object(error).code))
  await environment.pass(2000)
  for (const lease of leases.held) {
    lease.late?.({ kind: 'renewal_late', message: '' })
    lease.lose()
  }
  await environment.pass(0)
  const requests = sent.map(({ endpoint, path, fields, timeoutMs, atMs }) => [endpoint, path, fields, timeoutMs, atMs])
  return JSON.stringify([trace, requests, leases.all.map(({ ttlMs, onLost }) => [ttlMs, onLost])])
}

/** The observations without the option under test, which most options of a call share. */
const controls = new Map<string, Promise<string>>()

function observeControl(...args: Parameters<typeof observe>): Promise<string> {
  const key = JSON.stringify(args)
  const control = controls.get(key) ?? observe(...args)
  controls.set(key, control)
  return control
}

type Verdict = 'effect' | 'foreign' | 'rejected' | 'ignored'

async function verdictOf(call: CallName, name: string, sample: unknown): Promise<Verdict> {
  const value = call === 'elect' && name === 'onLost' ? note('onLost') : sample
  if ((await observe(call, { [name]: value }, false)).includes('foreign option')) return 'foreign'
  const isCompanionForeign = (await observeControl(call, { ...companions[name] }, false)).includes('foreign option')
  const companion = isCompanionForeign ? {} : companions[name]
  for (const isBusy of [false, true]) {
    const given = await observe(call, { ...companion, [name]: value }, isBusy)
    if (given.includes('invalid_option')) return 'rejected'
    if (given !== (await observeControl(call, { ...companion }, isBusy))) return 'effect'
  }
  return 'ignored'
}

const singleLock = ['mode', 'limit', 'permits', 'once', 'maxAttempts', 'keep']
const notForRuns = ['mode', 'limit', 'permits']
const rejected: Partial<Record<CallName, readonly string[]>> = {
  LockClient: ['key', 'keyFile', 'caFile', 'clientCertFile', 'clientKeyFile', 'headers'],
  acquireAll: singleLock,
  withLocks: singleLock,
  'session.acquireAll': singleLock,
  'session.withLocks': singleLock,
  once: notForRuns,
  // The schedule of this test is a function, which has no time zone.
  schedule: [...notForRuns, 'timeZone'],
}

for (const call of Object.keys(calls) as CallName[]) {
  t.test(`every option of ${call} takes effect, or is rejected as foreign or as a contradiction`, async (t) => {
    const verdicts = new Map<string, string>()
    for (const [name, sample] of Object.entries(samples)) verdicts.set(name, await verdictOf(call, name, sample))
    const having = (wanted: string) => [...verdicts].flatMap(([name, verdict]) => (verdict === wanted ? [name] : []))
    t.same(having('ignored'), [])
    t.same(having('rejected'), rejected[call] ?? [])
  })
}
