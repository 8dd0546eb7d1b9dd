// Uses the public types as programs written for release 0.2.0 do. The main check is that this file compiles.
import t from 'tap'
import { LockClient } from '../../src/client/index.ts'
import type {
  AcquireAllOptions,
  CallOptions,
  ClientSession,
  ClientWork,
  GroupWork,
  LeaderInfo,
  LeadOptions,
  LockInfo,
  Locks,
  OnceOptions,
  Ran,
  RunWork,
  Schedule,
  ScheduledWork,
  ScheduleOptions,
  SessionOptions,
  When,
} from '../../src/client/index.ts'
import { startWorld } from '../support/client/client-world.ts'

const unused = (): never => {
  throw new Error('the test does not call this')
}
const leader: LeaderInfo = { token: 1, owner: null, value: 'here' }
const free: LockInfo = { lock: 'x', holders: [], queueLength: 0, queue: [] }

class StubSession implements ClientSession {
  readonly id = 'stub'
  readonly signal = new AbortController().signal
  remainingMs = unused
  assertHeld = unused
  acquire = unused
  tryAcquire = unused
  acquireAll = unused
  close = unused
  async [Symbol.asyncDispose](): Promise<void> {}
}

/** The parameters have no annotations, so each needs a single signature to take its type from. */
const stub: Locks = {
  acquire: unused,
  tryAcquire: unused,
  withLock: unused,
  tryWithLock: unused,
  acquireAll: unused,
  runs: unused,
  break: unused,
  adopt: unused,
  close: unused,
  withLocks: async (names) => Promise.reject(new Error(names.join())),
  once: async (_name, name, work) => ({ ran: true, result: await work({ ...Object(), run: { name, attempt: 1 } }) }),
  schedule: (name, _when, _work, options) => Object({ name, retryMs: options?.retryMs }),
  lead: async (_name, work, options) => void (await work(Object(options?.value))),
  elect: (name, options) => Object({ name, value: options?.value }),
  inspect: async (lock) => ({ ...free, lock }),
  session: async (_options) => new StubSession(),
  leader: async (owner) => ({ ...leader, owner }),
  async *observe(owner) {
    yield { ...leader, owner }
  },
  async *watch(_watched, options) {
    yield { type: 'synced', id: options?.after ?? null }
  },
  [Symbol.asyncDispose]: async () => {},
}

class OurClient extends LockClient {
  override once<Result>(name: string, run: string, work: RunWork<Result>, options?: OnceOptions): Promise<Ran<Result>> {
    return super.once(`ours/${name}`, run, work, options)
  }

  override schedule(name: string, when: When, work: ScheduledWork, options?: ScheduleOptions): Schedule {
    return super.schedule(`ours/${name}`, when, work, options)
  }

  override lead(name: string, work: ClientWork<unknown>, options?: LeadOptions): Promise<void> {
    return super.lead(`ours/${name}`, work, options)
  }

  override withLocks<Result>(
    names: readonly string[],
    work: GroupWork<Result>,
    options?: AcquireAllOptions,
  ): Promise<Result>
  override withLocks<Result>(
    names: readonly string[],
    options: AcquireAllOptions,
    work: GroupWork<Result>,
  ): Promise<Result>
  override withLocks(): never {
    return unused()
  }

  override async session(_options?: SessionOptions): Promise<ClientSession> {
    return new StubSession()
  }

  override async leader(_name: string, _options?: CallOptions): Promise<LeaderInfo | null> {
    return leader
  }

  override async *observe(): AsyncGenerator<LeaderInfo | null, void> {
    yield leader
  }

  override async inspect(): Promise<LockInfo> {
    return free
  }

  override elect(...given: Parameters<Locks['elect']>): ReturnType<Locks['elect']> {
    return super.elect(...given)
  }

  override watch(...given: Parameters<Locks['watch']>): ReturnType<Locks['watch']> {
    return super.watch(...given)
  }
}

t.test('a stub and a subclass written for 0.2.0 still compile and work', async (t) => {
  await using ours = new OurClient({ endpoints: ['http://127.0.0.1:1'] })
  for (const locks of [stub, ours] satisfies Locks[]) {
    t.equal((await locks.leader('x'))?.value, 'here')
    t.equal((await locks.session()).id, 'stub')
  }
  t.same(await stub.once('job', 'today', ({ run }) => run.name), { ran: true, result: 'today' })
  t.equal(ours.schedule('job', '@daily', unused).name, 'ours/job')
})

t.test('types derived from a method describe the signature of 0.2.0', async (t) => {
  const { client } = await startWorld(t)
  const once: Parameters<LockClient['once']> = ['job', 'today', () => 1]
  const schedule: Parameters<LockClient['schedule']> = ['job', '@daily', unused]
  const lead: Parameters<LockClient['lead']> = ['election', () => {}]
  const session: Awaited<ReturnType<LockClient['session']>> = new StubSession()
  const info: Awaited<ReturnType<LockClient['inspect']>> = free
  t.same(await client.once(...once), { ran: true, result: 1 })
  await client.schedule(...schedule).stop()
  await client.lead(...lead)
  t.same([session.id, info.holders[0]?.metadata?.['step']], ['stub', undefined])
})

t.test('calls written for 0.2.0 keep their types', async (t) => {
  const { client } = await startWorld(t)
  const untyped = JSON.parse('{}')
  const result = await client.once('job', 'today', ({ run }) => run.name, untyped)
  t.equal(result.ran && result.result.toUpperCase(), 'TODAY')
  await client.lead('election', ({ token }) => t.ok(token > 0), untyped)

  const work: GroupWork<number> = ({ tokens }) => tokens.length
  const lockAll = <Names extends readonly string[]>(names: Names) => client.withLocks(names, work)
  t.equal(await client.withLocks(['a', 'b'], work), 2)
  t.equal(await client.withLocks<number>(['a', 'b'], ({ tokens }) => tokens.length), 2)
  t.equal(await client.withLocks('a b c'.match(/\w/g) ?? [], ({ tokens }) => tokens.slice(1).length), 2)
  t.equal(await lockAll(['a']), 1)

  // The first value does not determine the type of later ones.
  const election = client.elect('election', { value: 'starting' })
  await election.elected()
  await election.proclaim({ port: 80 })
  t.same((await client.leader('election'))?.value, { port: 80 })
})
