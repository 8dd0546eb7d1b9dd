// Wraps msgpackr for the MessagePack subset that we use: arrays of numbers, strings, bytes and nulls. Extensions are
// off, and so are shared structures, which silently decode under wrong names if two peers disagree. Corrupt input often
// still decodes, so a Reader validates every value that it returns.
//
// We import msgpackr without its native string extractor, whose strings are slices that retain the whole input.
// Decoding drops a leading byte order mark from strings over 64 bytes, so the HTTP API rejects such strings.
import { Packr } from 'msgpackr/pack'

const packr = new Packr({ useRecords: false, moreTypes: false, int64AsType: 'number' })

/** The bytes are not of the expected format. Caught where frames and payloads are decoded. */
export class FormatError extends Error {
  override readonly name = 'FormatError'
}

/** Encodes a row. The returned bytes are never overwritten. */
export function pack(value: readonly unknown[]): Uint8Array {
  // msgpackr returns a slice of a shared buffer and writes later values after it, so only the slice is ours.
  return packr.pack(value)
}

/** Decodes exactly one value; throws FormatError if the bytes are not MessagePack or not an array. */
export function unpack(bytes: Uint8Array): Reader {
  return unpackPrefix(bytes, bytes.length)
}

const scratch = Buffer.alloc(1024)

/**
 * Like `unpack`, but the reader's `bytes` are valid only until the next call. msgpackr creates a DataView for every new
 * input buffer, which costs more than copying a small value into one that it knows.
 */
export function unpackTransient(bytes: Uint8Array): Reader {
  if (bytes.length > scratch.length) return unpack(bytes)
  scratch.set(bytes)
  return unpackPrefix(scratch, bytes.length)
}

function unpackPrefix(bytes: Uint8Array, length: number): Reader {
  let value: unknown
  try {
    value = packr.unpack(bytes, length)
  } catch (cause) {
    throw new FormatError('not MessagePack', { cause })
  }
  return readerOf(value)
}

/** Decodes a sequence of concatenated arrays. */
export function unpackSequence(bytes: Uint8Array, take: (reader: Reader) => void): void {
  let problem: FormatError | null = null
  try {
    packr.unpackMultiple(bytes, (value: unknown) => {
      take(readerOf(value))
    })
  } catch (cause) {
    problem = cause instanceof FormatError ? cause : new FormatError('not MessagePack', { cause })
  }
  if (problem !== null) throw problem
}

function readerOf(value: unknown): Reader {
  if (!Array.isArray(value)) throw new FormatError('not an array')
  return new Reader(value)
}

/** Reads the fields of a decoded array in order, checking each type. A mismatch throws FormatError. */
export class Reader {
  readonly #fields: readonly unknown[]
  #next = 0

  constructor(fields: readonly unknown[]) {
    this.#fields = fields
  }

  /** An integer from 0 to 2^53 - 1. */
  count(): number {
    const value = this.#fields[this.#next++]
    if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < 0) throw new FormatError('not a count')
    return value
  }

  countOrNull(): number | null {
    return this.#isNull() ? null : this.count()
  }

  text(lengthMax: number): string {
    const value = this.#fields[this.#next++]
    if (typeof value !== 'string' || value.length > lengthMax) throw new FormatError('not a text')
    return value
  }

  /** Null if the next field is null, otherwise what `take` returns. */
  orNull<T>(take: (reader: Reader) => T): T | null {
    return this.#isNull() ? null : take(this)
  }

  flag(): boolean {
    const value = this.#fields[this.#next++]
    if (typeof value !== 'boolean') throw new FormatError('not a flag')
    return value
  }

  /** Returns a view into the input buffer. Copy it if you keep it. */
  bytes(): Uint8Array {
    const value = this.#fields[this.#next++]
    if (!(value instanceof Uint8Array)) throw new FormatError('not bytes')
    return value
  }

  /** The elements of a nested array, each of which is an array itself. */
  rows(countMax: number): Reader[] {
    const list = this.#list(countMax)
    return list.length === 0 ? [] : list.map(readerOf)
  }

  /** A nested array with its own fields. */
  row(): Reader {
    return readerOf(this.#fields[this.#next++])
  }

  bytesList(countMax: number): Uint8Array[] {
    const reader = new Reader(this.#list(countMax))
    return Array.from({ length: reader.remaining }, () => reader.bytes())
  }

  counts(countMax: number): number[] {
    const reader = new Reader(this.#list(countMax))
    return Array.from({ length: reader.remaining }, () => reader.count())
  }

  /** Consumes the next field if it equals `mark`, and returns whether it did. */
  skipIf(mark: number | boolean): boolean {
    if (this.#fields[this.#next] !== mark) return false
    this.#next++
    return true
  }

  get remaining(): number {
    return this.#fields.length - this.#next
  }

  end(): void {
    if (this.remaining !== 0) throw new FormatError('too few or too many fields')
  }

  #list(countMax: number): readonly unknown[] {
    const value = this.#fields[this.#next++]
    if (!Array.isArray(value) || value.length > countMax) throw new FormatError('not a list')
    return value
  }

  #isNull(): boolean {
    if (this.#fields[this.#next] !== null) return false
    this.#next++
    return true
  }
}
