// Compares a view with the fields that its reference predicts, and reads listings page by page.
import { assert } from '../../../../../src/base/assert.ts'

/** A field that `expected` omits may have any value, and one that it sets to undefined must be absent. */
export function compare(view: string, actual: unknown, expected: unknown): void {
  assert(matches(actual, expected), () => `${view} is ${textOf(actual)}, but should have ${textOf(expected)}`)
}

function matches(actual: unknown, expected: unknown): boolean {
  if (typeof expected !== 'object' || expected === null) return actual === expected
  if (typeof actual !== 'object' || actual === null) return false
  if (Array.isArray(expected) && Reflect.get(actual, 'length') !== expected.length) return false
  return Object.entries(expected).every(([name, value]) =>
    value === undefined ? !(name in actual) : matches(Reflect.get(actual, name), value),
  )
}

function textOf(value: unknown): string {
  return JSON.stringify(value, (_, field) => (field === undefined ? 'absent' : field))
}

/** Joins the pages of a listing. Every page but the last must be full, and only an empty listing has an empty page. */
export function readPages<Item, Cursor>(
  limit: number,
  read: (after: Cursor | null) => { items: readonly Item[]; next: Cursor | null },
): readonly Item[] {
  const all: Item[] = []
  let after: Cursor | null = null
  do {
    const { items, next } = read(after)
    const isFull = next === null ? items.length <= limit : items.length === limit
    assert(isFull && (items.length > 0 || after === null), () => `a page for ${limit} has ${items.length} items`)
    assert(next === null || next !== after, 'a listing moves on')
    all.push(...items)
    after = next
  } while (after !== null)
  return all
}
