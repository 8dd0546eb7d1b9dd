// Reports how much of each pool of the lock table an identity uses.
import type { PoolUsage } from '../../base/quota.ts'
import { pools } from '../rules/quotas.ts'
import type { LockState } from '../state/state.ts'
import { noUsage } from '../state/usage.ts'

export type TableResource = keyof typeof pools

const resources = Object.keys(pools) as TableResource[]

export function sharesOf(state: LockState, identity: string): readonly (readonly [TableResource, PoolUsage])[] {
  const own = state.accounts.get(identity) ?? noUsage
  return resources.map((resource) => [resource, pools[resource].usage(state, own)])
}
