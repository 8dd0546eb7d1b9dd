// Compares lock names by their UTF-8 bytes, which equals code point order. JavaScript compares UTF-16 code units
// instead. The two differ where a surrogate (0xD800-0xDFFF, half of a code point above 0xFFFF) meets a unit above the
// surrogates (0xE000-0xFFFF): the surrogate is the smaller unit but belongs to the greater code point.

/** A name with a cached flag for whether `<` orders it correctly. Computing the flag costs more than a comparison. */
export interface OrderedName {
  readonly name: string
  /** True if all UTF-16 code units of the name are below 0xD800. */
  readonly plain: boolean
}

export function orderedName(name: string): OrderedName {
  return { name, plain: isPlain(name) }
}

export function isPlain(name: string): boolean {
  return !/[\ud800-\uffff]/.test(name)
}

export function isNameBefore(a: OrderedName, b: OrderedName): boolean {
  // If either name has no code unit from 0xD800 up, UTF-16 order and byte order agree at the first difference.
  return a.plain || b.plain ? a.name < b.name : isBeforeByCodePoints(a.name, b.name)
}

function isBeforeByCodePoints(a: string, b: string): boolean {
  const length = Math.min(a.length, b.length)
  for (let index = 0; index < length; index += 1) {
    const unitOfA = a.charCodeAt(index)
    const unitOfB = b.charCodeAt(index)
    if (unitOfA !== unitOfB) return rank(unitOfA) < rank(unitOfB)
  }
  return a.length < b.length
}

/** Maps a code unit to a sort key that puts surrogates above all other units. */
function rank(unit: number): number {
  return unit >= 0xd800 && unit <= 0xdfff ? unit + 0x2800 : unit
}
