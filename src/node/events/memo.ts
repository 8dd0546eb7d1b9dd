// The latest results of a function, for those who ask for the same soon after. It forgets all of them when it is full,
// so they are collected young: keeping an event's text for as long as the event costs more than making it.

const resultsMax = 1024

export function memoized<Key, Result>(compute: (key: Key) => Result): (key: Key) => Result {
  let results = new Map<Key, Result>()
  return (key) => {
    const known = results.get(key)
    if (known !== undefined) return known
    if (results.size === resultsMax) results = new Map()
    const result = compute(key)
    results.set(key, result)
    return result
  }
}
