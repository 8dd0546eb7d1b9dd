// A caller for every public method of the client and of a session through which a program can hold a lock. A new method does not
// compile until it has a caller here, or is listed as holding nothing.
import type { LockClient } from '../../../../src/client/lock-client.ts'
import type { LockSession } from '../../../../src/client/types/locks.ts'
import type { Holder } from './holder.ts'

type Reading = 'runs' | 'inspect' | 'listLocks' | 'listPauses' | 'leader' | 'observe' | 'watch' | 'view' | 'isReachable'
type Operating = 'revoke' | 'break' | 'pause' | 'resume' | 'retireSchedule' | 'retireGroup'
type Closing = 'close' | 'closed' | symbol
export type ClientMethod = Exclude<keyof LockClient, Reading | Operating | Closing>
type SessionMethod = Exclude<keyof LockSession, 'id' | 'signal' | 'remainingMs' | 'assertHeld' | Closing>

type Caller<Target> = (target: Target, holder: Holder) => Promise<unknown>

/** A client rejects a second schedule of a job, until the first is told to stop. */
const scheduledJobs = new WeakMap<LockClient, Set<string>>()

const periodMs = 2000

const sessionCallers: Readonly<Record<SessionMethod, Caller<Pick<LockSession, SessionMethod>>>> = {
  async acquire(target, holder) {
    await holder.use(
      await holder.request((options) =>
        target.acquire(holder.lock(), { ...options, ...holder.wait(), ...holder.mode() }),
      ),
    )
  },
  async tryAcquire(target, holder) {
    const lock = await holder.request((options) => target.tryAcquire(holder.lock(), { ...options, ...holder.mode() }))
    if (lock !== null) await holder.use(lock)
  },
  async acquireAll(target, holder) {
    const wait = holder.limitedWait()
    const group = await holder.request((options) => target.acquireAll(holder.locks(), { ...options, ...wait }))
    await holder.hold(group.locks, group)
    await group.release()
  },
  withLock: (target, holder) =>
    target.withLock(holder.lock(), { ...holder.options(), ...holder.wait(), ...holder.mode() }, holder.work),
  withLocks: (target, holder) =>
    target.withLocks(holder.locks(), { ...holder.options(), ...holder.limitedWait() }, ({ locks, signal }) =>
      holder.hold(locks, { signal }),
    ),
  lead: (target, holder) =>
    target.lead(
      holder.lock(),
      { owner: holder.options().owner, signal: holder.stopSignal(), onError: holder.onError },
      holder.work,
    ),
}

export const clientCallers: Readonly<Record<ClientMethod, Caller<LockClient>>> = {
  ...sessionCallers,
  tryWithLock: (client, holder) => client.tryWithLock(holder.lock(), holder.options(), holder.work),
  once(client, holder) {
    const run = `run ${holder.random.whole(1, 10)}`
    return client.once(holder.lock(), run, { ...holder.options(), ...holder.wait() }, holder.work)
  },
  async adopt(client, holder) {
    const name = holder.lock()
    const token = await holder.acquireOverHttp(name)
    if (token !== null) await holder.use(await client.adopt(name, token))
  },
  async session(client, holder) {
    const { owner: name, signal } = holder.options()
    await using session = await client.session({ name, signal })
    const methods = Array.from({ length: holder.random.whole(1, 4) }, () => holder.random.pick(sessionMethods))
    await holder.all(methods.map((method) => sessionCallers[method](session, holder.through(`session.${method}`))))
    await holder.keepUntilEmpty(session)
  },
  runInSession: (client, holder) =>
    client.runInSession(
      { member: holder.lock(), owner: holder.options().owner, signal: holder.stopSignal(), onError: holder.onError },
      ({ member, signal }) => holder.hold([member], { signal }),
    ),
  async elect(client, holder) {
    const election = client.elect(holder.lock(), { owner: holder.options().owner, onError: holder.onError })
    try {
      const lock = await Promise.race([election.elected(), holder.linger()])
      if (lock !== undefined) await holder.hold([lock], lock)
    } finally {
      await election.resign()
    }
  },
  async schedule(client, holder) {
    const when = (after: Date): Date => new Date((Math.floor(after.getTime() / periodMs) + 1) * periodMs)
    const job = holder.lock()
    const scheduled = scheduledJobs.get(client) ?? new Set()
    if (scheduled.has(job)) return
    scheduledJobs.set(client, scheduled.add(job))
    const schedule = client.schedule(
      job,
      when,
      { catchUpMs: periodMs, owner: holder.options().owner, onError: holder.onError },
      holder.work,
    )
    await holder.linger()
    scheduled.delete(job)
    await schedule.stop()
  },
  async partitions(client, holder) {
    const worker = client.partitions(
      'group',
      2,
      { owner: holder.options().owner, onError: holder.onError },
      holder.work,
    )
    await holder.linger()
    await worker.stop()
  },
}

const sessionMethods = Object.keys(sessionCallers) as SessionMethod[]
export const clientMethods = Object.keys(clientCallers) as ClientMethod[]

/** The names under which a run counts its grants. */
export const holdingMethods: readonly string[] = [
  ...clientMethods.filter((method) => method !== 'session'),
  ...sessionMethods.map((method) => `session.${method}`),
]
