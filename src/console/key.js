// The user's access key, and what it allows. It lives in the session storage of this tab, and leaves it only in a header.

/** Below one proxy there may be several clusters, and none gets the key of another. */
const item = `holdfast key ${location.pathname}`

export function storedKey() {
  try {
    return sessionStorage.getItem(item)
  } catch {
    // Browsers that block cookies block this, too.
    return null
  }
}

/** @param {string | null} key */
export function storeKey(key) {
  if (key === null) sessionStorage.removeItem(item)
  else sessionStorage.setItem(item, key)
}

/**
 * Only decides which buttons are shown: the node judges each call.
 * @param {import('./answers.d.ts').Caller} caller
 * @param {string} [lock] without it: on all locks
 */
export function mayOperate({ rights }, lock) {
  return rights.operate.some(
    (scope) => scope === '*' || (scope.endsWith('/') ? lock?.startsWith(scope) : lock === scope),
  )
}
