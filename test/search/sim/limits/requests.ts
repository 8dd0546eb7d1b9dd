// Draws requests with extreme values for every operation that stores something. Most of them refer to the locks, sessions and
// runs that exist, because a rejected request stores little.
import { limits } from '../../../../src/api/limits.ts'
import { holdersIn } from '../../../../src/lockfsm/rules/holders.ts'
import type { LockState } from '../../../../src/lockfsm/state/state.ts'
import { keyLimits } from '../../../../src/service/redis/key-draft.ts'
import type { Keys } from '../../../../src/service/redis/key-transaction.ts'
import type { Random } from '../../../support/random.ts'
import { operations } from '../machines/api.ts'
import type { ApiRequest, OperationName } from '../machines/api.ts'
import type { Schema } from '../service/request.ts'
import { ExtremeValues } from './values.ts'

/** The other administrative operations change the members, or store no input. */
const identityOperations: readonly OperationName[] = ['addKey', 'setIdentity', 'rotateKey']

export const storingOperations = (Object.keys(operations) as OperationName[]).filter(
  (name) => 'command' in operations[name] || 'compose' in operations[name] || identityOperations.includes(name),
)

/** These create what the others refer to, and have the most fields. */
const creatingOperations: readonly OperationName[] = ['acquireLock', 'acquireLock', 'acquireLocks', 'openSession']
/** These leave records of their own, such as that of a failed run. */
const endingOperations: readonly OperationName[] = ['releaseLock', 'releaseLock', 'revokeLock', 'breakLock']
/** The service limits the name of a group to 256 bytes, which its schema does not say. */
const longestGroups = ['x'.repeat(256), '😀'.repeat(64)]

export class ExtremeRequests {
  readonly #random: Random
  readonly #values: ExtremeValues
  readonly identities: readonly string[]

  constructor(random: Random) {
    this.#random = random
    this.#values = new ExtremeValues(random)
    const params: Schema = operations.addKey.params ?? {}
    this.identities = Array.from({ length: 2 }, () => this.#values.text(params.properties?.['identity'] ?? {}))
  }

  next(table: LockState): ApiRequest {
    const random = this.#random
    const operation = random.pick(
      random.pick([creatingOperations, creatingOperations, endingOperations, storingOperations, storingOperations]),
    )
    const known = this.#knownFields(table, operation)
    const part = (name: 'params' | 'query' | 'body') => {
      const schema = operations[operation][name]
      return schema && { [name]: this.#values.draw(schema, known) }
    }
    const request: ApiRequest = { operation, ...part('params'), ...part('query'), ...part('body') }
    // The HTTP server enforces this limit, and not the service.
    return Buffer.byteLength(JSON.stringify(request.body ?? {})) <= limits.bodyBytesMax ? request : this.next(table)
  }

  /** Returns a transaction that writes as many Redis keys, or as large ones, as it may. */
  nextTransaction(): (keys: Keys) => void {
    const random = this.#random
    const { keysMax, valueBytesMax, writtenBytesMax, ttlMaxMs } = keyLimits
    const count = random.pick([1, 1, writtenBytesMax / valueBytesMax, keysMax])
    const names = Array.from({ length: count }, () => this.#values.text({ format: 'lock-name' }))
    const value = random.pick(['', '\0', 'x', '\xff']).repeat(Math.min(valueBytesMax, writtenBytesMax / count))
    const ttlMs = random.pick([1, ttlMaxMs, Infinity])
    return (keys) => {
      for (const name of names) keys.set(name, value, ttlMs)
    }
  }

  #knownFields(table: LockState, operation: OperationName): Readonly<Record<string, unknown>> {
    const random = this.#random
    const oneOf = <Item>(items: readonly Item[]): Item | undefined =>
      items.length === 0 ? undefined : random.pick(items)
    const grants = [...table.locks.values()].flatMap(holdersIn).filter(({ options }) => options.key === undefined)
    const attempts = grants.filter(({ options }) => options.once !== null)
    const grant = (random.chance(0.6) ? oneOf(attempts) : undefined) ?? oneOf(grants)
    const [jobName, job] = oneOf([...table.jobs.byName]) ?? []
    const anySession = oneOf([...table.sessions.values()])?.id ?? null
    const isAboutJob = ['forgetRuns', 'retryRun', 'runNow'].includes(operation)
    const isNew = creatingOperations.includes(operation) && random.chance(0.7)
    const scopes = (): readonly string[] => [this.#values.text({ format: 'lock-name' })]
    return {
      lock: isNew ? undefined : isAboutJob ? jobName : grant?.lock.name,
      token: grant?.token,
      session: grant?.session?.id ?? (operation.startsWith('release') ? null : anySession),
      // A run excludes the other modes.
      ...(random.chance(0.7) && { mode: null, permits: null, limit: null }),
      run: oneOf([...(job?.runsByName.keys() ?? [])]),
      ...(operation === 'acquireLocks' && !isNew && grant && { locks: this.#multiLockWith(grant.lock.name) }),
      ...(operation === 'rotateKey' && { identity: random.pick(this.identities), graceMs: limits.pauseMaxMs }),
      ...(operation === 'nextRun' && { cron: '0 * * * *'.padStart(limits.cronMax - 1, '0,'), timeZone: 'UTC' }),
      ...(operation === 'heartbeat' && {
        group: random.pick(longestGroups),
        count: random.pick([1, 20]),
        names: null,
        running: null,
        stopped: null,
        hung: null,
      }),
      ...(identityOperations.includes(operation) && {
        read: scopes(),
        hold: scopes(),
        operate: scopes(),
        subjects: null,
      }),
      ...(operation === 'releaseLocks' && {
        locks: grants.slice(-limits.locksPerRequestMax).map(({ lock, token }) => ({ lock: lock.name, token })),
      }),
      expires: '9999-12-31',
    }
  }

  #multiLockWith(busy: string): readonly string[] {
    const others = Array.from({ length: limits.locksPerRequestMax - 1 }, () =>
      this.#values.text({ format: 'lock-name' }),
    )
    return [...others, busy]
  }
}
