// Counts the bytes that a process allocates on its main thread, by module, with V8's sampling heap profiler. The nodes
// of `npm run bench -- allocations` load this file with `--import`, and are controlled over their IPC channel.
import { readFileSync } from 'node:fs'
import type { HeapProfiler, Runtime } from 'node:inspector'
import { Session } from 'node:inspector/promises'
import { SourceMap } from 'node:module'

/** The keys are directories of `src`, and `other`. */
export type BytesByModule = Readonly<Record<string, number>>

const session = new Session()
session.connect()
let bundleMap: SourceMap | undefined

process.on('message', (message) => {
  const counting = message === 'start' ? startCounting().then(() => ({})) : stopCounting()
  void counting.then((bytes) => process.send?.(bytes))
})

export async function startCounting(): Promise<void> {
  const options = {
    samplingInterval: 8192,
    includeObjectsCollectedByMajorGC: true,
    includeObjectsCollectedByMinorGC: true,
  }
  await session.post('HeapProfiler.startSampling', options)
}

export async function stopCounting(): Promise<BytesByModule> {
  const { profile } = await session.post('HeapProfiler.stopSampling')
  const bytes: Record<string, number> = {}
  // Libraries, `src/base` and Node.js allocate on behalf of their nearest caller in another module.
  const add = ({ callFrame, selfSize, children }: HeapProfiler.SamplingHeapProfileNode, caller: string): void => {
    const module = /\/src\/(?!base\/)(\w+)\//.exec(sourceOf(callFrame))?.[1] ?? caller
    bytes[module] = (bytes[module] ?? 0) + selfSize
    for (const child of children) add(child, module)
  }
  add(profile.head, 'other')
  return bytes
}

/** A node runs from a bundle, whose source map names the files. */
function sourceOf({ url, lineNumber, columnNumber }: Runtime.CallFrame): string {
  if (!url.endsWith('/bundled/node/start.js')) return url.replace(/.*\/node_modules\/.*/, '')
  bundleMap ??= new SourceMap(JSON.parse(readFileSync(new URL(`${url}.map`, 'file:'), 'utf8')))
  const entry = bundleMap.findEntry(lineNumber, columnNumber)
  return 'originalSource' in entry ? entry.originalSource : ''
}
