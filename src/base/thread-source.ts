// Prepares the code of a worker thread, so that the thread also starts after a deployment has deleted the working directory.
import { realpathSync } from 'node:fs'

export interface ThreadSource {
  /** The first argument of `new Worker`. */
  readonly code: URL | string
  /** They replace this process's flags, such as loaders or the inspector. */
  readonly options: { readonly eval: boolean; readonly execArgv: string[] }
}

/** `source` is a file, or the text of a script that exports nothing and requires only built-in modules. */
export function prepareThreadSource(source: URL | string): ThreadSource {
  if (hasWorkingDirectory()) return { code: source, options: { eval: typeof source === 'string', execArgv: [] } }
  // Node.js reads the working directory when a thread starts, and only its first read throws. Preloading a module makes that
  // read, and ignores the error. Code in a string would still need the directory for its URL, so it gets a URL of its own.
  const prelude = "import { createRequire } from 'node:module'; const require = createRequire(process.execPath);"
  const code = source instanceof URL ? source : new URL(`data:text/javascript,${encodeURIComponent(prelude + source)}`)
  return { code, options: { eval: false, execArgv: ['--require', 'node:os'] } }
}

/** `process.cwd` cannot tell, because it caches the path. */
function hasWorkingDirectory(): boolean {
  try {
    return realpathSync.native('.') !== ''
  } catch {
    return false
  }
}
