// Checks that clients and scripts keep working whether they are upgraded before the cluster or after it.
import { once } from 'node:events'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { LockClient, PartitionWork, PartitionWorker } from '../../src/client/index.ts'
import { since } from '../../src/lockfsm/state/version.ts'
import { tokenIn } from '../support/processes/http-client.ts'
import { until } from '../support/processes/process-cluster.ts'
import { current, importClient, isAtLeast } from './builds.ts'
import type { Build } from './builds.ts'
import type { MixedCluster } from './mixed-cluster.ts'

/** The client and the CLI of one build, connected to nodes of another. */
interface User {
  readonly client: LockClient
  readonly cluster: MixedCluster
  readonly build: Build
}

/** A case runs in both directions for every release that has the feature. */
type Case = readonly [since: string, title: string, run: (t: Test, user: User) => Promise<void>]

const cases: readonly Case[] = [
  ['0.1.0', 'locks, sessions and elections', useLocks],
  ['0.2.0', 'read-write locks, semaphores, multi-locks and jobs', usePrimitives],
  ['0.2.0', 'events, proclaim and break', useEvents],
  ['0.3.0', 'revocation and kept runs', useRevocation],
  ['0.3.0', 'a partition group', usePartitions],
  ['0.5.0', 'pauses and retirement', usePauses],
]

/** These start many processes, so CI leaves them out. */
const commandCases: readonly Case[] = [
  ['0.1.0', 'CLI commands for locks', useLockCommands],
  ['0.2.0', 'CLI commands for primitives and operators', useOperatorCommands],
  ['0.4.0', 'requested runs, and the commands that inspect a cluster', useRequestedRuns],
  ['0.5.0', 'CLI commands for pauses and identities', usePauseCommands],
]

/** Runs the CLI of `build` with the commands that `release` has. */
export async function useCommands(
  t: Test,
  cluster: MixedCluster,
  { release, build }: { readonly release: Build; readonly build: Build },
): Promise<void> {
  await runCases(t, commandCases, release, await connect(t, cluster, build))
}

export async function useCurrentClient(t: Test, cluster: MixedCluster, release: Build): Promise<void> {
  const user = await connect(t, cluster, current)
  await runCases(t, cases, release, user)
  if (isAtLeast(release, '0.3.0')) return
  await t.test('revocation, which the nodes lack', (t) => expectNoRevocation(t, user))
  if (isAtLeast(release, '0.2.0'))
    await t.test('jobs without the new fields', (t) => useJobFallbacks(t, cluster, 'released'))
  else await t.test('features that the nodes lack', (t) => useMissingFeatures(t, user))
}

export async function useReleasedClient(t: Test, cluster: MixedCluster, release: Build): Promise<void> {
  const older = await connect(t, cluster, release)
  const newer = await connect(t, cluster, current)
  await runCases(t, cases, release, older)
  await t.test('locks that the current client uses too', (t) => shareLocks(t, older, newer))
  await t.test('a lock that is paused and resumed', (t) => pauseLock(t, older, newer))
  if (!isAtLeast(release, '0.3.0')) await t.test('locks that are revoked', (t) => revokeLocks(t, older, newer))
}

/**
 * Tests a cluster that runs the current build but is not finalized yet. Returns a check for after finalization: a
 * session opened before cluster version 5 is revoked as a whole, and a later one keeps its other locks.
 */
export async function useUnfinalizedCluster(t: Test, cluster: MixedCluster): Promise<() => Promise<void>> {
  const user = await connect(t, cluster, current)
  const version = Number(await cluster.member(0).version())
  const hasRevoke = version >= since.revoke
  if (!hasRevoke) await expectNoRevocation(t, user)
  if (version >= since.once && version < since.runPolicy) await useJobFallbacks(t, cluster, 'unfinalized')
  const session = await user.client.session({ ttlMs: 600_000 })
  const locks = [await session.acquire('from before'), await session.acquire('also from before')]
  return async () => {
    const { sessions } = await user.client.revoke('from before')
    t.same(sessions, hasRevoke ? [] : [{ session: session.id, requests: 2 }])
    for (const { name, token } of locks) {
      const revoked = name === 'from before' || !hasRevoke ? true : undefined
      t.has(await user.client.inspect(name), { holders: [{ token, revoked }] })
    }
    await session.close()
  }
}

async function pauseLock(t: Test, { client }: User, { client: operator }: User): Promise<void> {
  const held = await client.acquire('paused')
  await operator.pause('paused', { reason: 'freeze' })
  await held.release()
  t.equal(await client.tryAcquire('paused'), null)
  // Clients up to 0.8.0 report `lock_held` if the wait is over before they send the request.
  await t.rejects(client.acquire('paused', { waitMs: 100 }), { code: 'wait_timeout', message: /paused by .*"freeze"/ })
  const waiting = client.acquire('paused', { waitMs: 200_000 })
  await until('the client is queued', async () => (await operator.inspect('paused')).queueLength === 1)
  await operator.resume('paused')
  await (await waiting).release()
}

async function expectNoRevocation(t: Test, { client, cluster }: User): Promise<void> {
  const message = /revoke needs cluster version 5/
  await using session = await client.session()
  const lock = await session.acquire('not revoked')
  await t.rejects(client.revoke(lock.name), { code: 'invalid_request', message })
  t.match(await cluster.startCli(current, ['close-sessions', '--revoke', session.id]).exit, { code: 112, err: message })
  t.has(await client.inspect(lock.name), { holders: [{ token: lock.token }] })
}

/**
 * By default, jobs send a backoff, a confirmation and the cause of a failure, which need cluster version 5. A client
 * remembers rejected fields, so each part has its own.
 */
async function useJobFallbacks(t: Test, cluster: MixedCluster, job: string): Promise<void> {
  const { client } = await connect(t, cluster, current)
  const fail = () => Promise.reject(new Error('the job failed'))
  await t.rejects(client.once(job, 'once', fail), { message: 'the job failed' })
  t.same(await client.once(job, 'once', ({ run }) => run.attempt, { waitMs: 0 }), { ran: true, result: 2 })
  await (await client.acquire(job, { once: 'interrupted' })).release({ outcome: 'interrupted' })
  t.has(await client.once(job, 'interrupted', ({ run }) => run.attempt, { waitMs: 0 }), { result: 2 })
  await t.rejects(client.once(job, 'kept', fail, { keep: true }), { message: /keep needs cluster version 5/ })

  const { client: scheduler } = await connect(t, cluster, current)
  const due = new Date()
  const errors: unknown[] = []
  const attempts: number[] = []
  const schedule = scheduler.schedule(
    `${job}-scheduled`,
    (after) => (after < due ? due : null),
    ({ run }) => (attempts.push(run.attempt) === 1 ? fail() : undefined),
    { catchUpMs: 60_000, retryMs: 1, onError: (error) => errors.push(error) },
  )
  await until('the scheduled run is done', async () => {
    const { body } = await cluster.member(0).get(`/v1/jobs/${job}-scheduled`)
    return (body['runs'] as { state: string }[])[0]?.state === 'done'
  })
  await schedule.stop()
  t.same([attempts, errors.map(String)], [[1, 2], ['Error: the job failed']])

  const run = (script: string) =>
    cluster.startCli(current, ['run', job, '--once', 'cli', '--wait', '0', '--', 'sh', '-c', script]).exit
  t.has(await run('exit 7'), { code: 7 })
  t.has(await run('echo ran'), { code: 0, out: 'ran\n' })
  t.has(await client.once(job, 'cli', fail), { ran: false, run: { state: 'done', attempt: 2 } })
}

/**
 * Revokes the locks of a released client, which assumes that a session renewal covers all its locks and never releases
 * a lost lock.
 */
async function revokeLocks(t: Test, { client: older }: User, { client: newer }: User): Promise<void> {
  const ttlMs = 4000
  const session = await older.session({ ttlMs })
  const locks = [
    await older.acquire('revoked', { ttlMs }),
    await older.acquire('revoked after a long wait', { ttlMs, waitMs: Infinity }),
    await session.acquire('revoked in a session'),
  ]
  const beside = await session.acquire('beside the revoked one')
  const sessionCounts = await Promise.all(locks.map(async ({ name }) => (await newer.revoke(name)).sessionCount))
  t.same(sessionCounts, [0, 1, 1])
  await Promise.all(
    [...locks, beside].map((lock) =>
      newer.withLock(lock.name, () => t.match(lock.signal.reason, { code: 'lock_lost' }, `${lock.name}: no overlap`)),
    ),
  )
}

async function runCases(t: Test, list: readonly Case[], release: Build, user: User): Promise<void> {
  for (const [first, title, run] of list) if (isAtLeast(release, first)) await t.test(title, (t) => run(t, user))
}

async function useLocks(t: Test, { client, build }: User): Promise<void> {
  const lock = await client.acquire('lock', { metadata: { job: 'nightly' } })
  lock.assertHeld()
  t.equal(await client.tryAcquire('lock'), null)
  await t.rejects(client.acquire('lock', { waitMs: 100 }), { name: 'HoldfastError', code: 'wait_timeout' })
  const next = client.acquire('lock')
  await lock.release()
  t.ok((await next).token > lock.token)
  await (await next).release()

  await using session = await client.session({ name: 'batch' })
  const inSession = await session.acquire('in a session')
  await client.withLock('scoped', ({ token }) => t.ok(token > inSession.token))
  const election = client.elect('election', { value: { url: 'here' } })
  const { token } = await election.elected()
  t.has(await client.leader('election'), { token, owner: build.version, value: { url: 'here' } })
  await election.resign()
  t.equal(await client.leader('election'), null)
}

async function useLockCommands(t: Test, { cluster, build }: User): Promise<void> {
  const holdfast = (...args: readonly string[]) => cluster.startCli(build, args).exit
  const json = async (...args: readonly string[]) => JSON.parse((await holdfast(...args, '--json')).out)
  const acquired = await holdfast('acquire', 'by script', '--ttl', '5m')
  t.match(acquired, { code: 0, out: /^\d+\n$/ })
  const token = acquired.out.trim()
  t.has(await holdfast('acquire', 'by script', '--wait', '0'), { code: 113 })
  t.has(await holdfast('renew', 'by script', token), { code: 0 })
  t.has(await json('show', 'by script'), { holders: [{ token: Number(token) }] })
  t.ok((await json('ls')).locks.some(({ lock }: { lock: string }) => lock === 'by script'))
  t.has(await holdfast('release', 'by script', token), { code: 0 })
  t.has(await holdfast('run', 'task', '--', 'sh', '-c', 'echo $HOLDFAST_LOCK; exit 7'), { code: 7, out: 'task\n' })
  t.has(await holdfast('elect', 'election', '--', 'echo', 'leads'), { code: 0, out: 'leads\n' })
  t.has(await holdfast('sessions'), { code: 0 })
  t.match(await holdfast('status'), { code: 0, out: /n2[^]*n3/ })
  t.equal((await json('top', '--once')).nodes.length, cluster.members.length)
}

async function usePrimitives(t: Test, { client, build }: User): Promise<void> {
  await using writer = await client.acquire('read-write')
  await writer.downgrade()
  await using reader = await client.acquire('read-write', { mode: 'shared' })
  t.has(await client.inspect('read-write'), {
    holders: [writer, reader].map(({ token }) => ({ token, mode: 'shared' })),
  })
  t.equal(await client.tryAcquire('read-write'), null)

  await using _two = await client.acquire('semaphore', { limit: 3, permits: 2 })
  t.equal(await client.tryAcquire('semaphore', { limit: 3, permits: 2 }), null)
  await using _third = await client.acquire('semaphore', { limit: 3 })

  await client.withLocks(['multi-a', 'multi-b'], async () => t.equal(await client.tryAcquire('multi-b'), null))

  t.same(await client.once('job', labelOf(build), () => 'result'), { ran: true, result: 'result' })
  t.has(await client.once('job', labelOf(build), () => 'again'), { ran: false, run: { state: 'done' } })
}

async function useEvents(t: Test, { client, cluster }: User): Promise<void> {
  const leaders = client.observe('observed')
  t.equal((await leaders.next()).value, null)
  const lock = await client.acquire('observed', { ttlMs: cluster.ttlMs })
  t.has((await leaders.next()).value, { token: lock.token })
  await lock.proclaim({ value: 'moved' })
  t.has((await leaders.next()).value, { value: 'moved' })
  await Promise.all([once(lock.signal, 'abort'), client.break('observed', { reason: 'it hangs' })])
  t.match(lock.signal.reason, { code: 'lock_lost', message: 'it hangs' })
  t.equal((await leaders.next()).value, null)
  await leaders.return()
}

async function useRevocation(t: Test, { client, cluster, build }: User): Promise<void> {
  await using session = await client.session({ ttlMs: cluster.ttlMs })
  const revoked = await session.acquire('revoked alone')
  const kept = await session.acquire('not revoked with it')
  const revocation = cluster.startCli(build, ['revoke', revoked.name, '--reason', 'it hangs']).exit
  await once(revoked.signal, 'abort')
  t.match(revoked.signal.reason, { code: 'lock_lost', message: 'it hangs' })
  await revoked.release()
  t.has(await revocation, { code: 0 })
  await (await client.acquire(revoked.name, { waitMs: 0 })).release()
  t.doesNotThrow(() => kept.assertHeld())

  await client.once('kept', labelOf(build), () => {}, { keep: true })
  t.has((await cluster.member(0).get('/v1/jobs/kept')).body, { runs: { 0: { state: 'done', keep: true } } })
}

/** Starts two workers and stops them again. After every step the shares must be even. */
async function usePartitions(t: Test, { client }: User): Promise<void> {
  const group = crypto.randomUUID()
  const count = 6
  const running = new Set<number>()
  const errors: unknown[] = []
  const work: PartitionWork<number> = async ({ partition, signal }) => {
    if (running.has(partition)) errors.push(`partition ${partition} runs twice`)
    running.add(partition)
    await once(signal, 'abort')
    running.delete(partition)
  }
  const workers: PartitionWorker[] = []
  const balance = () =>
    until(`${workers.length} workers have even shares`, async () =>
      workers.every(({ partitions }) => partitions.length === count / workers.length),
    )
  while (workers.length < 2) {
    workers.push(client.partitions(group, count, work, { onError: (error) => errors.push(error) }))
    await balance()
  }
  while (workers.length > 0) {
    await workers.shift()?.stop()
    await balance()
  }
  t.same(errors, [])
}

async function useRequestedRuns(t: Test, { client, cluster, build }: User): Promise<void> {
  const job = `requested-${labelOf(build)}`
  const holdfast = (...args: readonly string[]) => cluster.startCli(build, args).exit
  const runs: string[] = []
  const due = new Date(Date.now() + 3_600_000)
  const startScheduler = () =>
    client.schedule(
      job,
      (after) => (after < due ? due : null),
      ({ run }) => runs.push(run.name),
    )
  const announcing = startScheduler()
  await until('the schedule is announced', async () =>
    Boolean((await cluster.member(0).get(`/v1/jobs/${job}`)).body['schedule']),
  )
  await announcing.stop()
  const { run } = JSON.parse((await holdfast('run-now', job, '--json')).out)
  // A new scheduler reads the job at once, and a running one only every ten seconds.
  await using _executing = startScheduler()
  await until('the requested run starts', async () => runs.length > 0)
  t.same(runs, [run])
  for (const command of [['history', job], ['partitions'], ['deadlocks']])
    t.has(await holdfast(...command), { code: 0 })
}

async function usePauses(t: Test, { client }: User): Promise<void> {
  await client.pause('frozen/', { reason: 'freeze' })
  t.equal(await client.tryAcquire('frozen/a'), null)
  t.has(await client.inspect('frozen/a'), { pause: { scope: 'frozen/', reason: 'freeze' } })
  t.ok((await client.listPauses()).some(({ scope }) => scope === 'frozen/'))
  await client.resume('frozen/')
  await (await client.acquire('frozen/a', { waitMs: 0 })).release()
  await client.retireSchedule('job')
  await client.retireGroup('missing')
}

async function usePauseCommands(t: Test, { cluster, build }: User): Promise<void> {
  for (const command of ['pause frozen/', 'resume frozen/', 'identity ls'])
    t.has(await cluster.startCli(build, command.split(' ')).exit, { code: 0 }, command)
}

async function useOperatorCommands(t: Test, { cluster, build }: User): Promise<void> {
  const backup = join(cluster.directory, `${labelOf(build)}.backup`)
  for (const [command, out] of [
    [`run cli-job --once ${labelOf(build)} -- echo ran`, /^ran\n$/],
    ['runs cli-job --json', labelOf(build)],
    ['run cli-a --also cli-b -- echo both', /^both\n$/],
    ['run cli-semaphore --limit 2 -- echo permit', /^permit\n$/],
    ['whoami', 'admin'],
    ['members', /n2[^]*n3/],
    ['transfer n3', 'n3'],
    [`backup ${backup}`, backup],
  ] as const)
    t.match(await cluster.startCli(build, command.split(' ')).exit, { code: 0, out: new RegExp(out) }, command)
  t.has(await cluster.startCli(current, ['verify-backup', backup]).exit, { code: 0 })
}

async function connect(t: Test, cluster: MixedCluster, build: Build): Promise<User> {
  const { LockClient } = await importClient(build)
  const client = new LockClient({
    ...cluster.clientOptions,
    owner: build.version,
    ttlMs: 2 * cluster.ttlMs,
    timeoutMs: 60_000,
  })
  // The tests leave locks held, which a closing client would wait for.
  t.teardown(() => client.close({ timeoutMs: 1000 }))
  return { client, cluster, build }
}

/** Tests the current client and CLI against 0.1.0 nodes, which have only exclusive locks and no events. */
async function useMissingFeatures(t: Test, { client, cluster }: User): Promise<void> {
  for (const options of [{ mode: 'shared' }, { limit: 3 }, { maxHoldMs: 5000 }, { lockDelayMs: 5000 }] as const)
    await t.rejects(client.acquire('new', options), {
      code: 'invalid_request',
      message: new RegExp(`${Object.keys(options)[0]}`),
    })
  await t.rejects(client.acquireAll(['new', 'more']), { code: 'invalid_request', message: /cluster version 4/ })
  await t.rejects(client.break('new'), { code: 'not_found' })
  await (await client.acquire('new', { waitMs: 0 })).release()
  t.match(await cluster.startCli(current, ['watch', '--prefix', 'p']).exit, { err: /no events/ })

  const watchers = ['watch', 'elect'].map((verb) => cluster.startCli(current, [verb, 'polled', '--every', '100ms']))
  const print = (text: RegExp) =>
    until(`both print ${text}`, async () => watchers.every((w) => text.test(w.output.out)))
  const leaders = client.observe('polled')
  t.equal((await leaders.next()).value, null)
  await print(/free|no leader/)
  const election = client.elect('polled', { value: 'here' })
  const { token } = await election.elected()
  t.same(
    (await leaders.next()).value,
    { token, owner: current.version, value: 'here' },
    'observers fall back to polling',
  )
  await print(new RegExp(`token ${token}  here`))
  await t.rejects(election.proclaim('there'), { code: 'not_found' })
  await election.resign()
  await print(/here\n.*(free|no leader)/)
  for (const { child } of watchers) child.kill('SIGINT')
  for (const { child, exit } of watchers) t.same([(await exit).err, child.signalCode], ['', 'SIGINT'])
}

/** The client of a release and the current client use the same locks. */
async function shareLocks(t: Test, { client: older, cluster, build }: User, { client: newer }: User): Promise<void> {
  // 0.1.0 knows no other mode than `exclusive`.
  const knowsModes = isAtLeast(build, '0.2.0')
  const resting = { mode: knowsModes ? 'resting' : 'exclusive' }
  const isHeld = (name: string, holder: object) =>
    t.rejects(older.acquire(name, { waitMs: 0 }), { code: 'lock_held', details: { holders: [holder] } }, name)
  for (const [name, options] of Object.entries({ permits: { limit: 2 }, run: { once: 'today' } }))
    await isHeld(name, { token: (await newer.acquire(name, options)).token, ...(!knowsModes && { mode: 'exclusive' }) })
  await newer.acquire('delayed', { lockDelayMs: 600_000 })
  await newer.break('delayed')
  await isHeld('delayed', resting)
  const token = tokenIn(await cluster.member(0).post('/v1/locks/cooldown/acquire', { minHoldMs: 600_000 }))
  await cluster.member(0).post('/v1/locks/cooldown/release', { token })
  await isHeld('cooldown', resting)

  const readers = await Promise.all([1, 2].map(() => newer.acquire('read', { mode: 'shared' })))
  await t.rejects(older.acquire('read', { waitMs: 100 }), { code: 'wait_timeout' })
  await Promise.all([older.acquire('read'), ...readers.map((reader) => reader.release())])

  const bounded = await newer.acquire('bounded', { maxHoldMs: cluster.ttlMs / 4 })
  await older.acquire('bounded')
  t.ok(bounded.signal.aborted, 'the older client is granted the lock after the maximum hold time')

  const b = await older.acquire('b')
  const group = newer.acquireAll(['a', 'b'])
  await until('the multi-lock is queued', async () => (await newer.inspect('a')).severalCount === 1)
  t.equal(await older.leader('a'), null)
  await (await older.acquire('a', { waitMs: 0 })).release()
  await b.release()
  for (const { name, token } of (await group).locks) await isHeld(name, { token })

  const session = await older.session({ ttlMs: cluster.ttlMs })
  const kept = await session.acquire('kept')
  const broken = [await older.acquire('broken', { ttlMs: cluster.ttlMs }), await session.acquire('broken in a session')]
  await Promise.all(broken.flatMap(({ name, signal }) => [once(signal, 'abort'), newer.break(name)]))
  for (const { signal } of broken) t.match(signal.reason, { code: 'lock_lost' })
  t.doesNotThrow(() => kept.assertHeld(), 'the other lock of the session is still held')

  const leadership = await newer.acquire('proclaimed')
  await leadership.proclaim({ value: 'moved' })
  t.has(await older.leader('proclaimed'), { value: 'moved' })
  const successor = older.acquire('proclaimed')
  for await (const leader of newer.observe('proclaimed')) {
    if (leader !== null && leader.token !== leadership.token) return void t.equal(leader.token, (await successor).token)
    await leadership.release()
  }
}

/** Names a build's runs and files. Until its release, the current build has the version of the previous one. */
function labelOf(build: Build): string {
  return build === current ? 'current' : build.version
}
