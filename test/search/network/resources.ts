// Counts the descriptors and threads of a client, and says how many are too many.
import { readdirSync, readlinkSync } from 'node:fs'

/** A client may notice that an idle connection was closed only when its idle timeout ends, which is at most 90 s. */
export const closedConnectionMaxMs = 95_000

export interface Resources {
  readonly descriptors: number
  readonly threads: number
}

/**
 * Returns the highest counts among an adapter and its descendants, because the CLI is a child of its adapter. The adapter
 * must have a mount namespace of its own, which identifies those processes.
 */
export function countResources(pid: number): Resources {
  const namespace = readlinkSync(`/proc/${pid}/ns/mnt`)
  let descriptors = 0
  let threads = 0
  for (const other of readdirSync('/proc').filter((name) => /^\d+$/.test(name))) {
    try {
      if (readlinkSync(`/proc/${other}/ns/mnt`) !== namespace) continue
      descriptors = Math.max(descriptors, readdirSync(`/proc/${other}/fd`).length)
      threads = Math.max(threads, readdirSync(`/proc/${other}/task`).length)
    } catch {
      // The process has exited meanwhile.
    }
  }
  return { descriptors, threads }
}

interface Load {
  /** The most calls that the process has had at once. Each may have several attempts, with a connection and a thread. */
  readonly concurrentCallsMax: number
  /** The forced reconnections within `closedConnectionMaxMs`. */
  readonly recentReconnections: number
}

/** `initial` is what the process used with its first lock. Neither limit grows with time or with the number of faults. */
export function resourceLimits(initial: Resources, { concurrentCallsMax, recentReconnections }: Load): Resources {
  return {
    descriptors: initial.descriptors + 24 + 6 * concurrentCallsMax + 2 * recentReconnections,
    threads: initial.threads + 16 + 6 * concurrentCallsMax,
  }
}
