// Interns values: structurally equal values get the same number, so later comparisons only compare numbers.

export class Interned<Thing> {
  readonly things: Thing[] = []
  readonly #numbers = new Map<string, number>()
  readonly #textOf: (thing: Thing) => string

  /** `text` must return equal strings for equal values, and different strings otherwise. */
  constructor(text: (thing: Thing) => string = textOf) {
    this.#textOf = text
  }

  numberOf(thing: Thing): number {
    const text = this.#textOf(thing)
    const known = this.#numbers.get(text)
    if (known !== undefined) return known
    this.#numbers.set(text, this.things.length)
    return this.things.push(thing) - 1
  }

  at(number: number): Thing {
    const thing = this.things[number]
    if (thing === undefined) throw new RangeError(`nothing has the number ${number}`)
    return thing
  }
}

/** Serializes plain data, including maps, sets and byte arrays. Functions are ignored. */
export function textOf(thing: unknown): string {
  return JSON.stringify(thing, (_, value: unknown) =>
    value instanceof Map || value instanceof Set || value instanceof Uint8Array ? [...value] : value,
  )
}
