// Layouts: one description of a value, by which it is both written and read. A row is an array of positions; the fields
// of a value are in it in the order in which its layout names them. Where values have kinds, each kind has a tag in
// front. Tags and orders are formats: on disk they never change, and between nodes only with the protocol version.
import { assert } from '../base/assert.ts'
import { wordsOf } from '../base/enums.ts'
import { compiled } from './compiled.ts'
import { FormatError } from './packr.ts'
import type { Reader } from './packr.ts'

/** How a field is written and read. */
export interface Field<Value> {
  /** Only of a field that was added later: the value that stands for its absence. */
  readonly absent?: Value
  /** Adds it to the row. Left out if the value is written as it is. */
  readonly put?: (value: Value, row: unknown[]) => void
  /** Throws FormatError if the row has something else there. */
  readonly take: (reader: Reader) => Value
}

/** One that writes its value in a way of its own. */
export type WritingField<Value> = Required<Omit<Field<Value>, 'absent'>>

/** A field whose reading depends on those before it in the same value. */
export interface DependentField<Value, Before> {
  readonly absent?: Value
  readonly put?: (value: Value, row: unknown[]) => void
  readonly take: (reader: Reader, before: Before) => Value
}

/** The fields of a value in the order of their positions. */
export type Fields<Of> = { readonly [Name in Exclude<keyof Of, 'kind'>]: DependentField<Of[Name], Of> }

export interface Layout<Of> {
  readonly put: (value: Of, row: unknown[]) => void
  readonly take: (reader: Reader) => Of
}

/** Of values with a `kind`: each kind has a tag and its fields. */
export type Kinds<Of extends { readonly kind: string }> = {
  readonly [Kind in Of['kind']]: readonly [tag: number, fields: Fields<Extract<Of, { readonly kind: Kind }>>]
}

/** In the positions of the surrounding row, not in a row of its own. */
export function layoutOf<Of extends object>(fields: Fields<Of>): Layout<Of> {
  const { put, take } = compiled<Of>(fields, [])
  return { put, take: (reader) => take(reader, fields) }
}

export function layoutOfKinds<Of extends { readonly kind: string }>(what: string, kinds: Kinds<Of>): Layout<Of> {
  const byKind = new Map<string, { readonly tag: number; readonly put: (value: Of, row: unknown[]) => void }>()
  const byTag: ((reader: Reader) => Of)[] = []
  for (const [kind, [tag, fields]] of Object.entries<readonly [number, object]>(kinds)) {
    assert(byTag[tag] === undefined, () => `two kinds of ${what} have the tag ${tag}`)
    const { put, take } = compiled<Of>(fields, ['kind'])
    byKind.set(kind, { tag, put })
    const known = { kind }
    byTag[tag] = (reader) => take(reader, known)
  }
  return {
    put: (value, row) => {
      const layout = byKind.get(value.kind)
      assert(layout !== undefined, () => `there is a layout for every ${what}`)
      row.push(layout.tag)
      layout.put(value, row)
    },
    take: (reader) => {
      const tag = reader.count()
      const take = byTag[tag]
      if (take === undefined) throw new FormatError(`unknown ${what} ${tag}`)
      return take(reader)
    },
  }
}

/** A value in a row of its own. */
export function rowOf<Value>({ put, take }: Layout<Value>): WritingField<Value> {
  return {
    put: (value, row) => {
      const own: unknown[] = []
      put(value, own)
      row.push(own)
    },
    take: (reader) => takeWhole(reader.row(), take),
  }
}

/** At most `countMax` values, each in a row of its own. */
export function rowsOf<Value>({ put, take }: Layout<Value>, countMax: number): WritingField<readonly Value[]> {
  return {
    put: (values, row) => {
      row.push(
        values.map((value) => {
          const own: unknown[] = []
          put(value, own)
          return own
        }),
      )
    },
    take: (reader) => reader.rows(countMax).map((own) => takeWhole(own, take)),
  }
}

/** Values that are written as they are, in a row of their own. */
export function listOf<Value>(field: Field<Value>): Field<readonly Value[]> {
  return {
    take: (reader) => {
      const list = reader.row()
      return Array.from({ length: list.remaining }, () => field.take(list))
    },
  }
}

/** An optional row, as a list of none or one. */
export function noneOrOne<Value>(layout: Layout<Value>): Field<Value | null> {
  const list = rowsOf(layout, 1)
  return {
    put: (value, row) => list.put(value === null ? [] : [value], row),
    take: (reader) => list.take(reader)[0] ?? null,
  }
}

export function takeWhole<Value>(reader: Reader, take: (reader: Reader) => Value): Value {
  const value = take(reader)
  reader.end()
  return value
}

export function orNull<Value>({ put, take }: Field<Value>): Field<Value | null> {
  return {
    put: (value, row) => {
      if (value === null || put === undefined) row.push(value)
      else put(value, row)
    },
    take: (reader) => reader.orNull(take),
  }
}

/**
 * A field that a later version has added at the end. At the end of a row such fields are left out while they have the
 * values that stand for their absence, so what says nothing new keeps its bytes.
 */
export function addedLater<Value>(field: Field<Value>, absent: Value): Field<Value> {
  return {
    ...field,
    absent,
    take: (reader) => {
      if (reader.remaining === 0) return absent
      const value = field.take(reader)
      if (value === absent && reader.remaining === 0) throw new FormatError('a value that is left out')
      return value
    },
  }
}

/** One of the words of a table, as its number less `offset`. */
export function wordOf<Word extends string>(numbers: Readonly<Record<Word, number>>, offset = 0): Field<Word> {
  const words = new Map(wordsOf(numbers).map((word) => [numbers[word], word]))
  assert(words.size === wordsOf(numbers).length, 'every word has a number of its own')
  return {
    put: (word, row) => void row.push(numbers[word] - offset),
    take: (reader) => words.get(reader.count() + offset) ?? unknownWord(),
  }
}

/** One of these words, as text. */
export function textOf<Word extends string>(words: readonly Word[]): Field<Word> {
  return {
    take: (reader) => {
      const text = reader.text(64)
      return words.find((word) => word === text) ?? unknownWord()
    },
  }
}

function unknownWord(): never {
  throw new FormatError('an unknown word')
}
