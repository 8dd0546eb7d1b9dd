// Reads the files of a client's credentials, and reloads them by one rule: while a file is missing or invalid, the last
// good value stays in use, with one warning.
import { existsSync, readFileSync, statSync } from 'node:fs'
import { resolve } from 'node:path'
import { isKeyMaterial, mayBeKeyMaterial } from '../../base/key-material.ts'
import { whyNotPemText } from '../../base/pem-text.ts'
import { monotonicMs } from '../../base/real-timers.ts'
import { decodeUtf8 } from '../../base/utf8.ts'
import { invalid, isHoldfastError } from '../types/errors.ts'
import type { HoldfastError } from '../types/errors.ts'
import { readInBackground } from './file-reader.ts'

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

/** The sources of one value. A certificate and its key are two. */
export type Sources = readonly [Source, ...Source[]]

/** Throws `invalid_option` if the texts are invalid. */
type Parse<Value> = (sources: Sources) => Value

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
  const source = readSync({
    setting,
    label: isPathSecret || mayBeKeyMaterial(path) ? 'the file' : path,
    text: '',
    file,
  })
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
  #sources: Sources
  #value: Value
  #readAtMs: number
  /** Why the last reload failed; null if it succeeded. */
  #problem: string | null = null

  /** Throws `invalid_option` if the texts are invalid. */
  constructor(sources: Sources, parse: Parse<Value>, listener: ReloadListener) {
    this.#parse = parse
    this.#listener = listener
    this.#readAtMs = sources.some(({ file }) => file !== null) ? -Infinity : Infinity
    this.#sources = sources
    this.#value = parse(sources)
  }

  /** The texts of the last good value. */
  sources(): Sources {
    return this.#sources
  }

  get value(): Value {
    return this.#value
  }

  /** When the last completed reload began. Infinity for a value without a file, which is always current. */
  get readAtMs(): number {
    return this.#readAtMs
  }

  /** Calls must not overlap. */
  async reload(): Promise<void> {
    const startedAtMs = monotonicMs()
    const [first, ...others] = this.#sources
    try {
      const current: [Source, ...Source[]] = [await read(first)]
      for (const other of others) current.push(await read(other))
      this.#adopt(current)
    } catch (error) {
      this.#keepAfter(error)
    }
    this.#readAtMs = startedAtMs
  }

  reloadSync(): void {
    const [first, ...others] = this.#sources
    try {
      this.#adopt([readSync(first), ...others.map(readSync)])
    } catch (error) {
      this.#keepAfter(error)
    }
  }

  reportHungRead(): void {
    this.#keepAfter(invalidSource(this.#sources[0], 'takes too long to read, and should be on a local disk'))
  }

  /** Throws `invalid_option` if the texts are invalid. */
  #adopt(current: Sources): void {
    const hasChanged = current.some(({ text }, n) => text !== this.#sources[n]?.text)
    if (!hasChanged && this.#problem === null) return
    if (hasChanged) this.#value = this.#parse(current)
    this.#sources = current
    this.#problem = null
    this.#listener.onChange?.()
  }

  #keepAfter(error: unknown): void {
    if (!isHoldfastError(error)) throw error
    if (error.message === this.#problem) return
    this.#problem = error.message
    this.#listener.warn(`${error.message}; its previous content stays in use`)
    this.#listener.onChange?.()
  }
}

async function read(source: Source): Promise<Source> {
  if (source.file === null) return source
  const bytes = await readInBackground(source.file).catch((error: unknown) => {
    throw unreadable(source, error)
  })
  return withContent(source, bytes)
}

function readSync(source: Source): Source {
  if (source.file === null) return source
  let bytes: Buffer
  try {
    bytes = readFileSync(source.file)
  } catch (error) {
    throw unreadable(source, error)
  }
  return withContent(source, bytes)
}

function withContent(source: Source, bytes: Buffer): Source {
  const text = decodeUtf8(bytes)
  if (text === null) throw invalidSource(source, whyNotPemText(bytes))
  return { ...source, text }
}

/** Omits the error's own message, which quotes the path. */
function unreadable(source: Source, error: unknown): HoldfastError {
  const code = error instanceof Error && 'code' in error ? String(error.code) : 'unknown error'
  return invalidSource(source, `cannot be read (${code})`)
}
