// A job of a Redis client. It sets one or two keys if they are free, extends them and reads their TTL, and then deletes
// or shortens them, removes their TTL for a while, or dies. Every call goes through the real key transactions of a
// random node, and the keys contend with the native grants of the other jobs, which may also break or revoke them. If
// the client has an identity, its keys have an owner and count toward its quotas.
import { assert } from '../../../../src/base/assert.ts'
import type { LockName, Token } from '../../../../src/base/ids.ts'
import type { Keys, TransactionResult, WatchedKey } from '../../../../src/service/redis/key-transaction.ts'
import { exclusive } from '../../linearizability/lock-model.ts'
import { sleep, start } from '../engine/task.ts'
import type { Task } from '../engine/task.ts'
import { ScriptError } from '../machines/frontend.ts'
import { Caller } from './caller.ts'
import type { JobDeps } from './job.ts'

interface HeldKey {
  readonly lock: LockName
  readonly token: Token
  /** The virtual time until which the client relies on the key. */
  until: number
}

export class KeyJob {
  readonly #deps: JobDeps
  readonly #caller: Caller
  readonly #ttlMs: number
  /** The value of this job's keys. It names their identity, if they have one. */
  readonly #value: string
  /** An abandoned extension can still set its TTL. The Redis port would drop it, but only `--redis` runs that port. */
  #hasAbandonedExtension = false

  constructor(deps: JobDeps) {
    this.#deps = deps
    this.#caller = new Caller(deps)
    this.#value = deps.identity === null ? deps.name : `${deps.name} of ${deps.identity}`
    this.#ttlMs = deps.random.whole(1, deps.random.chance(0.3) ? 100 : 2 * deps.style.ttlMs[1])
  }

  *run(): Task {
    const { random, style, timeline, locks } = this.#deps
    const held = yield* this.#acquire([...new Set([random.pick(locks), random.pick(locks)].slice(random.whole(0, 1)))])
    for (let left = held.length === 0 ? 0 : random.whole(0, 3); left > 0; left--) {
      yield* sleep(timeline, Math.min(this.#ttlMs, random.exponential(style.holdMs)))
      // Concurrent transactions start from the same state of a key, so one of them must run again.
      if (random.chance(style.duplicateChance)) yield* this.#extendTwice(held)
      yield* random.chance(0.5) ? this.#extend(held) : this.#readTtl(random.pick(held))
    }
    for (const key of held) {
      if (random.chance(style.duplicateChance)) start(this.#release(key))
      if (random.chance(0.2)) yield* this.#holdWithoutTtl(key)
      else if (random.chance(0.7)) yield* this.#release(key)
      else if (random.chance(0.6)) yield* this.#shorten(key)
    }
  }

  *#acquire(names: readonly LockName[]): Task<readonly HeldKey[]> {
    const { history, checks, shared, timeline, clockRate, name: client } = this.#deps
    const called = history.acquireAll(names)
    const sentAt = timeline.now
    const result = yield* this.#transact((keys) => {
      const busy = names.find((name) => this.#get(keys, name) !== undefined)
      if (busy === undefined) for (const name of names) keys.set(name, this.#value, this.#ttlMs)
      return busy
    })
    if (result.kind === 'failed') checks.responses.definitelyNotDone(client, 'an error')
    if (result.kind !== 'done') return []
    if (result.value !== undefined) {
      checks.responses.definitelyNotDone(client, 'busy')
      called.refused(result.value)
      return []
    }
    const held = names.map((lock) => ({ lock, token: checks.lifetimes.tokenOfKey(client, lock), until: 0 }))
    called.granted(held.map(({ token }) => token))
    for (const key of held) {
      const { lock, token } = key
      shared.grants++
      shared.tokens.set(lock, token)
      this.#rely(key, sentAt, this.#ttlMs)
      history.endsBy(lock, token, () => key.until)
      const until = (): number => (shared.broken.has(token) ? 0 : key.until)
      if (clockRate !== null) checks.exclusion.begin({ client, lock, token, share: exclusive, until })
    }
    return held
  }

  /** Like some real scripts, this fails if a key is lost, and ignores the results of the extensions. */
  *#extend(held: readonly HeldKey[]): Task {
    const sentAt = this.#deps.timeline.now
    const result = yield* this.#transact((keys) => {
      if (!held.every((key) => this.#isMine(keys, key))) throw new ScriptError('a key is lost')
      for (const { lock } of held) keys.expire(lock, this.#ttlMs)
    })
    if (result.kind === 'unknown') this.#hasAbandonedExtension = true
    if (result.kind === 'done') for (const key of held) this.#rely(key, sentAt, this.#ttlMs)
  }

  *#extendTwice(held: readonly HeldKey[]): Task {
    let running = 2
    yield (resume) => {
      for (const extension of [this.#extend(held), this.#extend(held)])
        start(extension, () => --running === 0 && resume())
    }
  }

  *#readTtl(key: HeldKey): Task {
    const { history, timeline } = this.#deps
    const { lock, token } = key
    const called = history.beginRead(lock)
    const sentAt = timeline.now
    const result = yield* this.#transact((keys) => (keys.get(lock)?.token === token ? keys.ttlMs(lock) : undefined))
    if (result.kind !== 'done') return
    called.answered({ kind: 'check', token, result: result.value !== undefined })
    if (result.value !== undefined) this.#rely(key, sentAt, result.value)
  }

  /** Nothing else would end a key without a TTL, so the client retries its release until it gets a response. */
  *#holdWithoutTtl(key: HeldKey): Task {
    const { random, timeline, style } = this.#deps
    const sentAt = timeline.now
    const holdMs = random.exponential(style.holdMs) + Math.min(this.#ttlMs, 2000)
    const result = yield* this.#transact((keys) => this.#isMine(keys, key) && keys.expire(key.lock, Infinity))
    const validForMs = this.#hasAbandonedExtension ? Math.min(holdMs, this.#ttlMs) : holdMs
    if (result.kind === 'done' && result.value) this.#rely(key, sentAt, validForMs)
    yield* sleep(timeline, holdMs)
    while (!(yield* this.#release(key))) yield* sleep(timeline, 1000)
  }

  /** Returns whether the key is known to be gone. */
  *#release(key: HeldKey): Task<boolean> {
    const { history, checks, name: client } = this.#deps
    const { lock, token } = key
    const released = history.release(lock, token)
    const read = history.beginRead(lock)
    checks.exclusion.end({ client, lock, token })
    const result = yield* this.#changeIfMine(key, (keys) => keys.delete(lock))
    if (result.kind !== 'done') return false
    // A break is recorded as the same release, so a release that did nothing counts only as a read.
    if (result.value) released.answered({ kind: 'release', token, result: 'released' })
    else read.answered({ kind: 'check', token, result: false })
    checks.guarantees.released(token)
    return true
  }

  *#shorten(key: HeldKey): Task {
    const ttlMs = this.#deps.random.whole(1, 500)
    key.until = Math.min(key.until, this.#deps.timeline.now)
    yield* this.#changeIfMine(key, (keys) => keys.expire(key.lock, ttlMs))
  }

  /** Libraries compare the value in a script, or between `WATCH` and `EXEC`. */
  *#changeIfMine(key: HeldKey, change: (keys: Keys) => boolean): Task<TransactionResult<boolean>> {
    const { random, timeline, style } = this.#deps
    if (random.chance(0.6)) return yield* this.#transact((keys) => this.#isMine(keys, key) && change(keys))
    const watched = yield* this.#caller.watchKey(key.lock)
    if (watched.kind !== 'done') return watched
    const isMine = yield* this.#transact((keys) => this.#isMine(keys, key))
    if (isMine.kind !== 'done' || !isMine.value) return isMine
    yield* sleep(timeline, random.exponential(style.holdMs))
    return yield* this.#transact(change, watched.value)
  }

  #isMine(keys: Keys, { lock, token }: HeldKey): boolean {
    const key = this.#get(keys, lock)
    if (key?.value !== this.#value) return false
    assert(key.token === token, () => `S2: the key with token ${token} reports token ${key.token}`)
    return true
  }

  /** A client without an identity calls a service without an access file, which shows it every value. */
  #get(keys: Keys, lock: LockName): ReturnType<Keys['get']> {
    const key = keys.get(lock)
    const { identity } = this.#deps
    const [, owner] = key?.value?.split(' of ') ?? []
    assert(
      identity === null || owner === undefined || owner === identity,
      () => `owners: ${identity} has read the value of a key of ${owner}`,
    )
    return key
  }

  #rely(key: HeldKey, sentAt: number, validForMs: number): void {
    key.until = Math.max(key.until, this.#deps.trackGuarantee({ token: key.token, session: null, sentAt, validForMs }))
  }

  #transact<T>(body: (keys: Keys) => T, watched?: readonly WatchedKey[]) {
    const { random, style, name: owner } = this.#deps
    return this.#caller.transact({
      owner,
      body,
      watched,
      timeoutMs: random.chance(0.3) ? random.pick(style.timeoutMs) : 10_000,
    })
  }
}
