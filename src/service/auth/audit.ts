// The record of acts: who ended what was not theirs, who changed the cluster, and who was refused. One line of JSON each.
// Acts are all written. Refusals can be caused by anybody at any rate, so beyond a few of a kind they are only counted.
import { appendFileSync } from 'node:fs'

const windowMs = 10_000
/** In one window: lines for the same caller, call and outcome, and how many such kinds are told apart. */
const sameMax = 5
const kindsMax = 200

export interface Act {
  /** Null if none was proved. */
  readonly identity: string | null
  /** The id of the key, or the subject of the token. */
  readonly credential: string | null
  readonly address: string | null
  /** The id of the call in the OpenAPI document. */
  readonly act: string
  readonly object: Readonly<Record<string, unknown>>
  /** `ok`, or the code of the problem. */
  readonly outcome: string
  /** The identities whose locks or sessions it touched. */
  readonly owners?: readonly string[]
  readonly detail?: string
  /** False if the call was served, because refusals are only reported. */
  readonly enforced?: false
}

export type AuditSink = (line: string) => void

export class Audit {
  /** Since the start, for the metrics. */
  refusals = 0
  readonly #node: string
  readonly #write: AuditSink
  readonly #kinds = new Map<string, { last: Act; count: number }>()
  #others = 0
  #window: NodeJS.Timeout | null = null

  constructor(node: string, write: AuditSink) {
    this.#node = node
    this.#write = write
  }

  act(act: Act): void {
    this.#line(act)
  }

  refusal(act: Act): void {
    this.refusals++
    this.#window ??= setTimeout(() => this.flush(), windowMs).unref()
    const name = `${act.identity} ${act.address} ${act.act} ${act.outcome}`
    const count = (this.#kinds.get(name)?.count ?? 0) + 1
    // Strangers cannot crowd out those who have an identity.
    if (count === 1 && this.#kinds.size >= (act.identity === null ? kindsMax : 2 * kindsMax)) {
      this.#others++
      return
    }
    this.#kinds.set(name, { last: act, count })
    if (count <= sameMax) this.#line(act)
  }

  /** Writes what was only counted: the last of each kind, with the number that it stands for. */
  flush(): void {
    if (this.#window !== null) clearTimeout(this.#window)
    this.#window = null
    for (const { last, count } of this.#kinds.values())
      if (count > sameMax) this.#line({ ...last, count: count - sameMax })
    if (this.#others > 0) this.#line({ detail: 'refusals of further callers', count: this.#others })
    this.#kinds.clear()
    this.#others = 0
  }

  #line(fields: object): void {
    this.#write(`${JSON.stringify({ log: 'audit', time: new Date().toISOString(), node: this.#node, ...fields })}\n`)
  }
}

/**
 * The file is opened for each line, so it can be rotated at any time. A line that it does not take goes to stdout. Throws
 * if the file cannot be written now.
 */
export function auditSink(file: string | null, warn: (message: string) => void): AuditSink {
  const toStdout: AuditSink = (line) => void process.stdout.write(line)
  if (file === null) return toStdout
  const append: AuditSink = (line) => appendFileSync(file, line, { mode: 0o640 })
  append('')
  let isFailing = false
  return (line) => {
    try {
      append(line)
      isFailing = false
    } catch (error) {
      if (!isFailing) warn(`the record of acts goes to stdout while ${file} cannot be written: ${String(error)}`)
      isFailing = true
      toStdout(line)
    }
  }
}

/** The parts of a request that its schemas have checked. */
export interface AskedParts {
  readonly params: unknown
  readonly query: unknown
  readonly body: unknown
}

/** A request id is as good as its grant, and metadata is the caller's own. */
const unrecorded: ReadonlySet<string> = new Set(['requestId', 'metadata'])
const textMax = 512
const listMax = 20

/** What a call names, cut to a bounded size. */
export function objectOf({ params, query, body }: AskedParts): Act['object'] {
  const fields = [params, query, body].flatMap((part) => Object.entries(part ?? {}))
  return Object.fromEntries(fields.filter(([name]) => !unrecorded.has(name)).map(([name, value]) => [name, cut(value)]))
}

function cut(value: unknown): unknown {
  if (typeof value === 'string') return value.slice(0, textMax)
  return Array.isArray(value) ? value.slice(0, listMax).map(cut) : value
}
