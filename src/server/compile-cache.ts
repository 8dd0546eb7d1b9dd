// Lets Node.js keep the compiled code of a node's modules, which shortens every later start.
//
// A cache is executable code, so it is stored beside the node's bundle: a user who can replace it can replace the bundle
// too. Other users, such as that of a service, can name a directory of their own in NODE_COMPILE_CACHE.
import { mkdirSync, statSync } from 'node:fs'
import { enableCompileCache, getCompileCacheDir } from 'node:module'
import { join } from 'node:path'

/** Call before the bundle is loaded. Does nothing if this process may not write to its directory. */
export function cacheCompiledCode(bundleDirectory: string): void {
  if (getCompileCacheDir() !== undefined) return
  // Root must not run code from a directory that another user controls.
  if (statSync(bundleDirectory).uid !== process.geteuid?.()) return
  const directory = join(bundleDirectory, 'compiled.cache')
  try {
    // Node.js would create it with the permissions that the umask allows.
    mkdirSync(directory, { recursive: true, mode: 0o700 })
  } catch {
    return
  }
  enableCompileCache(directory)
}
