// Divides the pools of this node among the identities, by the rule of base/quota.ts. The lock table does the same for
// replicated state (lockfsm/rules/quotas.ts). Renewals and releases have a pool of their own, so an identity's new work
// never causes their rejection.
//
// Quotas are enforced where permissions are. Otherwise the node only warns, so that an operator can react before
// `--access require` is set.
import type { ProblemDetails } from '../../api/problem.ts'
import { isAtQuota, quotaOf } from '../../base/quota.ts'
import { usedBy } from '../../lockfsm/state/usage.ts'
import { sharesOf } from '../../lockfsm/views/shares.ts'
import type { TableResource } from '../../lockfsm/views/shares.ts'
import { callsOpenMax, callsQueuedMax, callsUpkeepMax } from '../../node/calls/calls.ts'
import { listenersMax } from '../../node/events/feed.ts'
import type { Log } from '../../telemetry/log.ts'
import { loadedTable } from '../core/node-status.ts'
import { Pool } from '../core/pool.ts'
import type { PoolUser } from '../core/pool.ts'
import type { ReadResource, Reads } from '../core/reads.ts'
import type { Authorizer } from './authorizer.ts'

export type NodeResource = 'connections' | 'listeners' | CallPool | ReadResource | 'audit_lines'
export type CallPool = 'calls' | 'upkeep_calls' | 'waiting_calls'

export interface ResourceUsage {
  readonly identity: string
  readonly resource: NodeResource | TableResource | 'records'
  readonly used: number
  /** Null if there is no limit. */
  readonly quota: number | null
}

export class Quotas {
  readonly pools: Readonly<Record<NodeResource, Pool>>
  readonly #authorizer: Authorizer
  readonly #log: Log
  /** The pairs of identity and resource that have been logged. */
  readonly #warned = new Set<string>()

  constructor(authorizer: Authorizer, reads: Reads, log: Log, connectionsMax: number) {
    this.#authorizer = authorizer
    this.#log = log
    this.pools = {
      connections: new Pool(connectionsMax),
      listeners: new Pool(listenersMax),
      calls: new Pool(callsOpenMax),
      upkeep_calls: new Pool(callsUpkeepMax),
      waiting_calls: new Pool(callsQueuedMax),
      ...reads.pools,
      audit_lines: authorizer.audit.pool,
    }
  }

  get isEnforced(): boolean {
    return this.#authorizer.isEnforced
  }

  /**
   * Returns the rejection if the identity may take no more of the resource. Another node may have room for it. All
   * anonymous callers have one share.
   */
  rejectionFor(identity: string | null, resource: NodeResource): ProblemDetails | null {
    if (identity === null && !this.isEnforced) return null
    const usage = this.pools[resource].usageOf(identity)
    if (!isAtQuota(usage)) return null
    if (identity !== null && !this.isEnforced) return this.#warn(identity, resource)
    const user = identity === null ? 'anonymous callers have reached their' : `${identity} has reached its`
    const quota = `quota of ${quotaOf(usage)} ${resource.replace('_', ' ')} on this node`
    return { code: 'overloaded', detail: `nothing was done: ${user} ${quota}` }
  }

  /** Like `rejectionFor`, for the caller of a call. A rejection is recorded in the audit log. */
  check(auth: PoolUser, resource: NodeResource): ProblemDetails | null {
    const problem = this.rejectionFor(auth.identity, resource)
    if (problem !== null) auth.recordDenial(problem)
    return problem
  }

  /** Call before a command that stores something. While quotas are not enforced, the lock table reports nothing. */
  warnOfTableQuotas(identity: string | null): void {
    const { replica } = this.#authorizer.node
    if (identity === null || replica === null || this.isEnforced) return
    for (const [resource, usage] of sharesOf(replica.table, identity))
      if (isAtQuota(usage)) this.#warn(identity, resource)
  }

  /** The resources that the identity uses, in the lock table as this node has applied it, and on this node. */
  usageOf(identity: string): readonly ResourceUsage[] {
    const { access, node } = this.#authorizer
    const table = loadedTable(node)
    const onNode = Object.entries(this.pools).map(
      ([name, pool]) => [name as NodeResource, pool.usageOf(identity)] as const,
    )
    const shares = [...(table === null ? [] : sharesOf(table, identity)), ...onNode].map(([resource, usage]) => {
      return { identity, resource, used: usage.own, quota: usage.max === Infinity ? null : quotaOf(usage) }
    })
    const used = table === null ? 0 : usedBy(table, identity)
    const records = { identity, resource: 'records', used, quota: access?.limitOf(identity) ?? null } as const
    return [records, ...shares].filter((each) => each.used > 0)
  }

  /** The usage of all identities, sorted by name. */
  usage(): readonly ResourceUsage[] {
    const inTable = this.#authorizer.node.replica?.table.accounts.keys() ?? []
    const identities = new Set([...inTable, ...Object.values(this.pools).flatMap((pool) => pool.identities)])
    return [...identities].sort().flatMap((identity) => this.usageOf(identity))
  }

  #warn(identity: string, resource: string): null {
    const key = `${identity} ${resource}`
    if (this.#warned.has(key)) return null
    this.#warned.add(key)
    this.#log.warn(
      { identity, resource },
      'an identity exceeds its quota: its new requests will be rejected once the cluster upgrade is finalized and ' +
        'the node runs with --access require',
    )
    return null
  }
}
