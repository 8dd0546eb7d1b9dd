// Stores the user's access key in the tab's session storage and checks its permissions. The key is sent only in a
// header.

/**
 * The storage key includes the URL path, so that clusters behind the same proxy never receive each other's access key.
 */
const item = `holdfast key ${location.pathname}`

export function storedKey() {
  try {
    return sessionStorage.getItem(item)
  } catch {
    // Browsers that block cookies also block session storage.
    return null
  }
}

/** @param {string | null} key */
export function storeKey(key) {
  if (key === null) sessionStorage.removeItem(item)
  else sessionStorage.setItem(item, key)
}

/** @param {import('./responses.d.ts').Caller} caller */
export function mayReadAll({ rights }) {
  return rights.read.includes('*')
}

/**
 * Whether the caller has the `operate` permission. Only controls which buttons appear; the node authorizes each call.
 * @param {import('./responses.d.ts').Caller} caller
 * @param {string} [lock] if omitted, the permission must cover all locks
 */
export function mayOperate({ rights }, lock) {
  return rights.operate.some(
    (scope) => scope === '*' || (/[/*]$/.test(scope) ? lock?.startsWith(scope.replace(/\*$/, '')) : lock === scope),
  )
}
