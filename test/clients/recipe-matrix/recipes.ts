// The recipes of the Node client in each of their modes, used as a program would use them.
import type { LockClient, LockSession } from '../../../src/client/index.ts'
import { nodeRows as rows } from './matrix.ts'
import type { NodeRow } from './matrix.ts'

export interface Program {
  readonly client: LockClient
  readonly name: string
  readonly options: { readonly maxHoldMs?: number }
  /** The work. The first argument is anything that has the signal of the lock. */
  readonly work: (held: { readonly signal: AbortSignal }) => Promise<void>
  /** Returns a callback that records its error under this channel. */
  readonly tell: (channel: string) => (error: unknown) => void
}

export interface Recipe {
  readonly row: NodeRow
  /** The name of the lock under which the work runs, if that is not the recipe's own name. */
  readonly lockOf?: (name: string) => string
  /** If it returns a promise, its outcome is recorded. */
  start(program: Program): Promise<unknown> | undefined
}

const shares = { exclusive: {}, shared: { mode: 'shared' }, semaphore: { limit: 2, permits: 2 } } as const
const longWaits = { ...shares, 'with a long wait': { waitMs: Infinity }, 'for a run': { once: 'today' } }
const both = (name: string) => [name, `${name}/other`]

function inModes<Options>(modes: Record<string, Options>, recipe: (mode: Options) => Recipe) {
  return Object.fromEntries(Object.entries(modes).map(([name, options]) => [name, recipe(options)]))
}

type Held = AsyncDisposable & { signal: AbortSignal }

function holding(acquire: (program: Program) => Promise<Held>, row = rows.acquire): Recipe {
  const start = async (program: Program) => {
    const held = await acquire(program)
    try {
      await program.work(held)
    } catch (error) {
      // Disposing rejects too if the lock was lost, but the work's error says more.
      await Promise.allSettled([held[Symbol.asyncDispose]()])
      throw error
    }
    await held[Symbol.asyncDispose]()
  }
  return { row, start }
}

const running = (start: Recipe['start'], isReleaseRetried = false): Recipe => ({
  row: isReleaseRetried ? rows.withLockWithRetriedRelease : rows.withLock,
  start,
})

/** The session stays open after the call, so that it cannot cover up a lock that was not released. */
function inSession<Result>(use: (session: LockSession, program: Program) => Promise<Result>) {
  return async (program: Program) => use(await program.client.session(), program)
}

const holdingInSession = (acquire: (session: LockSession, program: Program) => Promise<Held>): Recipe =>
  holding(inSession(acquire), rows.acquireWithRetriedRelease)

/** A leader whose work ends resigns, and an error reaches its caller. `awaitsWork` returns the work's promise. */
function electing(row: NodeRow, awaitsWork: boolean): Recipe {
  const start = ({ client, name, options, work, tell }: Program) =>
    new Promise((_, reject) => {
      const onElected = (lock: { signal: AbortSignal }): unknown => {
        const working = work(lock).then(
          () => election.resign().catch(reject),
          async (error) => {
            if (!lock.signal.aborted) await election.resign().then(() => reject(error))
            // A closing client does not know when work that it cannot await has ended.
            else if (!awaitsWork && lock.signal.reason.code === 'closed') await election.resign()
          },
        )
        return awaitsWork ? working : undefined
      }
      // A promise from `onLost` says nothing about the work, because such a callback may only write a log.
      const onLost = (reason: unknown): unknown => Promise.resolve(tell('onLost')(reason))
      const election = client.elect(name, { ...options, onElected, onLost, onError: tell('onError') })
    })
  return { row, start }
}

/** By method, then by mode. */
export const recipes: Readonly<Record<string, Readonly<Record<string, Recipe>>>> = {
  acquire: inModes<object>(longWaits, (mode) => holding((p) => p.client.acquire(p.name, { ...p.options, ...mode }))),
  tryAcquire: { exclusive: holding(async (p) => Object(await p.client.tryAcquire(p.name, p.options))) },
  acquireAll: { exclusive: holding((p) => p.client.acquireAll(both(p.name), p.options)) },
  adopt: {
    exclusive: holding(async ({ client, name, options }) => {
      const first = await client.acquire(name, options)
      // This stands for a process that has exited without releasing the lock.
      Object(first).abandon()
      return client.adopt(name, first.token)
    }),
  },
  withLock: inModes<object>(longWaits, (mode) =>
    running((p) => p.client.withLock(p.name, p.work, { ...p.options, ...mode }), 'once' in mode),
  ),
  tryWithLock: { exclusive: running((p) => p.client.tryWithLock(p.name, p.work, p.options)) },
  withLocks: { exclusive: running((p) => p.client.withLocks(both(p.name), p.work, p.options)) },
  'session.acquire': inModes<object>(shares, (mode) =>
    holdingInSession((session, p) => session.acquire(p.name, { ...p.options, ...mode })),
  ),
  'session.tryAcquire': {
    exclusive: holdingInSession(async (session, p) => Object(await session.tryAcquire(p.name, p.options))),
  },
  'session.acquireAll': { exclusive: holdingInSession((session, p) => session.acquireAll(both(p.name), p.options)) },
  'session.withLock': inModes<object>(shares, (mode) =>
    running(
      inSession((session, p) => session.withLock(p.name, p.work, { ...p.options, ...mode })),
      true,
    ),
  ),
  'session.withLocks': {
    exclusive: running(
      inSession((session, p) => session.withLocks(both(p.name), p.work, p.options)),
      true,
    ),
  },
  elect: {
    'with callbacks': electing(rows.elect, false),
    'with an async onElected': electing(rows.electWithWork, true),
  },
  lead: {
    exclusive: {
      row: rows.lead,
      start: (p) => p.client.lead(p.name, p.work, { ...p.options, onError: p.tell('onError') }),
    },
  },
  'session.lead': {
    exclusive: {
      row: rows.leadInSession,
      start: inSession((session, p) => session.lead(p.name, p.work, { ...p.options, onError: p.tell('onError') })),
    },
  },
  runInSession: {
    'as a member': {
      row: rows.member,
      start: (p) => p.client.runInSession(p.work, { ...p.options, member: p.name, onError: p.tell('onError') }),
    },
  },
  once: inModes<object>({ 'as a standby': {}, 'without waiting': { waitMs: 0 } }, (mode) =>
    running((p) => p.client.once(p.name, 'today', p.work, { ...p.options, ...mode }), true),
  ),
  schedule: {
    cron: {
      row: rows.schedule,
      start: ({ client, name, options, work, tell }) =>
        void client.schedule(name, '0 0 * * *', work, {
          ...options,
          catchUpMs: 86_399_000,
          retryMs: 1000,
          // The work of the matrix runs until it is told to stop.
          drainMs: 0,
          onError: tell('onError'),
        }),
    },
  },
  partitions: inModes({ 'by count': 1, 'by name': ['0'] }, (list) => ({
    row: rows.partitions,
    lockOf: (name) => `${name}/partitions/0`,
    start: (p) => void p.client.partitions(p.name, list, p.work, { ...p.options, onError: p.tell('onError') }),
  })),
}
