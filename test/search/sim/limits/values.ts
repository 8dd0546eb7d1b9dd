// Draws values at the limits of a schema. The limits come from the API's own schemas and formats, so a new field or a raised
// limit is searched without a change here.
import { formats } from '../../../../src/api/formats.ts'
import type { FormatName } from '../../../../src/api/formats.ts'
import { limits } from '../../../../src/api/limits.ts'
import type { Random } from '../../../support/random.ts'
import type { Schema } from '../service/request.ts'

/** Characters of one to four bytes, those that JSON escapes, and those that a decoder may drop or replace. */
const characters = ['x', 'x', 'é', '€', '😀', '😀', '"', '/', '\0', '\u2028', '\ufeff', '\ud800', '\uffff']
/** For texts and lists whose schemas have no limit. */
const lengthMax = 5000
const itemsMax = 10
const timestamps = ['1970-01-01T00:00:00Z', '9999-12-31T23:59:59.999999999-23:59']

export class ExtremeValues {
  readonly #random: Random
  #texts = 0

  constructor(random: Random) {
    this.#random = random
  }

  /** `known` supplies the fields that must refer to something, and is null for those to omit. */
  draw(schema: Schema, known: Readonly<Record<string, unknown>>): unknown {
    const random = this.#random
    const { type, properties, required = [], items, minimum = 0, maximum = Number.MAX_SAFE_INTEGER } = schema
    if (properties !== undefined) {
      const share = random.pick([0.3, 0.6, 0.9])
      const fields = Object.entries(properties).filter(
        ([name]) => required.includes(name) || (known[name] !== null && random.chance(share)),
      )
      return Object.fromEntries(fields.map(([name, field]) => [name, known[name] ?? this.draw(field, known)]))
    }
    if (items !== undefined)
      return Array.from({ length: random.pick([1, 2, schema.maxItems ?? itemsMax]) }, () => this.draw(items, known))
    if (schema.enum !== undefined) return random.pick(schema.enum)
    if (schema.format === 'timestamp') return random.pick(timestamps)
    if (type === 'boolean') return random.chance(0.5)
    if (type === 'integer') return random.pick([minimum, maximum, maximum])
    return type === 'object' ? this.#metadata() : this.text(schema)
  }

  /** Usually a new text of the greatest valid length, and sometimes a shorter one, down to the empty text. */
  text({ maxLength = lengthMax, format, pattern = '' }: Schema): string {
    const expression = new RegExp(pattern, 'u')
    const isValid = (text: string): boolean =>
      Array.from(text).length <= maxLength &&
      expression.test(text) &&
      (format === undefined || formats[format as FormatName].isMet(text))
    if (this.#random.chance(0.05) && isValid('')) return ''
    const unitsMax = this.#random.pick([20, Infinity, Infinity, Infinity])
    return this.#longest((text) => text.length <= unitsMax && isValid(text))
  }

  #metadata(): object {
    const depth = this.#random.pick([1, limits.metadataDepthMax])
    const nest = (text: string, levels: number): object => ({ a: levels === 1 ? text : nest(text, levels - 1) })
    const fits = (text: string): boolean =>
      Buffer.byteLength(JSON.stringify(nest(text, depth))) <= limits.metadataBytesMax
    return nest(this.#longest(fits), depth)
  }

  #longest(isValid: (text: string) => boolean): string {
    const number = this.#texts++
    const character = this.#random.pick(characters)
    // A digit would make a text of four-byte characters shorter than it can be.
    const unique = character === '😀' ? String.fromCodePoint(0x20000 + number) : `${character}${number}x`
    return isValid(unique)
      ? extend(extend(unique, character, isValid), 'x', isValid)
      : extend(`${number}x`, 'x', isValid)
  }
}

/** Appends the character as often as the text stays valid. */
function extend(start: string, character: string, isValid: (text: string) => boolean): string {
  let text = start
  for (let count = 4096; count >= 1; count /= 2) {
    const longer = text + character.repeat(count)
    if (isValid(longer)) text = longer
  }
  return text
}
