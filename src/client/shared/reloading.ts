// Reads the files of a client's credentials, and reloads them by one rule: while a file is missing or invalid, the last
// good value stays in use, with one warning.
import { existsSync, readFileSync, statSync } from 'node:fs'
import { resolve } from 'node:path'
import { isKeyMaterial, mayBeKeyMaterial } from '../../base/key-material.ts'
import { monotonicMs } from '../../base/real-timers.ts'
import { invalid, isHoldfastError } from './errors.ts'
import type { HoldfastError } from './errors.ts'

/** A text and its origin, as plain data that can be passed to another thread. */
export interface Source {
  /** The name of the option or variable. */
  readonly setting: string
  /** What messages call the file. */
  readonly label: string
  readonly text: string
  /** Null if the text cannot be reloaded. */
  readonly file: string | null
}

export interface ReloadListener {
  readonly warn: (message: string) => void
  /** Called when a file has changed, whether or not it is valid now. */
  readonly onChange?: () => void
}

export interface ParseContext extends Pick<ReloadListener, 'warn'> {
  /** Whether there is a last good value, which is better than one that looks half-written. */
  readonly isReload: boolean
}

/** The sources of one value. A certificate and its key are two. */
export type Sources = readonly [Source, ...Source[]]

/** Throws `invalid_option` if the texts are invalid. */
type Parse<Value> = (sources: Sources, context: ParseContext) => Value

export function inlineSource(setting: string, text: string): Source {
  return { setting, label: 'the value', text, file: null }
}

/** Throws `invalid_option` if the file cannot be read. */
export function fileSource(setting: string, path: unknown, { isPathSecret = false } = {}): Source {
  // A file may have a name that resembles a secret, as long as no message quotes it.
  if (typeof path !== 'string' || (isKeyMaterial(path) && !(isPathSecret && existsSync(path))))
    throw invalid(setting, 'must be the name of a file, not its content')
  // Resolve the path now, because the process may change its working directory.
  const file = resolve(path)
  const source = reread({ setting, label: isPathSecret || mayBeKeyMaterial(path) ? 'the file' : path, text: '', file })
  // Do not reload a pipe, such as `<(command)`, which can be read only once.
  return statSync(file, { throwIfNoEntry: false })?.isFile() === false ? { ...source, file: null } : source
}

export function invalidSource({ setting, label }: Source, why: string): HoldfastError {
  return invalid(setting, `${label} ${why}`)
}

/** A value that follows its files. It keeps its identity for as long as their content is the same. */
export class Reloading<Value> {
  readonly #parse: Parse<Value>
  readonly #listener: ReloadListener
  readonly #hasFile: boolean
  #sources: Sources
  #value: Value
  #readAtMs = -Infinity
  /** Why the last reload failed; null if it succeeded. */
  #problem: string | null = null

  /** Throws `invalid_option` if the texts are invalid. */
  constructor(sources: Sources, parse: Parse<Value>, listener: ReloadListener) {
    this.#parse = parse
    this.#listener = listener
    this.#hasFile = sources.some(({ file }) => file !== null)
    this.#sources = sources
    this.#value = parse(sources, { isReload: false, warn: listener.warn })
  }

  /** The texts of the last good value. */
  sources(): Sources {
    return this.#sources
  }

  /** Rereads the files first, unless the last read is younger than `ageMaxMs`. */
  read(ageMaxMs: number): Value {
    if (!this.#hasFile || monotonicMs() - this.#readAtMs < ageMaxMs) return this.#value
    this.#readAtMs = monotonicMs()
    const sources = this.#sources
    const problem = this.#reload()
    if (problem === this.#problem && sources === this.#sources) return this.#value
    this.#problem = problem
    if (problem !== null) this.#listener.warn(`${problem}; its previous content stays in use`)
    this.#listener.onChange?.()
    return this.#value
  }

  /** Returns why the files cannot be used, or null. */
  #reload(): string | null {
    try {
      const [first, ...others] = this.#sources
      const current: Sources = [reread(first), ...others.map(reread)]
      if (current.every(({ text }, n) => text === this.#sources[n]?.text)) return null
      this.#value = this.#parse(current, { isReload: true, warn: this.#listener.warn })
      this.#sources = current
      return null
    } catch (error) {
      if (!isHoldfastError(error)) throw error
      return error.message
    }
  }
}

function reread(source: Source): Source {
  if (source.file === null) return source
  try {
    return { ...source, text: decode(readFileSync(source.file)) }
  } catch (error) {
    // The error's own message quotes the path.
    const code = error instanceof Error && 'code' in error ? String(error.code) : 'unknown error'
    throw invalidSource(source, `cannot be read (${code})`)
  }
}

/** PowerShell writes UTF-16, and files that were joined have byte order marks in the middle. */
function decode(bytes: Buffer): string {
  const mark = bytes.toString('hex', 0, 2)
  if (mark === 'feff') bytes.subarray(0, bytes.length - (bytes.length % 2)).swap16()
  return bytes.toString(mark === 'feff' || mark === 'fffe' ? 'utf16le' : 'utf8').replaceAll('\ufeff', '')
}
