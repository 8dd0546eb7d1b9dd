// Whether a caller may make a call, and if not, why: all the rules, as a function of their facts.
import type { Standing } from '../../access/access.ts'
import type { Identity } from '../../access/policy.ts'
import type { Right, Rights } from '../../access/rights.ts'
import type { ProblemDetails } from '../problem.ts'
import type { RightNeeded } from './needs.ts'

const scopesNamedMax = 5

/** Null if the call may be made. `hasOwnerless`: whether anything is left that was taken without an identity. */
export function objectionTo<Asked>(
  standing: Standing,
  { needs, asked, hasOwnerless }: { needs: RightNeeded<Asked>; asked: Asked; hasOwnerless: () => boolean },
): ProblemDetails | null {
  if (standing.kind === 'proven' || (standing.kind === 'revoked' && needs.only === 'ends')) {
    const lacking = lackOf(standing.identity.rights, needs, asked)
    return lacking === null ? null : forbidden(standing.identity, needs.right, lacking)
  }
  // The lock table lets it touch nothing else.
  if (standing.kind === 'none' && needs.only !== undefined && hasOwnerless()) return null
  return unproven(standing)
}

export function unproven({ kind, why }: Exclude<Standing, { kind: 'proven' }>): ProblemDetails {
  return { code: kind === 'unchecked' ? 'overloaded' : 'unauthenticated', detail: `nothing was done: ${why}` }
}

/** Whether the call may touch what others own. A session may hold any lock, so it takes the right on all of them. */
export function mayOperate<Asked>(standing: Standing, { on }: RightNeeded<Asked>, asked: Asked): boolean {
  if (standing.kind !== 'proven' || !standing.identity.rights.onSome('operate')) return false
  return lackOf(standing.identity.rights, { right: 'operate', on: on === 'someLock' ? 'allLocks' : on }, asked) === null
}

/** Where the right is lacking, in words; null if nowhere. */
function lackOf<Asked>(rights: Rights, { right, on }: RightNeeded<Asked>, asked: Asked): string | null {
  if (on === 'someLock') return rights.onSome(right) ? null : 'any lock'
  if (on === 'allLocks') return rights.onAll(right) ? null : right === 'administer' ? 'the cluster' : 'all locks'
  const concerned = on(asked)
  if (typeof concerned === 'string') return rights.on(right, concerned) ? null : lockInWords(rights, right, concerned)
  if ('prefix' in concerned) {
    const { prefix } = concerned
    return rights.within(right, prefix).length > 0
      ? null
      : `any lock${prefix === '' ? '' : ` that begins with ${JSON.stringify(prefix)}`}`
  }
  if (!rights.onSome(right)) return 'any lock'
  const lock = concerned.find((each) => !rights.on(right, each))
  return lock === undefined ? null : lockInWords(rights, right, lock)
}

/** Two names may look the same, and the refusal would be a riddle. */
function lockInWords(rights: Rights, right: Right, lock: string): string {
  const form = ['NFC', 'NFD'].find((each) => rights.on(right, lock.normalize(each)))
  return `${JSON.stringify(lock)}${form === undefined ? '' : ` (its right is on the same letters in the Unicode form ${form})`}`
}

function forbidden({ name, rights }: Identity, right: Right, where: string): ProblemDetails {
  const scopes = rights.scopes(right)
  const named = scopes.slice(0, scopesNamedMax).map((scope) => JSON.stringify(scope))
  const only = named.length === 0 ? '' : `, only ${named.join(', ')}${scopes.length > named.length ? ', ..' : ''}`
  return { code: 'forbidden', detail: `nothing was done: ${name} may not ${right} ${where}${only}` }
}
