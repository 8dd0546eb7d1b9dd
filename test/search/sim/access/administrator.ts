// Draws the identities of a seed, and their changes: it replaces roles, and adds, revokes and removes keys. Some keys expire.
import type { AccessFile } from '../../../../src/access/access-file.ts'
import { createKey } from '../../../../src/access/access-keys.ts'
import type { Random } from '../../../support/random.ts'
import type { ApiRequest } from '../machines/api.ts'
import { randomBytesFrom, startsAt } from '../service/cluster.ts'
import { noRole } from './policy.ts'
import type { AccessKey, Policy, Role } from './policy.ts'
import { scopes } from './secrets.ts'

/** One name is a prefix of another. */
const identities = ['ann', 'anna', 'bob', 'eve', 'max']

export class Administrator {
  /** The newest policy, which the cluster may not have yet. */
  policy: Policy
  /** All keys that callers ever had. */
  readonly issued: AccessKey[] = []
  /** The administrator's own key, which never changes. */
  readonly key: string
  readonly #random: Random

  constructor(random: Random) {
    this.#random = random
    const own = { ...this.#createKey('root', 0), expiresAt: Infinity }
    this.key = own.key
    this.issued.push(...identities.map((identity) => this.#createKey(identity, 0)))
    const roles = Object.fromEntries(identities.map((identity) => [identity, this.#drawRole()]))
    this.policy = { roles: { ...roles, root: { ...noRole, administer: true } }, keys: [own, ...this.issued] }
  }

  get file(): AccessFile {
    const { roles, keys } = this.policy
    const keysOf = (name: string) =>
      keys
        .filter(({ identity }) => identity === name)
        .map(({ id, sha256, revoked, expiresAt }) => ({
          id,
          sha256,
          revoked,
          ...(expiresAt < Infinity && { expires: new Date(startsAt + expiresAt).toISOString() }),
        }))
    return {
      identities: Object.fromEntries(
        Object.entries(roles).map(([name, role]) => [name, { ...role, keys: keysOf(name) }]),
      ),
    }
  }

  /** Changes `policy`. Returns a request that makes the same change, and that is safe to retry. */
  change(now: number): ApiRequest {
    const random = this.#random
    const { roles, keys } = this.policy
    const identity = random.pick(identities)
    const own = keys.filter((key) => key.identity === identity)
    if (own.every(({ revoked, expiresAt }) => revoked || expiresAt <= now) || random.chance(0.1)) {
      const key = this.#createKey(identity, now)
      this.issued.push(key)
      this.policy = { roles, keys: [...keys, key] }
      return { operation: 'applyIdentities', body: { ...this.file, prune: true } }
    }
    if (random.chance(0.6)) {
      const role = this.#drawRole()
      this.policy = { roles: { ...roles, [identity]: role }, keys }
      return { operation: 'setIdentity', params: { identity }, body: role }
    }
    const key = random.pick(own)
    if (random.chance(0.3)) {
      this.policy = { roles, keys: keys.filter((other) => other !== key) }
      return { operation: 'removeCredentials', body: { target: key.id } }
    }
    const target = random.pick([key.id, identity])
    const isTarget = (each: AccessKey): boolean => each.id === target || each.identity === target
    this.policy = { roles, keys: keys.map((each) => (isTarget(each) ? { ...each, revoked: true } : each)) }
    return { operation: 'revokeCredentials', body: { target } }
  }

  #drawRole(): Role {
    const random = this.#random
    const some = (counts: readonly number[]): readonly string[] => [
      ...new Set(Array.from({ length: random.pick(counts) }, () => random.pick(scopes))),
    ]
    return {
      read: some([0, 1]),
      hold: some([0, 1, 2, 2, 3]),
      operate: some([0, 0, 1]),
      administer: random.chance(0.08),
    }
  }

  #createKey(identity: string, now: number): AccessKey {
    const expiresAt = this.#random.chance(0.3) ? Math.ceil(now) + this.#random.whole(2000, 20_000) : Infinity
    return { identity, expiresAt, revoked: false, ...createKey(randomBytesFrom(this.#random)) }
  }
}
