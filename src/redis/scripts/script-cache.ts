// The compiled scripts of one node, by their SHA-1. Scripts are not replicated: a client that gets NOSCRIPT from
// another node, or after an eviction, sends the source again.
import { createHash } from 'node:crypto'
import { redisLimits } from '../protocol/limits.ts'
import type { CompiledScript, Sandbox } from './sandbox.ts'

export class ScriptCache {
  readonly #sandbox: Sandbox
  readonly #scripts = new Map<string, CompiledScript>()
  #bytes = 0

  constructor(sandbox: Sandbox) {
    this.#sandbox = sandbox
  }

  get(sha: string): CompiledScript | undefined {
    return this.#scripts.get(sha.toLowerCase())
  }

  /** Throws an ErrorReply if the script does not compile. */
  load(source: string): { readonly sha: string; readonly script: CompiledScript } {
    const sha = createHash('sha1').update(source, 'latin1').digest('hex')
    const known = this.#scripts.get(sha)
    if (known !== undefined) return { sha, script: known }
    const script = this.#sandbox.compile(source)
    this.#scripts.set(sha, script)
    this.#bytes += script.length
    for (const [oldest, { length }] of this.#scripts) {
      if (this.#bytes <= redisLimits.scriptCacheBytes) break
      this.#scripts.delete(oldest)
      this.#bytes -= length
    }
    return { sha, script }
  }

  clear(): void {
    this.#scripts.clear()
    this.#bytes = 0
  }
}
