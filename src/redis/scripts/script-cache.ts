// The compiled scripts of one node, by their SHA-1. Scripts are not replicated: a client that gets NOSCRIPT from
// another node, or after an eviction, sends the source again.
//
// Some clients do that only once, so one identity must not be able to remove the scripts of another. A script therefore
// stays while any user that has loaded or run it keeps it, and a full cache evicts from its largest user.
import { createHash } from 'node:crypto'
import { assert } from '../../base/assert.ts'
import { redisLimits } from '../protocol/limits.ts'
import type { CompiledScript, Sandbox } from './sandbox.ts'

/** The name of an identity, or null for all other callers. */
export type ScriptUser = string | null

interface Entry {
  readonly sha: string
  readonly script: CompiledScript
  users: number
}

/** The scripts that one user keeps, oldest first. A script with several users counts in full for each. */
interface Share {
  readonly entries: Set<Entry>
  bytes: number
}

export class ScriptCache {
  readonly #sandbox: Sandbox
  readonly #entries = new Map<string, Entry>()
  readonly #shares = new Map<ScriptUser, Share>()
  #bytes = 0

  constructor(sandbox: Sandbox) {
    this.#sandbox = sandbox
  }

  get(sha: string, user: ScriptUser = null): CompiledScript | undefined {
    const entry = this.#entries.get(sha.toLowerCase())
    if (entry !== undefined) this.#keep(entry, user)
    return entry?.script
  }

  /** Throws an ErrorReply if the script does not compile. */
  load(source: string, user: ScriptUser = null): { readonly sha: string; readonly script: CompiledScript } {
    const sha = createHash('sha1').update(source, 'latin1').digest('hex')
    const known = this.get(sha, user)
    if (known !== undefined) return { sha, script: known }
    const entry = { sha, script: this.#sandbox.compile(source), users: 0 }
    this.#entries.set(sha, entry)
    this.#bytes += entry.script.length
    this.#keep(entry, user)
    while (this.#bytes > redisLimits.scriptCacheBytes) this.#evict()
    return entry
  }

  /** Removes the scripts that no other user keeps. */
  flush(user: ScriptUser): void {
    const share = this.#shares.get(user)
    if (share !== undefined) for (const entry of share.entries) this.#drop(entry, share)
  }

  #keep(entry: Entry, user: ScriptUser): void {
    const share = this.#shares.get(user) ?? { entries: new Set(), bytes: 0 }
    if (share.entries.has(entry)) return
    this.#shares.set(user, share)
    share.entries.add(entry)
    share.bytes += entry.script.length
    entry.users++
  }

  #evict(): void {
    const largest = [...this.#shares.values()].reduce((a, b) => (b.bytes > a.bytes ? b : a))
    const [oldest] = largest.entries
    assert(oldest !== undefined, 'a full cache has a user with a script')
    this.#drop(oldest, largest)
  }

  #drop(entry: Entry, share: Share): void {
    share.entries.delete(entry)
    share.bytes -= entry.script.length
    if (--entry.users > 0) return
    this.#entries.delete(entry.sha)
    this.#bytes -= entry.script.length
  }
}
