// The adapter for the Node.js client. README.md describes the protocol.
import { AsyncResource } from 'node:async_hooks'
import { subscribe } from 'node:diagnostics_channel'
import { createInterface } from 'node:readline'
import { isHoldfastError, LockClient } from '../../../src/client/index.ts'
import type {
  ClientLock,
  GrantMessage,
  HolderView,
  LockSession,
  LockSummary,
  LossMessage,
  QueuePosition,
  ReleaseMessage,
  Trouble,
  ViewChange,
  ViewedHolder,
  WatchEvent,
} from '../../../src/client/index.ts'
import type { HeldLock } from '../../../src/client/leases/lock.ts'
import { clusterFeatures, features, recipes } from './protocol.ts'
import type { ChangeReport, Command, EventReport, Line, ListedLock, ListenerReport, Report, Start } from './protocol.ts'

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

/** A revoked lease has time left, but its work must no longer rely on it. */
function isReliable(lease: ClientLock | LockSession): boolean {
  return lease.remainingMs() > 0 && endedByOf(lease.signal.reason) !== 'revoked'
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

function viewed({ lock, token, metadata, revoked }: ViewedHolder) {
  return { lock, token, metadata, revoked }
}

function changeReportOf(change: ViewChange): ChangeReport {
  if ('holder' in change) return { report: 'change', type: change.type, ...viewed(change.holder) }
  return { report: 'change', type: change.type }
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

interface Held {
  readonly locks: readonly ClientLock[]
  readonly signal: AbortSignal
  /** Only for `runInSession`. */
  readonly session?: LockSession
}

interface RunningWork extends Held {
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
  #view: HolderView | null = null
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
      case 'setMetadata':
        return this.#update((lock) => lock.setMetadata(line.metadata))
      case 'proclaim':
        // The work of `lead` has no election object, so this calls what `ClientElection.proclaim` calls.
        return this.#update((lock) => (lock as HeldLock).proclaimValue(line.value, {}))
      case 'closeInside':
        return this.#work?.closeInside()
      case 'closeSession':
        return void this.#session?.close().then(() => this.#report({ report: 'closed' }))
    }
  }

  async #check(): Promise<void> {
    if (this.#recipe === 'listen')
      return this.#report({ report: 'checked', reachable: await this.#client.isReachable() })
    if (this.#view !== null)
      return this.#report({ report: 'viewed', synced: this.#view.isSynced, holders: this.#view.holders().map(viewed) })
    const { locks = [], session } = this.#work ?? {}
    const leases = locks.length > 0 || session === undefined ? locks : [session]
    this.#report({ report: 'checked', held: leases.length > 0 && leases.every(isReliable) })
  }

  #update(send: (lock: ClientLock) => Promise<void>): void {
    Promise.all(this.#work?.locks.map(send) ?? []).then(
      () => this.#report({ report: 'updated', code: null }),
      (error: unknown) => this.#report({ report: 'updated', code: codeOf(error) }),
    )
  }

  #close(timeoutMs?: number): void {
    void this.#client.close({ timeoutMs }).then(() => this.#report({ report: 'closed' }))
  }

  async #run(start: Start): Promise<unknown> {
    const { recipe, lock: name, ttlMs, maxHoldMs, mode, limit, value, metadata } = start
    const client = this.#client
    const onError = (error: unknown): void => this.#report({ report: 'error', code: codeOf(error) })
    if (recipe === 'runInSession') return this.#runInSession(start, onError)
    if (start.session !== undefined) this.#session = await sessionFor(client, start.session, ttlMs)
    const holder: Pick<LockSession, 'acquire' | 'withLock' | 'lead'> = this.#session ?? client
    const onQueued = (queued: QueuePosition): void => this.#report({ report: 'queued', ...queued })
    const options = {
      maxHoldMs,
      metadata,
      ...(this.#session === null && { ttlMs }),
      ...(start.reportQueue === true && { onQueued }),
    }
    const work = ({ lock }: { lock: ClientLock }): Promise<void> => this.#hold({ locks: [lock], signal: lock.signal })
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
      case 'view':
        return this.#follow(start)
      case 'listen':
        this.#report({ report: 'listening' })
        return new Promise(() => {})
      case 'schedule':
      case 'partitions':
        throw new Error(`this adapter lacks the recipe ${recipe}`)
    }
  }

  #runInSession(
    { lock, member, metadata, ttlMs, maxHoldMs, session: name }: Start,
    onError: (error: unknown) => void,
  ): Promise<void> {
    const options = { ttlMs, maxHoldMs, metadata, onError, signal: this.#stopper.signal }
    const work = (session: LockSession, locks: readonly ClientLock[]): Promise<void> => {
      this.#session = session
      if (name !== undefined) sessions.set(name, Promise.resolve(session))
      return this.#hold({ locks, signal: session.signal, session })
    }
    if (member !== true) return this.#client.runInSession(options, (session) => work(session, []))
    return this.#client.runInSession({ ...options, member: lock }, (session) => work(session, [session.member]))
  }

  async #follow({ lock: name, prefix }: Start): Promise<void> {
    this.#view = await this.#client.view(prefix === true ? { prefix: name } : name, {
      signal: this.#stopper.signal,
      onChange: (change) => this.#report(changeReportOf(change)),
    })
    this.#report({ report: 'viewing' })
    await this.#view.closed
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

  #hold(held: Held): Promise<void> {
    const { locks, signal, session } = held
    const { token = 0, sequence = 0 } = locks[0] ?? {}
    const tokens = locks.map((lock) => lock.token)
    this.#report({ report: 'started', token, sequence, tokens, ...(session && { session: session.id }) })
    const onAbort = (): void => {
      const { reason } = signal
      this.#report({ report: 'stopped', code: codeOf(reason), endedBy: endedByOf(reason) })
    }
    signal.addEventListener('abort', onAbort)
    const closeInside = AsyncResource.bind(() => this.#close())
    return new Promise<void>((resolve, reject) => (this.#work = { ...held, resolve, reject, closeInside })).finally(
      () => signal.removeEventListener('abort', onAbort),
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
// The client reads no notices, because its multiplexed connection carries the hints.
console.log(
  JSON.stringify({ recipes, features: [...features, ...clusterFeatures.filter((name) => name !== 'notices')] }),
)
for await (const text of createInterface({ input: process.stdin })) {
  const line: Line<Command> = JSON.parse(text)
  if (line.command === 'start') cells.set(line.cell, new Cell(line.cell, line))
  else if (line.command === 'shiftClock') shiftClock(line.byMs)
  else cells.get(line.cell)?.obey(line)
}
process.exit()
