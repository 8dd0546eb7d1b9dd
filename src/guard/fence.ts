// The fencing check common to all guards: whether a token may still act on a resource. A resource is the data that one
// lock protects, under a name chosen by the user. Tokens are compared only within a resource. All guards validate names
// and tokens here, so they accept the same values.
import { describeValue, invalidOption } from './arguments.ts'
import { GuardError, staleToken } from './errors.ts'

export interface Fence {
  /** 1-1,024 bytes of UTF-8 without control characters. The name of the lock is a good choice. */
  readonly resource: string
  /** The fencing token of the grant: an integer from 1 to 2^53 - 1. */
  readonly token: number
}

export type Verdict =
  | { readonly kind: 'admitted' }
  /** `highest` is the higher token that was seen, or null if the store cannot report it. */
  | { readonly kind: 'stale'; readonly highest: number | null }

/**
 * A store of the highest token of each resource. `admit` compares and records the token atomically: a token lower than
 * one admitted before is stale, and a higher or equal one (the same holder again) is admitted. The promise rejects if
 * the store cannot be checked.
 */
export interface HighestTokens {
  admit(fence: Fence): Promise<Verdict>
}

const resourceBytesMax = 1024

/** Throws `invalid_token` or `invalid_option`. */
export function checkFence(fence: Fence): void {
  if (typeof fence !== 'object' || fence === null) {
    throw new GuardError('invalid_option', `a fence must be { resource, token }, not ${describeValue(fence)}`)
  }
  const { resource, token } = fence
  checkToken(token)
  if (!isResource(resource)) {
    const rule = `1-${resourceBytesMax} bytes of UTF-8 without control characters`
    throw new GuardError(
      'invalid_option',
      `a resource name must be a string of ${rule}, not ${describeValue(resource)}`,
    )
  }
}

/** Throws `invalid_token`. */
export function checkToken(token: unknown): void {
  if (isToken(token)) return
  // `holdfast run` passes the token in an environment variable, so callers often forget to convert it from a string.
  const hint = typeof token === 'string' && parseToken(token) !== null ? ': convert it with Number()' : ''
  throw new GuardError(
    'invalid_token',
    `a token must be an integer from 1 to 2^53 - 1, not ${describeValue(token)}${hint}`,
  )
}

/**
 * Checks a token against a store. Throws if a custom store returns anything but a verdict, so that the guard fails
 * closed.
 */
export async function checkAgainstStore(tokens: HighestTokens, fence: Fence): Promise<Verdict> {
  checkFence(fence)
  const verdict: Verdict | null | undefined = await tokens.admit(fence)
  if (verdict?.kind === 'admitted' || verdict?.kind === 'stale') return verdict
  throw new GuardError('invalid_option', `tokens: admit must resolve to a verdict, not ${describeValue(verdict)}`)
}

/** Like `HighestTokens.admit`, but throws `token_stale` for a stale token. */
export async function assertAdmitted(tokens: HighestTokens, fence: Fence): Promise<void> {
  const verdict = await checkAgainstStore(tokens, fence)
  if (verdict.kind === 'stale') throw staleToken({ ...fence, highest: verdict.highest })
}

/** Parses a token: decimal digits without a sign, leading zero or space. Null for anything else. */
export function parseToken(text: string): number | null {
  if (!/^[1-9][0-9]{0,15}$/.test(text)) return null
  const token = Number(text)
  return isToken(token) ? token : null
}

function isToken(value: unknown): boolean {
  return Number.isSafeInteger(value) && Number(value) >= 1
}

/** Validates a resource name. Lone surrogates are rejected because UTF-8 cannot encode them, so names could collide. */
function isResource(value: unknown): boolean {
  if (typeof value !== 'string' || value === '') return false
  return !/[\p{Control}\p{Surrogate}]/u.test(value) && Buffer.byteLength(value) <= resourceBytesMax
}

/**
 * The fields of a lock that `readingToken` needs. All shared holders of a lock have the same `fence`, and the cluster
 * never issues `fence + 1` as a token. A read with `fence + 1` therefore fences off all earlier holders, and any write
 * with `fence` itself, while it admits the other readers and the next exclusive holder.
 */
export interface ReadingLock {
  readonly mode: string
  readonly token: number
  readonly fence: number | null
}

/**
 * Returns the token to use for guarded reads under this lock: in `guardedRead`, for a SELECT or GET, or as
 * `Fencing-Token`. For an exclusive lock it is the lock's own token. Throws `invalid_option` for semaphore permits,
 * because no guard can protect a resource with concurrent writers.
 */
export function readingToken({ mode, token, fence }: ReadingLock): number {
  // A lock that is being downgraded to shared mode has no fence until the cluster confirms the downgrade.
  if (mode === 'exclusive' || (mode === 'shared' && fence === null)) return token
  if (fence === null) throw invalidOption('mode', 'must be `shared` or `exclusive`', mode)
  return fence + 1
}
