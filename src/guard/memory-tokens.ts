// A store that keeps the highest tokens in this process's memory. After a restart, or behind a load balancer, it admits
// stale tokens. It is therefore safe only for resources that live and die with the process, such as its own memory or a
// device that only it controls. Other resources need a durable store.
import { checkOptions, invalidOption } from './arguments.ts'
import { GuardError } from './errors.ts'
import { checkFence } from './fence.ts'
import type { Fence, HighestTokens, Verdict } from './fence.ts'

export interface MemoryTokens extends HighestTokens {
  /**
   * A synchronous `admit`: no higher token can be admitted before the code that follows in the same event loop turn.
   */
  admitNow(fence: Fence): Verdict
}

/**
 * Returns a store that keeps the highest tokens in memory, for tests and for resources that end with the process.
 * Beyond `resourcesMax` resources it rejects new ones with `memory_full`, because evicting one would readmit its former
 * holders.
 */
export function memoryTokens(options: { resourcesMax?: number } = {}): MemoryTokens {
  checkOptions(options, ['resourcesMax'])
  const { resourcesMax = 1_000_000 } = options
  if (typeof resourcesMax !== 'number' || !(resourcesMax >= 0)) {
    throw invalidOption('resourcesMax', 'must be a number of resources', resourcesMax)
  }
  const highestOf = new Map<string, number>()
  const admitNow = (fence: Fence): Verdict => {
    checkFence(fence)
    const { resource, token } = fence
    const highest = highestOf.get(resource)
    if (highest !== undefined && token < highest) return { kind: 'stale', highest }
    if (highest === undefined && highestOf.size >= resourcesMax) {
      throw new GuardError(
        'memory_full',
        `memoryTokens is full with ${resourcesMax} resources and cannot evict any safely: increase resourcesMax`,
      )
    }
    highestOf.set(resource, token)
    return { kind: 'admitted' }
  }
  return { admitNow, admit: async (fence) => admitNow(fence) }
}
