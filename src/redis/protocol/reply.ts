// The replies of the Redis protocol, and their encoding in RESP2 and RESP3. Throughout src/redis, a string holds one
// byte per character (Latin-1), because keys, values and Lua strings are binary.

export type ProtocolVersion = 2 | 3

/** A string is a bulk string, and a number is an integer. */
export type Reply = string | number | bigint | null | Status | ErrorReply | Aggregate | readonly Reply[]

export class Status {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/** The text begins with an error code such as `ERR`. A command fails by throwing its error reply. */
export class ErrorReply extends Error {
  override readonly name = 'ErrorReply'
}

/** A reply that RESP3 marks with a type of its own, and that RESP2 sends as an array. */
export class Aggregate {
  readonly kind: 'map' | 'push'
  /** For a map, keys and values alternate. Null is the null array of RESP2. */
  readonly items: readonly Reply[] | null

  constructor(kind: 'map' | 'push', items: readonly Reply[] | null) {
    this.kind = kind
    this.items = items
  }
}

export const ok = new Status('OK')
export const nullArray = new Aggregate('map', null)

export function map(fields: Readonly<Record<string, Reply>>): Aggregate {
  return new Aggregate('map', Object.entries(fields).flat())
}

export function encode(reply: Reply, version: ProtocolVersion): string {
  if (typeof reply === 'string') return `$${reply.length}\r\n${reply}\r\n`
  if (typeof reply === 'number' || typeof reply === 'bigint') return `:${reply}\r\n`
  if (reply === null) return version === 3 ? '_\r\n' : '$-1\r\n'
  if (reply instanceof Status) return `+${oneLine(reply.text)}\r\n`
  if (reply instanceof ErrorReply) return `-${oneLine(reply.message)}\r\n`
  const { kind, items } = reply instanceof Aggregate ? reply : { kind: 'array', items: reply }
  if (items === null) return version === 3 ? '_\r\n' : '*-1\r\n'
  const isArray = kind === 'array' || version === 2
  const header = isArray ? `*${items.length}` : kind === 'map' ? `%${items.length / 2}` : `>${items.length}`
  return `${header}\r\n${items.map((item) => encode(item, version)).join('')}`
}

/** Errors quote their input, and a line break in it would be read as the start of another reply. */
function oneLine(text: string): string {
  return text.replaceAll(/[\r\n]/g, ' ')
}

/** Converts text to its bytes in UTF-8. */
export function toBytes(text: string): string {
  return Buffer.from(text).toString('latin1')
}

/** Quotes a client's input for an error, in a bounded length and without control characters. */
export function quote(input: string): string {
  return `'${input.slice(0, 64).replaceAll(/[^\x20-\x7e]/g, '?')}'`
}
