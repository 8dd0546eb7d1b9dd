// Stores the bootstrap record in the file `founding`, next to the log. Every member writes it once, before the first
// election (DESIGN 6, Identity). It is deliberately outside the database: a damaged database may open empty, and this
// file then shows that the disk is not new (startup-checks.ts lists the combinations).
import { readFileSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { asError, assert } from '../base/assert.ts'
import { asSequence, asToken } from '../base/ids.ts'
import { firstCounterKey } from '../codec/bootstrap-record.ts'
import type { BootstrapRecord, InitialMember, RestoreOrigin } from '../codec/bootstrap-record.ts'
import {
  formatChecksummed,
  isCount,
  isObject,
  parseChecksummed,
  toClusterId,
  toDiskId,
  toNodeId,
} from './checksummed-json.ts'
import { damaged, FormatVersionError, classifyFileError } from './damage.ts'
import { makeDirectory, writeDurably } from './durable-file.ts'

export interface BootstrapStore {
  /** The durable record; null if there is none. Throws DamagedError. */
  read(): BootstrapRecord | null
  /** Calls `done` once, asynchronously, with null when the record is durable. A disk allows only one such write. */
  write(record: BootstrapRecord, done: (error: Error | null) => void): void
}

/** A release that would ignore a record's first counter, and issue other tokens than its peers, must not open the file. */
const versions = { plain: 2, withFirstCounter: 3 }

export class BootstrapFile implements BootstrapStore {
  readonly #path: string
  #isWriting = false

  /** `path` names the file. Its directory is created when the record is written. */
  constructor(path: string) {
    this.#path = resolve(path)
  }

  read(): BootstrapRecord | null {
    let text: string
    try {
      text = readFileSync(this.#path, 'utf8')
    } catch (error) {
      if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return null
      throw classifyFileError(this.#path, error)
    }
    const fields = parseChecksummed(text)
    if (fields === null) throw damaged(this.#path, 'its checksum is wrong')
    const found = fields['version']
    if (found !== versions.plain && found !== versions.withFirstCounter)
      throw new FormatVersionError(this.#path, 'this file', { found, known: versions.withFirstCounter })
    const clusterId = toClusterId(fields['clusterId'])
    const members = toMembers(fields['members'])
    const limits = toLimits(fields['limits'])
    const restored = toRestored(fields['restored'])
    if (clusterId === null || members === null || limits === null || restored === undefined) {
      throw damaged(this.#path, 'it lacks a field or has one of a wrong type')
    }
    return { clusterId, members, limits, restored }
  }

  write(record: BootstrapRecord, done: (error: Error | null) => void): void {
    assert(!this.#isWriting && this.read() === null, 'a cluster is bootstrapped once')
    this.#isWriting = true
    const members = record.members.map(({ id, diskId }) => ({ id, incarnation: diskId }))
    const version = firstCounterKey in record.limits ? versions.withFirstCounter : versions.plain
    const text = formatChecksummed({ version, ...record, members })
    const written = makeDirectory(dirname(this.#path)).then(() => writeDurably(this.#path, text))
    // nextTick runs `done` outside the promise chain, so that an error it throws is an ordinary uncaught exception.
    written.then(
      () => process.nextTick(done, null),
      (error: unknown) => process.nextTick(done, asError(error)),
    )
  }
}

function toMembers(value: unknown): readonly InitialMember[] | null {
  if (!Array.isArray(value) || value.length === 0) return null
  const members: InitialMember[] = []
  for (const item of value) {
    if (!isObject(item)) return null
    const id = toNodeId(item['id'])
    const diskId = toDiskId(item['incarnation'])
    if (id === null || diskId === null || members.some((other) => other.id === id)) return null
    members.push({ id, diskId })
  }
  return members
}

function toLimits(value: unknown): Readonly<Record<string, number>> | null {
  if (!isObject(value)) return null
  const limits: Record<string, number> = {}
  for (const [name, limit] of Object.entries(value)) {
    if (!isCount(limit) || limit === 0) return null
    limits[name] = limit
  }
  return limits
}

/** Returns undefined if the value is neither null nor valid. */
function toRestored(value: unknown): RestoreOrigin | null | undefined {
  if (value === null) return null
  if (!isObject(value)) return undefined
  const { from, sha256, firstToken, firstSequence } = value
  const clusterId = toClusterId(from)
  const isHash = typeof sha256 === 'string' && /^[0-9a-f]{64}$/.test(sha256)
  if (clusterId === null || !isHash || !isCount(firstToken) || !isCount(firstSequence)) return undefined
  return { from: clusterId, sha256, firstToken: asToken(firstToken), firstSequence: asSequence(firstSequence) }
}
