// Keeps the statements of guarded work inside its transaction. A branch of the work can outlive it, as when another branch
// of `Promise.all` throws. The libraries would send that branch's statements after the ROLLBACK or COMMIT, and each would
// commit without the guard, possibly after the next holder's writes.
//
// So the work's statements pass through a gate, which closes just before the transaction ends.
//
// Each transaction gives its work a separate object, because the asynchronous context cannot identify a late statement.
// A callback of `pg` loses the work's context, and a shared queue can run a late branch in the context of the next work.
import { AsyncLocalStorage } from 'node:async_hooks'
import { hasMethod } from './arguments.ts'
import { GuardError } from './errors.ts'
import type { Fence } from './fence.ts'
import type { PostgresQueries } from './postgres-connection.ts'
import { dataSourceOf, isPgPromiseConnection, isRepository, queryRunnerOf } from './postgres-libraries.ts'
import type { QueryRunner } from './postgres-libraries.ts'

export interface GatedConnection {
  /** The object that the work receives. */
  readonly client: PostgresQueries
  /** Rejects the work's further statements, waits for its earlier ones, and calls `end` to end the transaction. */
  close<Result>(end: () => Promise<Result>): Promise<Result>
}

export interface GateOptions {
  /** The result of `TransactionControl.begin`. */
  readonly transaction: PostgresQueries
  readonly fence: Fence
  /** Whether the guard has taken the connection from a pool. Otherwise the caller goes on using it afterwards. */
  readonly isPooled: boolean
}

/** Throws `invalid_option` if the connection cannot be gated. The transaction is then still open. */
export function gateConnection(client: PostgresQueries, options: GateOptions): GatedConnection {
  const gate = new Gate(options.fence)
  const runner = queryRunnerOf(client)
  if (runner !== undefined) return gateTypeOrm(gate, { client, runner, isPooled: options.isPooled })
  const close: GatedConnection['close'] = (end) => gate.close(end)
  if (!isPgPromiseConnection(client)) return { client: gateClient(gate, client), close }
  gatePgPromise(gate, options.transaction)
  // A transaction lacks some members of a connection, such as `client`.
  return { client: { ...client, ...options.transaction }, close }
}

type Method = (this: unknown, ...args: unknown[]) => unknown

/** While the gate is `closing`, the library sends the statements that end the transaction. */
type GateState = 'open' | 'closing' | 'closed'

class Gate {
  readonly #fence: Fence
  readonly #pending = new Set<Promise<unknown>>()
  #state: GateState = 'open'

  constructor(fence: Fence) {
    this.#fence = fence
  }

  get state(): GateState {
    return this.#state
  }

  /** Calls `send` if the gate is open, and otherwise returns a rejected promise. */
  pass(send: () => unknown): unknown {
    if (this.#state !== 'open') return Promise.reject(this.rejection())
    const result = send()
    // Other results, such as cursors and query builders, have methods that the work may need.
    if (!(result instanceof Promise) || result.constructor !== Promise) return result
    this.#pending.add(result)
    return result.finally(() => this.#pending.delete(result))
  }

  async close<Result>(end: () => Promise<Result>): Promise<Result> {
    this.#state = 'closing'
    // A library may await something before it sends a statement, so the end could overtake one that has passed.
    await Promise.allSettled(this.#pending)
    try {
      return await end()
    } finally {
      this.#state = 'closed'
    }
  }

  rejection(): GuardError {
    const why =
      `the guarded transaction for ${this.#fence.resource} has ended, so this statement was not sent: ` +
      'await every statement before the work returns or throws, and create a wrapper such as drizzle(client) ' +
      'inside each transaction instead of keeping the wrapper or its connection'
    return new GuardError('transaction_ended', why, { details: this.#fence })
  }
}

/** Returns a view of a client of `pg`, or of an unknown object, whose `query` method passes through the gate. */
function gateClient(gate: Gate, client: PostgresQueries): PostgresQueries {
  const send: Method = Object(client).query
  let query: Method = (...args) => {
    if (gate.state === 'open') return gate.pass(() => send.apply(client, args))
    // For a cursor, a stream or a callback, `pg` returns no promise, so the caller would not see a rejected one.
    if (hasMethod(args[0], 'submit')) throw gate.rejection()
    const callback: unknown = [...args, Object(args[0]).callback].find((each) => typeof each === 'function')
    if (typeof callback === 'function') return process.nextTick(callback, gate.rejection())
    return Promise.reject(gate.rejection())
  }
  // A proxy may not replace a read-only property of its target.
  const isReadOnly = Object.getOwnPropertyDescriptor(client, 'query')?.writable === false
  const target: PostgresQueries = isReadOnly
    ? Object.setPrototypeOf({ ...client }, Object.getPrototypeOf(client))
    : client
  return new Proxy(target, {
    get: (_, key) => {
      if (key === 'query') return query
      const value: unknown = Reflect.get(client, key)
      const isClassMethod = typeof value === 'function' && key !== 'constructor' && !Object.hasOwn(client, key)
      // A method could not reach private fields through the proxy.
      return isClassMethod ? value.bind(client) : value
    },
    set: (_, key, value) => {
      if (key !== 'query') return Reflect.set(client, key, value)
      // Work that wraps `query`, for example to log it, must not leave the gate on the client.
      query = value
      return true
    },
  })
}

const gatedTasks = new WeakSet<object>()

/**
 * Gates a transaction or task of pg-promise in place, because its other methods and the application's extensions all call
 * the `query` method of that very object. Each nested task or transaction is another such object.
 */
function gatePgPromise(gate: Gate, task: object): void {
  // `taskIf` and `txIf` can reuse their object.
  if (gatedTasks.has(task)) return
  gatedTasks.add(task)
  intercept(task, 'query', (call, args) => {
    // pg-promise ends the transaction through this method too.
    const isEnd = gate.state === 'closing' && typeof args[0] === 'string' && /^(?:commit|rollback)$/i.test(args[0])
    return isEnd ? call(args) : gate.pass(() => call(args))
  })
  // A proxy keeps the callback's name, which pg-promise uses as the tag of the task.
  const gateNested: ProxyHandler<Function> = {
    apply: (callback, self, [nested]) => {
      gatePgPromise(gate, nested)
      return callback.call(self, nested)
    },
  }
  for (const name of ['task', 'taskIf', 'tx', 'txIf']) {
    intercept(task, name, (call, args) => {
      if (gate.state !== 'open') return Promise.reject(gate.rejection())
      return call(args.map((each) => (typeof each === 'function' ? new Proxy(each, gateNested) : each)))
    })
  }
}

/** The last three also change the runner's own record of its transactions. */
const runnerMethods = ['query', 'stream', 'startTransaction', 'commitTransaction', 'rollbackTransaction']

/**
 * Gates a query runner of TypeORM in place, because subscribers write through it on behalf of the work. The subscribers to
 * the commit or rollback may still use it, and only their asynchronous context tells them from a branch of the work.
 */
function gateTypeOrm(
  gate: Gate,
  { client, runner, isPooled }: { client: PostgresQueries; runner: QueryRunner; isPooled: boolean },
): GatedConnection {
  const ending = new AsyncLocalStorage<true>()
  const restorers = runnerMethods.map((name) =>
    intercept(runner, name, (call, args) => {
      const isEnd = gate.state === 'closing' && ending.getStore() === true
      return isEnd ? call(args) : gate.pass(() => call(args))
    }),
  )
  const close: GatedConnection['close'] = async (end) => {
    try {
      return await gate.close(() => ending.run(true, end))
    } finally {
      if (!isPooled) for (const restore of restorers) restore()
    }
  }
  if (isPooled) return { client, close }
  const view = viewOfRunner(gate, runner)
  if (client === runner) return { client: view, close }
  const copy = isRepository(client) ? repositoryOn(view, client) : view.manager
  if (copy !== null) return { client: copy, close }
  for (const restore of restorers) restore()
  throw ungatedError('TypeORM cannot copy this repository', 'Pass its entity manager instead')
}

/**
 * Returns a copy of the caller's repository that uses `view`, or null if TypeORM cannot copy it, as for a subclass whose
 * constructor has other parameters.
 */
function repositoryOn(view: QueryRunner, repository: PostgresQueries): PostgresQueries | null {
  try {
    const copy = view.manager.withRepository(repository)
    return queryRunnerOf(copy) === view ? copy : null
  } catch {
    // The constructor has failed on TypeORM's arguments.
    return null
  }
}

/** Returns a view that keeps the gated methods when the caller's runner has got its own methods back. */
function viewOfRunner(gate: Gate, runner: QueryRunner): QueryRunner {
  const own = {
    ...Object.fromEntries(runnerMethods.map((name) => [name, Reflect.get(runner, name).bind(runner)])),
    manager: runner.manager,
    release: () => runner.release(),
    // The lazy relations of an entity use the pool once the runner that loaded it is released.
    get isReleased(): boolean {
      return runner.isReleased || gate.state === 'closed'
    },
  }
  const ownerOf = (key: PropertyKey): object => (Object.hasOwn(own, key) ? own : runner)
  const view = new Proxy(runner, {
    get: (_, key) => Reflect.get(ownerOf(key), key),
    set: (_, key, value) => Reflect.set(ownerOf(key), key, value),
  })
  own.manager = dataSourceOf(runner.manager).createEntityManager(view)
  return view
}

type Interceptor = (call: (args: unknown[]) => unknown, args: unknown[]) => unknown

/** Replaces a method of an object, and returns a function that restores it. */
function intercept(object: object, name: string, interceptor: Interceptor): () => void {
  const original: Method = Reflect.get(object, name)
  const replacement: Method = function (...args) {
    return interceptor((passed) => original.apply(this, passed), args)
  }
  if (!Reflect.set(object, name, replacement))
    throw ungatedError('the methods of this connection are read-only', 'With pg-promise 10, set noLocking')
  return () => void Reflect.set(object, name, original)
}

function ungatedError(cause: string, remedy: string): GuardError {
  const why = `client: the guard could not reject statements that follow the end of the transaction, because ${cause}. ${remedy}`
  return new GuardError('invalid_option', why)
}
