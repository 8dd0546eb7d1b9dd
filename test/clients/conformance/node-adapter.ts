// The adapter for the Node.js client. README.md describes the protocol.
import { AsyncResource } from 'node:async_hooks'
import { createInterface } from 'node:readline'
import { isHoldfastError, LockClient } from '../../../src/client/index.ts'
import type { Lock, LockSession, LockSummary, QueuePosition } from '../../../src/client/index.ts'
import { features, recipes } from './protocol.ts'
import type { Command, Line, ListedLock, Report, Start } from './protocol.ts'

const workFailure = new Error('the work failed')
const codeOf = (error: unknown): string =>
  error === workFailure ? 'work_failed' : isHoldfastError(error) ? error.code : String(error)

const clients = new Map<string, LockClient>()

function clientFor({ endpoint, endpoints, key, keyFile }: Start): LockClient {
  const client =
    clients.get(endpoint) ?? new LockClient({ endpoints, ...(keyFile === undefined ? { key } : { keyFile }) })
  clients.set(endpoint, client)
  return client
}

const sessions = new Map<string, Promise<LockSession>>()

function sessionFor(client: LockClient, name: string, ttlMs: number): Promise<LockSession> {
  const session = sessions.get(name) ?? client.session({ ttlMs })
  sessions.set(name, session)
  return session
}

function listed({ lock, holders }: LockSummary): ListedLock {
  return { lock, holders: holders.map(({ token, sequence, metadata }) => ({ token, sequence, metadata })) }
}

class Cell {
  readonly #name: string
  readonly #client: LockClient
  #session: LockSession | null = null
  #work: { lock: Lock; resolve(): void; closeInside(): void; reject(error: Error): void } | null = null

  constructor(name: string, start: Start) {
    this.#name = name
    this.#client = clientFor(start)
    this.#run(start).then(
      () => this.#report({ report: 'settled', code: null }),
      (error: unknown) => this.#report({ report: 'settled', code: codeOf(error) }),
    )
  }

  obey(line: Exclude<Command, { command: 'start' | 'shiftClock' }>): void {
    switch (line.command) {
      case 'check':
        return this.#report({ report: 'checked', held: (this.#work?.lock.remainingMs() ?? 0) > 0 })
      case 'return':
        return this.#work?.resolve()
      case 'throw':
        return this.#work?.reject(workFailure)
      case 'close':
        return this.#close(line.timeoutMs)
      case 'closeInside':
        return this.#work?.closeInside()
      case 'closeSession':
        return void this.#session?.close().then(() => this.#report({ report: 'closed' }))
    }
  }

  #close(timeoutMs?: number): void {
    void this.#client.close({ timeoutMs }).then(() => this.#report({ report: 'closed' }))
  }

  async #run(start: Start): Promise<unknown> {
    const { recipe, lock: name, ttlMs, maxHoldMs, mode, limit, value, metadata } = start
    const client = this.#client
    if (start.session !== undefined) this.#session = await sessionFor(client, start.session, ttlMs)
    const holder: Pick<LockSession, 'acquire' | 'withLock' | 'lead'> = this.#session ?? client
    const onQueued = (queued: QueuePosition): void => this.#report({ report: 'queued', ...queued })
    const options = {
      maxHoldMs,
      metadata,
      ...(this.#session === null && { ttlMs }),
      ...(start.reportQueue === true && { onQueued }),
    }
    const work = ({ lock }: { lock: Lock }): Promise<void> => this.#hold(lock)
    const onError = (error: unknown): void => this.#report({ report: 'error', code: codeOf(error) })
    switch (recipe) {
      case 'acquire': {
        const lock = await holder.acquire(name, options)
        try {
          return await work({ lock })
        } finally {
          await lock.release()
        }
      }
      case 'withLock':
        return holder.withLock(name, { mode, limit, ...options }, work)
      case 'once':
        return client.once(name, 'only', work, options)
      case 'lead':
        return holder.lead(name, work, { value, onError, ...options })
      case 'inspect': {
        const lock = await client.inspect(name)
        const waiters = lock.queue.map(({ sequence }) => sequence)
        return this.#report({ report: 'listed', locks: [{ ...listed(lock), waiters }] })
      }
      case 'list': {
        const locks: ListedLock[] = []
        for await (const lock of client.listLocks(name)) locks.push(listed(lock))
        return this.#report({ report: 'listed', locks })
      }
      case 'schedule':
      case 'partitions':
        throw new Error(`this adapter lacks the recipe ${recipe}`)
    }
  }

  #hold(lock: Lock): Promise<void> {
    this.#report({ report: 'started', token: lock.token, sequence: lock.sequence })
    const onAbort = (): void => {
      const { reason } = lock.signal
      const endedBy = isHoldfastError(reason) && reason.code === 'lock_lost' ? (reason.details.endedBy ?? null) : null
      this.#report({ report: 'stopped', code: codeOf(reason), endedBy })
    }
    lock.signal.addEventListener('abort', onAbort)
    const closeInside = AsyncResource.bind(() => this.#close())
    return new Promise<void>((resolve, reject) => (this.#work = { lock, resolve, reject, closeInside })).finally(() =>
      lock.signal.removeEventListener('abort', onAbort),
    )
  }

  #report(report: Report): void {
    console.log(JSON.stringify({ cell: this.#name, ...report }))
  }
}

function shiftClock(byMs: number): void {
  const now = Date.now
  Date.now = () => now() + byMs
}

const cells = new Map<string, Cell>()
console.log(JSON.stringify({ recipes, features }))
for await (const text of createInterface({ input: process.stdin })) {
  const line: Line<Command> = JSON.parse(text)
  if (line.command === 'start') cells.set(line.cell, new Cell(line.cell, line))
  else if (line.command === 'shiftClock') shiftClock(line.byMs)
  else cells.get(line.cell)?.obey(line)
}
process.exit()
