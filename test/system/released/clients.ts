// Checks that clients and scripts keep working whether they are upgraded before the cluster or after it.
import { once } from 'node:events'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { LockClient, PartitionWork, PartitionWorker } from '../../../src/client/index.ts'
import { tokenIn } from '../../support/processes/http-client.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { current, importClient } from '../../support/releases/builds.ts'
import type { Build } from '../../support/releases/builds.ts'
import type { MixedCluster } from '../../support/releases/mixed-cluster.ts'

/** The client and the CLI of one build, connected to nodes of another. */
interface User {
  readonly client: LockClient
  readonly cluster: MixedCluster
  readonly build: Build
}

const cases: Readonly<Record<string, (t: Test, user: User) => Promise<void>>> = {
  'locks, sessions and elections': useLocks,
  'read-write locks, semaphores, multi-locks and jobs': usePrimitives,
  'events, proclaim and break': useEvents,
  'revocation and kept runs': useRevocation,
  'a partition group': usePartitions,
  'pauses and retirement': usePauses,
  'CLI commands for locks': useLockCommands,
  'CLI commands for primitives and operators': useOperatorCommands,
  'requested runs, and the commands that inspect a cluster': useRequestedRuns,
  'CLI commands for pauses and identities': usePauseCommands,
}

/** Runs every case with the client and the CLI of `build`. */
export async function useBuild(t: Test, cluster: MixedCluster, build: Build): Promise<void> {
  const user = await connect(t, cluster, build)
  for (const [title, run] of Object.entries(cases)) await t.test(title, (t) => run(t, user))
}

/** The client of a release and the current client use the same locks. */
export async function useBothClients(t: Test, cluster: MixedCluster, release: Build): Promise<void> {
  const older = await connect(t, cluster, release)
  const newer = await connect(t, cluster, current)
  await t.test('locks that the current client uses too', (t) => shareLocks(t, older, newer))
  await t.test('a lock that is paused and resumed', (t) => pauseLock(t, older, newer))
}

async function pauseLock(t: Test, { client }: User, { client: operator }: User): Promise<void> {
  const held = await client.acquire('paused')
  await operator.pause('paused', { reason: 'freeze' })
  await held.release()
  t.equal(await client.tryAcquire('paused'), null)
  await t.rejects(client.acquire('paused', { waitMs: 100 }), { code: 'wait_timeout', message: /paused by .*"freeze"/ })
  const waiting = client.acquire('paused', { waitMs: 200_000 })
  await until('the client is queued', async () => (await operator.inspect('paused')).queueLength === 1)
  await operator.resume('paused')
  await (await waiting).release()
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
    ['transfer-leader n3', 'n3'],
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

async function shareLocks(t: Test, { client: older, cluster }: User, { client: newer }: User): Promise<void> {
  const resting = { mode: 'resting' }
  const isHeld = (name: string, holder: object) =>
    t.rejects(older.acquire(name, { waitMs: 0 }), { code: 'lock_held', details: { holders: [holder] } }, name)
  for (const [name, options] of Object.entries({ permits: { limit: 2 }, run: { once: 'today' } }))
    await isHeld(name, { token: (await newer.acquire(name, options)).token })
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
