// Loaded with `--import` to run a test from its TypeScript source. The client's renewal thread does not inherit that
// flag and has no compiled file here, so its embedded text is replaced with a program that loads it from source too.
import 'tsx'
import { register } from 'node:module'
import { isMainThread } from 'node:worker_threads'

// Node.js loads this file a second time, in the thread that runs the hooks.
if (isMainThread) register(import.meta.url, { data: import.meta.resolve('tsx/esm/api') })

let tsxApi = ''

/** @type {import('node:module').InitializeHook<string>} */
export function initialize(url) {
  tsxApi = url
}

/** @type {import('node:module').LoadHook} */
export function load(url, context, nextLoad) {
  if (!url.endsWith('/src/client/renewal/worker-text.ts')) return nextLoad(url, context)
  const [api, worker] = [tsxApi, new URL('renewal-program.ts', url)].map((text) => JSON.stringify(text))
  const program = `import(${api}).then(({ register }) => (register(), import(${worker})))`
  return { format: 'module', source: `export const workerText = ${JSON.stringify(program)}`, shortCircuit: true }
}
