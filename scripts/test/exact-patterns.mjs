// Tightens tap's patterns, so that an assertion fails when the value differs from what the pattern shows. By itself,
// `t.match(lock, { holders: [] })` passes for a held lock, and `{ leader: 'n1' }` matches the leader `n10`.
//
// - An array, a Map or a Set must have as many items as its pattern. To check only some items, write `{ 0: first }`.
// - `{}` matches only an empty object. To accept any object, write `Object`.
// - A string inside an object or an array must be equal, unless it contains a space and so is part of a text. To find a
//   single word in a text, write a regular expression.
// - Binary data, a URL or a date matches only an equal one. Tap finds no fields in most of them, and so no difference.
// - A Buffer matches no object pattern, because tap never compares a Buffer's fields. Assert the field itself instead.
//
// `npm test`, `npx tap` and the mutants load this file, but `node FILE` does not. test/repo/patterns.test.ts needs it.
// Tap compares values with `tcompare`, which is not in package.json because this must be tap's own copy.
import { isDeepStrictEqual, types } from 'node:util'
import { Same } from 'tcompare'

// All comparisons extend `Same`. Its `print` reports a mismatch if `simple` is false, and otherwise visits the children.
const print = Reflect.get(Same.prototype, 'print')
Same.prototype.print = function () {
  if (differs(this.object, this.expect, this.parent !== null)) this.simple = false
  return print.call(this)
}

function differs(value, pattern, isNested) {
  if (typeof pattern === 'string')
    return isNested && typeof value === 'string' && !pattern.includes(' ') && value !== pattern
  if (typeof value !== 'object' || value === null || typeof pattern !== 'object' || pattern === null) return false
  if (pattern instanceof RegExp) return false
  if (pattern instanceof URL) return !(value instanceof URL) || value.href !== pattern.href
  if (types.isDate(pattern)) return !types.isDate(value) || !Object.is(value.getTime(), pattern.getTime())
  if (isBinary(value) && isBinary(pattern)) return !bytesOf(value).equals(bytesOf(pattern))
  if (Buffer.isBuffer(value)) return !isDeepStrictEqual([...value], pattern)
  if (isBinary(pattern)) return !Array.isArray(value) || value.length !== pattern.length
  if (Array.isArray(pattern) || pattern instanceof Map || pattern instanceof Set)
    return sizeOf(value) !== sizeOf(pattern)
  return pattern.constructor === Object && Object.keys(pattern).length === 0 && sizeOf(value) !== 0
}

function sizeOf(value) {
  return Symbol.iterator in value ? (value.length ?? value.size) : Object.keys(value).length
}

/**
 * @param {object} value
 * @returns {value is ArrayBufferLike | ArrayBufferView}
 */
function isBinary(value) {
  return types.isAnyArrayBuffer(value) || ArrayBuffer.isView(value)
}

/**
 * @param {ArrayBufferLike | ArrayBufferView} data
 * @returns {Buffer}
 */
function bytesOf(data) {
  return ArrayBuffer.isView(data) ? Buffer.from(data.buffer, data.byteOffset, data.byteLength) : Buffer.from(data)
}
