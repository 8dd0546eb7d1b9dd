// Loads the parts of jose that verify JWTs.
import type * as Jose from 'jose'

type JoseParts = Pick<typeof Jose, 'createLocalJWKSet' | 'jwtVerify' | 'errors'>

let jose: Promise<JoseParts> | null = null

/** Loaded on demand, because Jest cannot require this ES module. Only the first call needs its files. */
export function loadJose(): Promise<JoseParts> {
  jose ??= importJose()
  return jose
}

/** Importing the whole package would slow down the start of a node. */
async function importJose(): Promise<JoseParts> {
  const [{ createLocalJWKSet }, { jwtVerify }, errors] = await Promise.all([
    import('jose/jwks/local'),
    import('jose/jwt/verify'),
    import('jose/errors'),
  ])
  return { createLocalJWKSet, jwtVerify, errors }
}
