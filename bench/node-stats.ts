// Reads a node's resident memory, disk usage, file descriptors, event loop pauses and individual metrics.
import { metricIn } from './cluster.ts'
import type { BenchCluster, Node } from './cluster.ts'
import type { Collector } from './report.ts'
import { readdirSync, readFileSync } from 'node:fs'
import { lstat, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { Connection } from './connection.ts'
import type { ProbeReply } from './pause-probe.ts'

const mebibyte = 2 ** 20

export interface ResidentMemory {
  readonly nowMiB: number
  /** The maximum since the process started. */
  readonly peakMiB: number
}

/** Reads the node's resident set size from /proc. Values are NaN on systems without /proc. */
export function residentMemory({ process }: Node): ResidentMemory {
  return residentMemoryOf(process.pid)
}

export function residentMemoryOf(pid: number | undefined): ResidentMemory {
  const read = (field: string): number => {
    try {
      const status = readFileSync(`/proc/${pid}/status`, 'utf8')
      return Number(new RegExp(`^${field}:\\s+(\\d+) kB$`, 'm').exec(status)?.[1]) / 1024
    } catch {
      return NaN
    }
  }
  return { nowMiB: read('VmRSS'), peakMiB: read('VmHWM') }
}

/** Counts the open file descriptors of a process. NaN on systems without /proc. */
export function openFiles(pid: number | undefined): number {
  try {
    return readdirSync(`/proc/${pid}/fd`).length
  } catch {
    return NaN
  }
}

/** Returns the disk space used by the node's data directory, counted in blocks like `du`. */
export async function diskMiB({ directory }: Node): Promise<number> {
  return (await bytesBelow(directory)) / mebibyte
}

async function bytesBelow(directory: string): Promise<number> {
  const names = await readdir(directory).catch(() => [])
  const each = await Promise.all(
    names.map(async (name) => {
      const path = join(directory, name)
      // The database may delete files meanwhile.
      const stats = await lstat(path).catch(() => null)
      if (stats === null) return 0
      return stats.isDirectory() ? bytesBelow(path) : stats.blocks * 512
    }),
  )
  return each.reduce((sum, bytes) => sum + bytes, 0)
}

/** Queries the node's probe for the pauses since the previous query. `memory` also forces a full garbage collection. */
export function probe({ id, process }: Node, question: 'pauses' | 'memory'): Promise<ProbeReply> {
  return new Promise((resolve, reject) => {
    process.once('message', (response: unknown) => {
      if (isProbeReply(response)) resolve(response)
      else reject(new Error(`the probe of ${id} answers ${JSON.stringify(response)}`))
    })
    process.send(question)
  })
}

function isProbeReply(value: unknown): value is ProbeReply {
  return typeof value === 'object' && value !== null && 'pauses' in value && 'heapBytes' in value
}

/** The value of one metric; NaN if there is none. */
export async function metric({ http }: Node, name: string): Promise<number> {
  const connection = new Connection(http)
  const { body } = await connection.get('/metrics')
  connection.close()
  return metricIn(body, name)
}

type Nodes = Pick<BenchCluster, 'nodes'>

/** Resets the pause histograms of all nodes. */
export async function resetPauses(cluster: Nodes): Promise<void> {
  await askAll(cluster)
}

/** Adds each node's event loop pauses since the previous query to the report. */
export async function addPauses(cluster: Nodes, collector: Collector, when: string): Promise<void> {
  for (const { pauses } of await askAll(cluster)) {
    collector.add(`pauses of the event loops, ${when}, per node`, {
      longest: [pauses.maxMs, 'ms'],
      'p99.9': [pauses.p999Ms, 'ms'],
      'longest, CPU time only': [pauses.computedMaxMs, 'ms'],
      'p99.9, CPU time only': [pauses.computedP999Ms, 'ms'],
    })
  }
}

function askAll({ nodes }: Nodes): Promise<readonly ProbeReply[]> {
  return Promise.all(nodes.map((node) => probe(node, 'pauses')))
}
