// The adapter for the Node.js client. README.md describes the protocol.
import { AsyncResource } from 'node:async_hooks'
import { subscribe } from 'node:diagnostics_channel'
import { createInterface } from 'node:readline'
import { isHoldfastError, LockClient } from '../../../src/client/index.ts'
import type {
  GrantMessage,
  Lock,
  LockSession,
  LockSummary,
  LossMessage,
  QueuePosition,
  ReleaseMessage,
  Trouble,
  WatchEvent,
} from '../../../src/client/index.ts'
import { features, recipes } from './protocol.ts'
import type { Command, EventReport, Line, ListedLock, ListenerReport, Report, Start } from './protocol.ts'

const workFailure = new Error('the work failed')
const busyLock = new Error('the lock is busy')

function codeOf(error: unknown): string {
  if (error === workFailure) return 'work_failed'
  if (error === busyLock) return 'lock_held'
  return isHoldfastError(error) ? error.code : String(error)
}

function endedByOf(error: unknown): string | null {
  return isHoldfastError(error) && error.code === 'lock_lost' ? (error.details.endedBy ?? null) : null
}

const clients = new Map<string, LockClient>()

function clientFor({ endpoint, endpoints, key, keyFile }: Start, onTrouble?: (trouble: Trouble) => void): LockClient {
  const client =
    clients.get(endpoint) ??
    new LockClient({ endpoints, onTrouble, ...(keyFile === undefined ? { key } : { keyFile }) })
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

function reportOf(event: WatchEvent): EventReport {
  return {
    report: 'event',
    type: event.type,
    id: event.id,
    ...('lock' in event && { lock: event.lock }),
    ...('holder' in event && { token: event.holder.token, endedBy: event.endedBy ?? null }),
  }
}

/** Subscribes to the channels, and returns the handler for `onTrouble`. The channels cover every client of the process. */
function listen(hear: (event: Omit<ListenerReport, 'report'>) => void): (trouble: Trouble) => void {
  subscribe('holdfast:grant', (message) => {
    const { lock, token, waitedMs } = message as GrantMessage
    hear({ event: 'grant', lock, token, waitedMs })
  })
  subscribe('holdfast:release', (message) => {
    const { lock, token, heldMs } = message as ReleaseMessage
    hear({ event: 'release', lock, token, heldMs })
  })
  subscribe('holdfast:loss', (message) => {
    const { lock, token, error } = message as LossMessage
    hear({ event: 'loss', lock, token, endedBy: endedByOf(error) ?? 'unknown' })
  })
  return ({ kind, lock }) => {
    if (kind === 'renewal_late' || kind === 'unreachable' || kind === 'recovered') hear({ event: kind, lock })
  }
}

interface RunningWork {
  readonly locks: readonly Lock[]
  resolve(): void
  reject(error: Error): void
  closeInside(): void
}

class Cell {
  readonly #name: string
  readonly #recipe: Start['recipe']
  readonly #client: LockClient
  #session: LockSession | null = null
  #work: RunningWork | null = null
  readonly #stopper = new AbortController()

  constructor(name: string, start: Start) {
    this.#name = name
    this.#recipe = start.recipe
    const onTrouble =
      start.recipe === 'listen' ? listen((event) => this.#report({ report: 'heard', ...event })) : undefined
    this.#client = clientFor(start, onTrouble)
    this.#run(start).then(
      () => this.#report({ report: 'settled', code: null }),
      (error: unknown) => this.#report({ report: 'settled', code: codeOf(error) }),
    )
  }

  obey(line: Exclude<Command, { command: 'start' | 'shiftClock' }>): void {
    switch (line.command) {
      case 'check':
        return void this.#check()
      case 'return':
        return this.#work?.resolve()
      case 'throw':
        return this.#work?.reject(workFailure)
      case 'stop':
        return this.#stopper.abort()
      case 'close':
        return this.#close(line.timeoutMs)
      case 'closeInside':
        return this.#work?.closeInside()
      case 'closeSession':
        return void this.#session?.close().then(() => this.#report({ report: 'closed' }))
    }
  }

  async #check(): Promise<void> {
    if (this.#recipe === 'listen')
      return this.#report({ report: 'checked', reachable: await this.#client.isReachable() })
    const held = this.#work?.locks.every((lock) => lock.remainingMs() > 0) ?? false
    this.#report({ report: 'checked', held })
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
    const work = ({ lock }: { lock: Lock }): Promise<void> => this.#hold({ locks: [lock], signal: lock.signal })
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
      case 'tryLock': {
        const { ran } = await client.tryWithLock(name, options, work)
        if (!ran) throw busyLock
        return undefined
      }
      case 'withLocks':
        return client.withLocks(start.locks ?? [], { ttlMs }, (held) => this.#hold(held))
      case 'inspect':
      case 'list':
      case 'observe':
      case 'watch':
        return this.#read(recipe, start)
      case 'listen':
        this.#report({ report: 'listening' })
        return new Promise(() => {})
      case 'schedule':
      case 'partitions':
        throw new Error(`this adapter lacks the recipe ${recipe}`)
    }
  }

  async #read(recipe: 'inspect' | 'list' | 'observe' | 'watch', { lock: name, prefix, after }: Start): Promise<void> {
    const client = this.#client
    const { signal } = this.#stopper
    switch (recipe) {
      case 'observe':
        for await (const leader of client.observe(name, { signal }))
          this.#report({ report: 'leader', token: leader?.token ?? null, value: leader?.value ?? null })
        return
      case 'watch':
        for await (const event of client.watch(prefix === true ? { prefix: name } : name, { after, signal }))
          this.#report(reportOf(event))
        return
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
    }
  }

  #hold({ locks, signal }: { locks: readonly Lock[]; signal: AbortSignal }): Promise<void> {
    const [{ token, sequence }] = locks as readonly [Lock]
    this.#report({ report: 'started', token, sequence, tokens: locks.map((lock) => lock.token) })
    const onAbort = (): void => {
      const { reason } = signal
      this.#report({ report: 'stopped', code: codeOf(reason), endedBy: endedByOf(reason) })
    }
    signal.addEventListener('abort', onAbort)
    const closeInside = AsyncResource.bind(() => this.#close())
    return new Promise<void>((resolve, reject) => (this.#work = { locks, resolve, reject, closeInside })).finally(() =>
      signal.removeEventListener('abort', onAbort),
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
console.log(
  JSON.stringify({ recipes, features: [...features, 'tryLock', 'withLocks', 'observe', 'watch', 'listener', 'hints'] }),
)
for await (const text of createInterface({ input: process.stdin })) {
  const line: Line<Command> = JSON.parse(text)
  if (line.command === 'start') cells.set(line.cell, new Cell(line.cell, line))
  else if (line.command === 'shiftClock') shiftClock(line.byMs)
  else cells.get(line.cell)?.obey(line)
}
process.exit()
