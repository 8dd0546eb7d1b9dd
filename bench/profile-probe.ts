// Counts the work of a process's main thread with V8's profilers: the bytes that each function allocates, or how often
// it is called. The nodes of a `ProfiledCluster` load this file with `--import`, and are controlled over their IPC channel.
import { readFileSync } from 'node:fs'
import type { HeapProfiler, Runtime } from 'node:inspector'
import { Session } from 'node:inspector/promises'
import { SourceMap } from 'node:module'

/** A function, with its bytes or calls. A profile may list a function several times. */
export interface Site {
  /** A source file such as `src/raft/log.ts`, its compiled form, a file of a library, or a module of Node.js. */
  readonly file: string
  /** The line, column and name of the function. */
  readonly name: string
  readonly amount: number
}

export interface ProbeRequest {
  readonly profiler: keyof typeof profilers
  readonly action: 'start' | 'stop'
}

type Position = Pick<Runtime.CallFrame, 'url' | 'lineNumber' | 'columnNumber' | 'functionName'>

const profilers = {
  allocations: { start: startSampling, stop: stopSampling },
  calls: { start: startCoverage, stop: stopCoverage },
}

const session = new Session()
session.connect()
let bundleMap: SourceMap | undefined

process.on('message', (request: ProbeRequest) => void probe(request).then((sites) => process.send?.(sites)))

/** Only `stop` resolves to any sites. */
export async function probe({ profiler, action }: ProbeRequest): Promise<readonly Site[]> {
  return (await profilers[profiler][action]()) ?? []
}

async function startSampling(): Promise<void> {
  const options = {
    samplingInterval: 8192,
    includeObjectsCollectedByMajorGC: true,
    includeObjectsCollectedByMinorGC: true,
  }
  await session.post('HeapProfiler.startSampling', options)
}

/** Libraries, `src/base` and Node.js allocate on behalf of their nearest caller in another module of `src`. */
async function stopSampling(): Promise<readonly Site[]> {
  const { profile } = await session.post('HeapProfiler.stopSampling')
  const sites: Site[] = []
  const add = (node: HeapProfiler.SamplingHeapProfileNode, caller: Omit<Site, 'amount'> | null): void => {
    const own = locate(node.callFrame)
    const owner = /^src\/(?!base\/)/.test(own.file) ? own : caller
    const isOnBehalf = owner !== null && owner !== own
    const site = isOnBehalf ? { file: owner.file, name: `${owner.name} > ${node.callFrame.functionName}` } : own
    if (node.selfSize > 0) sites.push({ amount: node.selfSize, ...site })
    for (const child of node.children) add(child, owner)
  }
  add(profile.head, null)
  return sites
}

/** V8 optimizes no code during precise coverage, so it also counts the calls that it would otherwise inline. */
async function startCoverage(): Promise<void> {
  await session.post('Profiler.enable')
  await session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: false })
}

async function stopCoverage(): Promise<readonly Site[]> {
  const { result } = await session.post('Profiler.takePreciseCoverage')
  await session.post('Profiler.stopPreciseCoverage')
  return result.flatMap(({ url, functions }) => {
    // Code without a file has offsets instead of lines.
    const text = /^(?:file:|\/)/.test(url) ? readFileSync(new URL(url, 'file:'), 'utf8') : ''
    const lineStarts = [0, ...Array.from(text.matchAll(/\n/g), ({ index }) => index + 1)]
    return functions.flatMap(({ functionName, ranges: [whole] }) => {
      if (whole === undefined || whole.count === 0) return []
      const lineNumber = lineStarts.findLastIndex((start) => start <= whole.startOffset)
      const columnNumber = whole.startOffset - (lineStarts[lineNumber] ?? 0)
      return { amount: whole.count, ...locate({ url, lineNumber, columnNumber, functionName }) }
    })
  })
}

function locate(position: Position): Omit<Site, 'amount'> {
  const { url, lineNumber, columnNumber, functionName } = unbundle(position)
  const file = url.replace(/^.*\/(?=node_modules\/)/, '').replace(/^(?!node_modules\/).*\/(?=(?:src|bench)\/)/, '')
  return { file, name: `${lineNumber + 1}:${columnNumber + 1} ${functionName}` }
}

/** A node runs from a bundle, whose source map names the files. */
function unbundle(position: Position): Position {
  const { url, lineNumber, columnNumber, functionName } = position
  if (!url.endsWith('/bundled/node/start.js')) return position
  bundleMap ??= new SourceMap(JSON.parse(readFileSync(new URL(`${url}.map`, 'file:'), 'utf8')))
  const entry = bundleMap.findEntry(lineNumber, columnNumber)
  if (!('originalSource' in entry)) return position
  return { url: entry.originalSource, lineNumber: entry.originalLine, columnNumber: entry.originalColumn, functionName }
}
