// One run of a key transaction against this node's lock table. The draft records the state of every lock that the body
// touches and the changes that it would make, which together become a `changeLocks` command. It changes nothing itself.
import { isLockName } from '../../api/formats.ts'
import { asLockName } from '../../base/ids.ts'
import type { ProblemDetails } from '../../api/problem.ts'
import type { LockName } from '../../base/ids.ts'
import type { KeyChange, KeyCondition, KeyState, KeyStep } from '../../lockfsm/state/command.ts'
import type { LockState } from '../../lockfsm/state/state.ts'
import { heldForMs, keyTtlMaxMs, readKey } from '../../lockfsm/views/keys.ts'
import type { KeyView } from '../../lockfsm/views/keys.ts'
import { InvalidRequest, ProblemError, shorten } from '../core/rejections.ts'

/** With these limits, the command of a transaction fits into one log entry. */
export const keyLimits = {
  keysMax: 128,
  valueBytesMax: 4096,
  /** The total size of the values that one transaction writes. */
  writtenBytesMax: 128 * 1024,
  ttlMaxMs: keyTtlMaxMs,
} as const

/**
 * A synchronous view of the lock table that sees its own writes. Values have one character per byte (latin1). A method
 * that throws fails the whole transaction, even if the body catches the exception.
 */
export interface Keys {
  /**
   * Undefined if the lock is free. `value` is undefined if the lock is not held as a key, or if the caller may not
   * release the key. `token` is present only with the value of a committed key that has never had another one.
   */
  get(name: string): { readonly value: string | undefined; readonly token: number | undefined } | undefined
  /** The remaining TTL: undefined if the lock is free, and Infinity without a TTL. It may cost an extra log entry. */
  ttlMs(name: string): number | undefined
  /** Creates or overwrites a key. `ttlMs` is Infinity for none; `keep` keeps the deadline, and a new key gets none. */
  set(name: string, value: string, ttlMs: number | 'keep'): void
  /** Sets the TTL, or removes it with Infinity. A TTL of 0 or less deletes the key. False if the lock is free. */
  expire(name: string, ttlMs: number): boolean
  /** False if the lock is free or is not held as a key. */
  delete(name: string): boolean
}

export interface DraftRules {
  /** Asked before a lock is first read, so that the body cannot act on a state that its caller may not see. */
  denialToTouch(lock: LockName): ProblemDetails | null
  /** Whether the caller may see the value of a key that `identity` owns. */
  maySeeValue(name: LockName, identity: string | null): boolean
  /** If given, only the keys that held these locks in an earlier run can be deleted. */
  readonly deletable: readonly KeyCondition[] | null
  /** Whether a revoked key shows no value and cannot be extended. */
  readonly hidesRevoked: boolean
}

const nameRule = 'must be 1 to 512 bytes of UTF-8 without control characters or byte order marks, and not "." or ".."'

interface Entry extends KeyView {
  readonly lock: LockName
  change: KeyChange | null
}

export class KeyDraft implements Keys {
  /** The first rejection that a method has thrown. */
  rejection: ProblemError | null = null
  /** Whether the body has seen a value that depends on the table's time. */
  hasReadTime = false
  readonly #table: LockState
  readonly #rules: DraftRules
  readonly #entries = new Map<string, Entry>()

  constructor(table: LockState, rules: DraftRules) {
    this.#table = table
    this.#rules = rules
  }

  get(name: string): ReturnType<Keys['get']> {
    const entry = this.#touch(name)
    if (!exists(entry)) return undefined
    const { lock, state, key, identity, change } = entry
    const written = change === null || change.kind === 'delete' ? null : change.value
    if (written !== null) return { value: written, token: undefined }
    if (key === undefined || this.#isHidden(entry) || !this.#rules.maySeeValue(lock, identity))
      return { value: undefined, token: undefined }
    return { value: key.value, token: key.isOverwritten ? undefined : tokenOf(state) }
  }

  ttlMs(name: string): number | undefined {
    const entry = this.#touch(name)
    if (!exists(entry)) return undefined
    const written = writtenTtl(entry)
    if (written !== 'keep') return written ?? Infinity
    const leftMs = heldForMs(this.#table, entry.lock)
    this.hasReadTime ||= leftMs !== Infinity
    return leftMs
  }

  set(name: string, value: string, ttlMs: number | 'keep'): void {
    const entry = this.#touchWritable(name)
    if (value.length > keyLimits.valueBytesMax)
      this.#fail(new InvalidRequest('value', `must be at most ${keyLimits.valueBytesMax} bytes`))
    const ttl = ttlMs === 'keep' ? writtenTtl(entry) : this.#checkTtl(ttlMs)
    entry.change =
      exists(entry) && entry.change?.kind !== 'create'
        ? { kind: 'update', value: value === entry.key?.value ? null : value, ttlMs: ttl }
        : { kind: 'create', value, ttlMs: ttl === 'keep' ? null : ttl }
  }

  expire(name: string, ttlMs: number): boolean {
    const entry = this.#touchWritable(name)
    const { change } = entry
    if (ttlMs <= 0) return this.delete(name)
    const ttl = this.#checkTtl(ttlMs)
    if (!exists(entry) || this.#isHidden(entry)) return false
    entry.change =
      change?.kind === 'create'
        ? { kind: 'create', value: change.value, ttlMs: ttl }
        : { kind: 'update', value: change?.kind === 'update' ? change.value : null, ttlMs: ttl }
    return true
  }

  delete(name: string): boolean {
    const entry = this.#touch(name)
    const { lock, state } = entry
    if (state === 'native' || !exists(entry)) return false
    const isSameKey = (earlier: KeyCondition): boolean =>
      earlier.lock === lock && tokenOf(earlier.expected) === tokenOf(state)
    if (this.#rules.deletable?.some(isSameKey) === false) return false
    entry.change = state === 'free' ? null : { kind: 'delete' }
    return true
  }

  /** The conditions and changes so far. */
  steps(): readonly KeyStep[] {
    const steps: KeyStep[] = []
    for (const { lock, state, change } of this.#entries.values()) steps.push({ lock, expected: state, change })
    return steps
  }

  #isHidden({ isRevoked }: Entry): boolean {
    return isRevoked && this.#rules.hidesRevoked
  }

  #touch(name: string): Entry {
    const known = this.#entries.get(name)
    if (known !== undefined) return known
    if (!isLockName(name)) this.#fail(new InvalidRequest('key', nameRule))
    if (this.#entries.size >= keyLimits.keysMax)
      this.#fail(new InvalidRequest('keys', `a command, script or transaction may use at most ${keyLimits.keysMax}`))
    const lock = asLockName(name)
    const denial = this.#rules.denialToTouch(lock)
    if (denial !== null) this.#fail(new ProblemError(denial))
    const { state, key, identity, isRevoked } = readKey(this.#table, lock)
    const entry: Entry = { lock, state, key, identity, isRevoked, change: null }
    this.#entries.set(name, entry)
    return entry
  }

  #touchWritable(name: string): Entry {
    const entry = this.#touch(name)
    if (entry.state !== 'native') return entry
    const detail = `nothing was done: lock ${JSON.stringify(shorten(name))} is unavailable and is not a Redis key, so it cannot be written`
    return this.#fail(new ProblemError({ code: 'lock_held', detail }))
  }

  /** Returns the TTL as a command carries it. */
  #checkTtl(ttlMs: number): number | null {
    if (ttlMs === Infinity) return null
    if (Number.isInteger(ttlMs) && ttlMs >= 1 && ttlMs <= keyLimits.ttlMaxMs) return ttlMs
    return this.#fail(
      new InvalidRequest('ttl', `must be a whole number of milliseconds from 1 to ${keyLimits.ttlMaxMs}`),
    )
  }

  #fail(rejection: ProblemError): never {
    this.rejection ??= rejection
    throw rejection
  }
}

/**
 * Checks the changes of a body that has ended, because a script may create a key first and give it a TTL afterwards.
 * Throws InvalidRequest.
 */
export function checkChanges(steps: readonly KeyStep[], requiresTtl: boolean): void {
  let bytes = 0
  for (const { lock, change } of steps) {
    if (change === null || change.kind === 'delete') continue
    bytes += change.value?.length ?? 0
    if (requiresTtl && change.ttlMs === null)
      throw new InvalidRequest('ttl', `is required on this node, but key ${JSON.stringify(shorten(lock))} has none`)
  }
  if (bytes > keyLimits.writtenBytesMax)
    throw new InvalidRequest('value', `a script or transaction may write at most ${keyLimits.writtenBytesMax} bytes`)
}

function exists({ state, change }: Entry): boolean {
  return change === null ? state !== 'free' : change.kind !== 'delete'
}

function writtenTtl({ change }: Entry): number | null | 'keep' {
  return change === null || change.kind === 'delete' ? 'keep' : change.ttlMs
}

function tokenOf(state: KeyState): number | undefined {
  return typeof state === 'string' ? undefined : state.token
}
