// Validators for individual option values, and the client's defaults. An invalid value throws an `invalid_option` that
// names it, and is never sent. option-table.ts lists which method takes which option.
import { hostname } from 'node:os'
import { report, runGuarded, warn } from '../runtime/report.ts'
import type { limits } from '../../api/limits.ts'
import type { Mode } from '../../base/enums.ts'
import { securitySettingsOf } from './default-scheme.ts'
import { isBehindGateway, parseEndpointArray, parseEndpointList } from './endpoint-list.ts'
import { invalid, mustBe } from '../types/errors.ts'
import type { ClientOptions, OnLost, ShareOptions, Trouble } from '../types/locks.ts'

type Limits = typeof limits

// These types make the compiler verify each value against the API's limits.
export const ttlMinMs: Limits['ttlMinMs'] = 1000
export const ttlMaxMs: Limits['ttlMaxMs'] = 86_400_000
const ttlDefaultMs: Limits['ttlDefaultMs'] = 30_000
export const labelMax: Limits['labelMax'] = 256
const metadataBytesMax: Limits['metadataBytesMax'] = 4096
/** The longest wait of a request without a session. */
export const callMaxMs: Limits['callMaxMs'] = 240_000
/** The largest limit of a semaphore. */
export const permitsMax: Limits['permitsMax'] = 1_000_000
/** All lock modes. `satisfies` makes the compiler report a missing one. */
const modes: readonly Mode[] = Object.keys({ exclusive: 0, shared: 0, permits: 0 } satisfies Record<Mode, 0>) as Mode[]
export const pauseMaxMs = 366 * 86_400_000
export const waitMaxMs: Limits['waitMaxMs'] = 86_400_000

const timeoutDefaultMs = 15_000
const nameBytesMax = 512
const notInNames = /[\p{Cc}\p{Cs}\ufeff]/u
const notInLabels = /[\p{Cs}\ufeff]/u

export interface ResolvedOptions extends Pick<ClientOptions, 'maxHoldMs' | 'lockDelayMs'> {
  /** The endpoints as URL origins with their path prefixes, without duplicates. */
  readonly endpoints: readonly string[]
  readonly owner: string
  readonly ttlMs: number
  readonly onLost: OnLost
  readonly timeoutMs: number
  readonly followLeader: boolean
  /** Never throws. */
  readonly onTrouble: (trouble: Trouble) => void
}

/** Throws `invalid_option` if the endpoints are missing or malformed. */
export function resolveOptions(options: Partial<ClientOptions>): ResolvedOptions {
  const { endpoints, owner, ttlMs = ttlDefaultMs, onLost = 'abort', timeoutMs = timeoutDefaultMs } = options
  const { onTrouble = warnOf } = options
  const parsed = endpoints === undefined ? endpointsOfEnvironment(options) : parseEndpointArray(endpoints)
  return {
    endpoints: parsed,
    owner: owner ?? `${hostname()}:${process.pid}`.slice(0, labelMax),
    ttlMs,
    maxHoldMs: options.maxHoldMs,
    lockDelayMs: options.lockDelayMs,
    onLost,
    timeoutMs,
    followLeader: (options.followLeader ?? true) && !isBehindGateway(parsed),
    onTrouble: (trouble) =>
      void runGuarded(
        () => onTrouble(trouble),
        (error) => report(`onTrouble failed for "${trouble.message}"`, error),
      ),
  }
}

/** Throws `invalid_option` if `mode`, `permits` and `limit` are invalid or contradict each other. */
export function checkShare({ mode, permits, limit }: ShareOptions): void {
  if (mode !== undefined && !modes.includes(mode))
    throw mustBe('mode', modes.map((one) => `'${one}'`).join(' or '), mode)
  if (limit === undefined) {
    if (mode === 'permits' || permits !== undefined)
      throw invalid('limit', 'is required for a semaphore: set it to the total number of permits')
    return
  }
  if (!(Number.isSafeInteger(limit) && limit >= 1 && limit <= permitsMax))
    throw mustBe('limit', `a whole number from 1 to ${permitsMax}`, limit)
  if (mode !== undefined && mode !== 'permits')
    throw invalid('limit', `is valid only for a semaphore, not in mode ${mode}`)
  if (permits !== undefined && !(Number.isSafeInteger(permits) && permits >= 1 && permits <= limit))
    throw mustBe('permits', 'a whole number from 1 to `limit`', permits)
}

function endpointsOfEnvironment(options: Partial<ClientOptions>): readonly string[] {
  const list = process.env['HOLDFAST_ENDPOINTS'] ?? ''
  if (list.trim() === '') throw invalid('endpoints', 'are missing: pass this option or set HOLDFAST_ENDPOINTS')
  return parseEndpointList(list, securitySettingsOf(options))
}

function warnOf({ kind, message }: Trouble): void {
  if (kind !== 'recovered') warn(message)
}

/** Throws `invalid_option` if this is not a valid lock name. */
export function checkLockName(name: unknown): asserts name is string {
  const isName =
    typeof name === 'string' &&
    name !== '' &&
    name !== '.' &&
    name !== '..' &&
    Buffer.byteLength(name) <= nameBytesMax &&
    !notInNames.test(name)
  if (isName) return
  const rule = `a string of 1 to ${nameBytesMax} bytes of UTF-8 without control characters or byte order marks, and not . or ..`
  throw invalid('name', `must be ${rule}${typeof name === 'string' ? '' : `; this is a ${typeof name}`}`)
}

/** Throws `invalid_option` if no lock name can start with this prefix. */
export function checkPrefix(prefix: unknown): void {
  if (typeof prefix !== 'string') throw mustBe('prefix', 'a string', prefix)
  // These strings are not valid lock names, but they are valid prefixes.
  if (!['', '.', '..'].includes(prefix)) checkLockName(prefix)
}

export function checkToken(token: unknown): void {
  if (!Number.isSafeInteger(token) || Number(token) < 1) throw mustBe('token', 'a whole number from 1', token)
}

export function checkTtl(ttlMs: unknown): void {
  if (Number.isInteger(ttlMs) && Number(ttlMs) >= ttlMinMs && Number(ttlMs) <= ttlMaxMs) return
  throw mustBe('ttlMs', `a whole number of milliseconds from ${ttlMinMs} to ${ttlMaxMs}`, ttlMs)
}

/** Validates `waitMs`, which may be fractional or `Infinity`. */
export function checkWait(waitMs: unknown, { hasSession }: { hasSession: boolean }): void {
  if (typeof waitMs !== 'number' || !(waitMs >= 0))
    throw mustBe('waitMs', 'a number of milliseconds, 0 or more', waitMs)
  if (waitMs > callMaxMs && !hasSession)
    throw mustBe('waitMs', `at most ${callMaxMs} milliseconds without a session`, waitMs)
}

export function checkTimeout(timeoutMs: unknown): void {
  if (typeof timeoutMs !== 'number' || !(timeoutMs > 0))
    throw mustBe('timeoutMs', 'a number of milliseconds above 0', timeoutMs)
}

export function checkOnLost(onLost: unknown): void {
  if (onLost !== 'abort' && onLost !== 'exit' && onLost !== 'kill')
    throw mustBe('onLost', "'abort', 'exit' or 'kill'", onLost)
}

export function checkLabel(option: 'owner' | 'name' | 'reason', text: unknown): void {
  if (typeof text === 'string' && text.length <= labelMax && !notInLabels.test(text)) return
  throw mustBe(option, `a string of at most ${labelMax} characters without byte order marks`, text)
}

export function checkId(option: 'session' | 'requestId', id: unknown): void {
  if (typeof id === 'string' && /^[A-Za-z0-9._:-]{1,128}$/.test(id)) return
  throw invalid(option, 'must be 1 to 128 characters of A-Z a-z 0-9 . _ : -')
}

/** Throws `invalid_option` unless the path can be used as is in an HTTP request line. */
export function checkPath(path: unknown): void {
  if (typeof path !== 'string' || !/^\/[\x21-\x7e]*$/.test(path))
    throw invalid('path', 'must begin with a slash and be percent-encoded')
}

export function checkMetadata(metadata: unknown): void {
  if (typeof metadata !== 'object' || metadata === null || Array.isArray(metadata))
    throw mustBe('metadata', 'an object', metadata)
  let text: string | undefined
  try {
    text = JSON.stringify(metadata)
  } catch (error) {
    throw invalid('metadata', 'must be serializable as JSON', error)
  }
  // An object with `toJSON` may serialize to a non-object, or to nothing.
  if (text?.startsWith('{') !== true || Buffer.byteLength(text) > metadataBytesMax) {
    throw invalid('metadata', `must be an object of at most ${metadataBytesMax} bytes as JSON`)
  }
}

export function checkFunction(option: string, given: unknown): void {
  if (given !== undefined && typeof given !== 'function') throw mustBe(option, 'a function', given)
}
