// Memoizes a function's recent results. The whole cache is dropped when it is full, so that its entries die in the
// young generation: caching an event's text for the event's lifetime costs more GC time than encoding it again.

const resultsMax = 1024

export function memoize<Key, Result>(compute: (key: Key) => Result): (key: Key) => Result {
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
