// The scope of a pause, which is one lock or a prefix, and how requests and responses spell it.
import { mayOperate } from './access-key.js'

/** @import { Caller, Pause } from './responses.d.ts' */

/** @typedef {{ name: string, isPrefix: boolean }} Scope one lock, or all locks whose names start with a prefix */

/**
 * The pauses that cover all locks of this scope.
 * @param {Scope} scope
 * @param {readonly Pause[]} pauses
 */
export function pausesOf(scope, pauses) {
  const covers = (/** @type {Scope} */ wider) => isInScope(scope.name, wider) && (wider.isPrefix || !scope.isPrefix)
  return pauses.filter((pause) => covers(scopeOf(pause)))
}

/**
 * The pauses that cover some, but not all locks of this scope.
 * @param {Scope} scope
 * @param {readonly Pause[]} pauses
 */
export function pausesWithin(scope, pauses) {
  const covering = pausesOf(scope, pauses)
  return pauses.filter((pause) => isInScope(scopeOf(pause).name, scope) && !covering.includes(pause))
}

/**
 * Finds the pause that has exactly this scope.
 * @param {Scope} scope
 * @param {readonly Pause[]} pauses
 */
export function findPause({ name, isPrefix }, pauses) {
  return pauses.find((pause) => scopeOf(pause).name === name && scopeOf(pause).isPrefix === isPrefix)
}

/**
 * @param {string} lock
 * @param {Scope} scope
 */
export function isInScope(lock, { name, isPrefix }) {
  return isPrefix ? lock.startsWith(name) : lock === name
}

/**
 * @param {Scope} a
 * @param {Scope} b
 */
export function overlaps(a, b) {
  return isInScope(a.name, b) || isInScope(b.name, a)
}

/**
 * @param {Caller} caller
 * @param {Scope} scope
 */
export function mayOperateScope(caller, { name, isPrefix }) {
  // No lock name has a control character, so only a permission for a prefix covers this name.
  return mayOperate(caller, isPrefix ? `${name}\n` : name)
}

const looksLikePrefix = (/** @type {string} */ text) => /[/*]$/.test(text)

/**
 * @param {Pause} pause
 * @returns {Scope}
 */
export function scopeOf({ scope, lock }) {
  if (lock !== undefined) return { name: lock, isPrefix: false }
  return { name: scope.replace(/\*$/, ''), isPrefix: looksLikePrefix(scope) }
}

/**
 * The fields with which a request names the scope.
 * @param {Scope} scope
 * @returns {{ scope: string, exact?: true }}
 */
export function scopeFields({ name, isPrefix }) {
  if (isPrefix) return { scope: name.endsWith('/') ? name : `${name}*` }
  return looksLikePrefix(name) ? { scope: name, exact: true } : { scope: name }
}
