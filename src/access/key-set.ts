// Parses the public keys of a JWT issuer (a JSON Web Key Set), and finds out which of them can verify a signature. The
// other keys are ignored, so that these stay usable (RFC 7517, section 5).
import { createPublicKey, hash } from 'node:crypto'
import type { KeyObject } from 'node:crypto'
import type { JWK, JWTVerifyGetKey } from 'jose'
import { describeError } from './download.ts'
import { loadJose } from './jose.ts'
import { outlineJson } from './json-outline.ts'

/** Only asymmetric signature algorithms are accepted. */
export const algorithms = [
  'RS256',
  'RS384',
  'RS512',
  'PS256',
  'PS384',
  'PS512',
  'ES256',
  'ES384',
  'ES512',
  'EdDSA',
  'Ed25519',
]
/** These members decide whether a key is usable, and are no secret. */
const describedMembers = ['kid', 'kty', 'crv', 'alg', 'use', 'key_ops']
const describedKeysMax = 5

export interface KeySet {
  /** Resolves only the usable keys. */
  readonly find: JWTVerifyGetKey
  readonly text: string
  readonly fingerprints: ReadonlySet<string>
  readonly hasUsableKey: boolean
  /** Says that no key is usable, or which keys are ignored, and why. It is null if there is nothing to correct. */
  readonly problem: string | null
}

/** No error quotes the text, which may be a private key. */
export async function parseKeySet(text: string): Promise<KeySet> {
  const keys = keysIn(text)
  const reasons = await Promise.all(keys.map(whyUnusable))
  const usable = keys.filter((_, index) => reasons[index] === null)
  const hasUsableKey = usable.length > 0
  const ignored = keys.flatMap((key, index) => {
    // Many issuers also publish a key for encryption.
    if (reasons[index] === null || (hasUsableKey && key.use === 'enc')) return []
    return `key ${index + 1} ${JSON.stringify(key, describedMembers).slice(0, 200)} is ignored: ${reasons[index]}`
  })
  const problems = ignored.slice(0, describedKeysMax)
  if (!hasUsableKey) problems.unshift('they contain no public key that can verify a JWT')
  const { createLocalJWKSet } = await loadJose()
  return {
    find: createLocalJWKSet({ keys: usable }),
    text,
    fingerprints: new Set(keys.flatMap(fingerprintsIn)),
    hasUsableKey,
    problem: problems.length > 0 ? problems.join('; ') : null,
  }
}

function keysIn(text: string): readonly JWK[] {
  let keys: unknown
  try {
    keys = JSON.parse(text)?.keys
  } catch {
    throw notAKeySet(text.includes('-----BEGIN ') ? 'they are in PEM format' : describeSyntaxError(text))
  }
  if (!Array.isArray(keys) || !keys.every(isObject)) throw notAKeySet('their JSON has no list of keys')
  return keys
}

function isObject(value: unknown): value is JWK {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function notAKeySet(mistake: string): Error {
  return new Error(`${mistake}; they must be a JSON Web Key Set, such as {"keys": [{"kty": "RSA", ...}]}`)
}

function describeSyntaxError(text: string): string {
  try {
    outlineJson(text)
    return 'they are not JSON'
  } catch (error) {
    return `they are not JSON (${describeError(error)})`
  }
}

/**
 * Resolves to null for a usable key. The rules of jose are stricter than those of Node.js, and it applies some only while
 * it verifies. A key is therefore usable if jose gets as far as rejecting a wrong signature with it.
 */
async function whyUnusable(key: JWK): Promise<string | null> {
  const { createLocalJWKSet, jwtVerify, errors } = await loadJose()
  for (const alg of algorithms) {
    const header = Buffer.from(JSON.stringify({ alg })).toString('base64url')
    try {
      await jwtVerify(`${header}.e30.AA`, createLocalJWKSet({ keys: [key] }))
    } catch (error) {
      if (error instanceof errors.JWSSignatureVerificationFailed) return null
      if (!(error instanceof errors.JWKSNoMatchingKey)) return describeError(error)
    }
  }
  return 'these members allow no supported signature algorithm'
}

export function fingerprintOf(key: KeyObject): string {
  return hash('sha256', key.export({ type: 'spki', format: 'der' }))
}

/** Returns no fingerprint for an unsupported key type. */
function fingerprintsIn(key: JWK): readonly string[] {
  try {
    return [fingerprintOf(createPublicKey({ key: { ...key }, format: 'jwk' }))]
  } catch {
    return []
  }
}
