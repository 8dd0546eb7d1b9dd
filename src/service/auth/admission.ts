// The step that every command of a client passes before the node submits it, whether it comes from an operation or from
// a key transaction. It checks the caller's quotas, and counts the call toward them while it is in progress.
import type { ProblemDetails } from '../../api/problem.ts'
import { consumesSpace } from '../../lockfsm/rules/commands.ts'
import type { UnstampedCommand } from '../../node/commands/submission.ts'
import type { AuthContext } from './authorizer.ts'
import type { CallPool, Quotas } from './quotas.ts'

/** One bit for each pool, because a node holds up to 100,000 waiting calls and a Set for each would be too large. */
const bits = { calls: 1, upkeep_calls: 2, waiting_calls: 4 } as const

const pools = { upkeep: ['upkeep_calls'], ordinary: ['calls'], waiting: ['calls', 'waiting_calls'] } as const

/** The pools that a call with this command uses while it is in progress. */
export function poolsOf(command: UnstampedCommand): readonly CallPool[] {
  if (!consumesSpace(command)) return pools.upkeep
  // A call counts as waiting from the start, or a burst of calls could pass the check together and take the reserve.
  return mayWait(command) ? pools.waiting : pools.ordinary
}

export function mayWait(command: UnstampedCommand): boolean {
  return command.kind === 'acquire' && command.waitMs > 0 && command.pollMs > 0
}

export class Admission {
  readonly #quotas: Quotas
  readonly #auth: AuthContext
  #entered = 0

  constructor(quotas: Quotas, auth: AuthContext) {
    this.#quotas = quotas
    this.#auth = auth
  }

  /** Counts the call in those of the pools that it is not in yet. Returns the rejection, which is audited, or null. */
  enter(wanted: readonly CallPool[]): ProblemDetails | null {
    const quotas = this.#quotas
    const auth = this.#auth
    const added = this.#entered === 0 ? wanted : wanted.filter((pool) => (this.#entered & bits[pool]) === 0)
    if (added.includes('calls')) quotas.warnOfTableQuotas(auth.identity)
    let problem = auth.isOperatorAction && auth.hasAuditQuota ? quotas.check(auth, 'audit_lines') : null
    for (const pool of added) problem ??= quotas.check(auth, pool)
    if (problem !== null) return problem
    for (const pool of added) {
      this.#entered |= bits[pool]
      quotas.pools[pool].add(auth.identity, 1)
    }
    return null
  }

  /** Does nothing if the call is not in the pool. */
  leave(pool: CallPool): void {
    if ((this.#entered & bits[pool]) === 0) return
    this.#entered &= ~bits[pool]
    this.#quotas.pools[pool].add(this.#auth.identity, -1)
  }

  leaveAll(): void {
    this.leave('calls')
    this.leave('upkeep_calls')
    this.leave('waiting_calls')
  }
}
