// A fast 32-bit hash of plain data. It ignores the order of an object's fields, and fields that are undefined.

export function fingerprintOf(value: unknown): number {
  if (Array.isArray(value)) return value.reduce<number>((hash, item) => mix(hash, fingerprintOf(item)), 1)
  if (typeof value !== 'object' || value === null) return hashText(String(value))
  let sum = 0
  for (const name in value) {
    const field: unknown = Reflect.get(value, name)
    if (field !== undefined) sum = (sum + mix(hashText(name), fingerprintOf(field))) >>> 0
  }
  return sum
}

function hashText(text: string): number {
  let hash = text.length
  for (let index = 0; index < text.length; index++) hash = mix(hash, text.charCodeAt(index))
  return hash
}

function mix(hash: number, word: number): number {
  const product = Math.imul((hash + 0x9e3779b9) ^ Math.imul(word, 0x85ebca6b), 0xc2b2ae35)
  return (product ^ (product >>> 15)) >>> 0
}
