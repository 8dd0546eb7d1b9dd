// The fencing guard for Redis. One script compares the token, records it and runs the guarded commands, so a former
// holder's write cannot be applied after a newer holder's. The guard is only as durable as the Redis server;
// docs/guides/fencing/redis.md lists the required settings.
//
// Redis errors pass through unchanged, except those raised by the guard's script.
import { checkFenceOptions, invalidOption } from './arguments.ts'
import { GuardError, staleToken } from './errors.ts'
import { checkFence } from './fence.ts'
import type { Fence, HighestTokens, Verdict } from './fence.ts'
import { checkConnection, encodeCommands, isReply, keyOf, runScript, wordOf } from './redis-script.ts'
import type { RedisCommands, RedisConnection, RedisScriptOptions, RedisWord } from './redis-script.ts'

export interface GuardedSet extends Fence {
  readonly key: string
  readonly value: RedisWord
  /** The TTL of the value. The recorded token does not expire. */
  readonly ttlMs?: number | undefined
}

export interface GuardedCommands extends Fence {
  /**
   * Commands as for `redis-cli`, each a list of words with its keys marked: `['INCRBY', { key: 'stock' }, 5]`. In Redis
   * Cluster, all keys must contain `hashTag(resource)`.
   */
  readonly commands: RedisCommands
}

/**
 * Returns the hash tag of a resource. Keys with the same tag share a Redis Cluster slot, as scripts require: name them
 * `${hashTag(resource)}:state`, for example. Braces in the resource name are escaped, because they would end the tag
 * early.
 */
export function hashTag(resource: string): string {
  return `{${resource.replace(/[%{}]/g, (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`)}}`
}

/** Returns the key that stores a resource's highest token. It does not expire, and only the guard may write to it. */
export function guardKey(resource: string): string {
  return `holdfast:guard:${hashTag(resource)}`
}

/** Sets `key`. Rejects with `token_stale`, and sets nothing, if a higher token was seen for the resource. */
export async function guardedSet(redis: RedisConnection, options: GuardedSet): Promise<void> {
  checkFenceOptions(options, ['key', 'value', 'ttlMs'])
  const { resource, token, key, value, ttlMs } = options
  keyOf('key', key)
  if (ttlMs !== undefined && !(Number.isSafeInteger(ttlMs) && ttlMs >= 1)) {
    throw invalidOption('ttlMs', 'must be a whole number of milliseconds from 1', ttlMs)
  }
  const expiry = ttlMs === undefined ? [] : ['PX', ttlMs]
  await guardedCommands(redis, { resource, token, commands: [['SET', { key }, wordOf('value', value), ...expiry]] })
}

/**
 * Runs the commands atomically and returns their replies. If a higher token was seen for the resource, runs none and
 * rejects with `token_stale`. If a command fails, earlier ones stay applied and later ones do not run. A retry by the
 * Redis client runs the commands again with the same token, so prefer idempotent commands. Lua rounds integers above
 * 2^53 in replies, but the stored values are exact.
 */
export async function guardedCommands(redis: RedisConnection, guarded: GuardedCommands): Promise<unknown[]> {
  checkConnection(redis)
  checkFenceOptions(guarded, ['commands'])
  checkFence(guarded)
  const { resource, token, commands } = guarded
  const { verdict, replies } = await run(redis, { resource, token }, encodeCommands(commands))
  if (verdict.kind === 'admitted') return replies
  throw staleToken({ resource, token, highest: verdict.highest })
}

/** Returns a store that keeps the highest tokens in Redis, shared by all processes, for the HTTP guards. */
export function redisTokens(redis: RedisConnection): HighestTokens {
  checkConnection(redis)
  return {
    admit: async (fence) => {
      checkFence(fence)
      return (await run(redis, fence, { keys: [], arguments: [] })).verdict
    },
  }
}

interface ScriptResult {
  readonly verdict: Verdict
  readonly replies: unknown[]
}

async function run(
  redis: RedisConnection,
  { resource, token }: Fence,
  given: RedisScriptOptions,
): Promise<ScriptResult> {
  const scriptInput = { keys: [guardKey(resource), ...given.keys], arguments: [String(token), ...given.arguments] }
  const [first, ...replies] = await runScript(redis, scriptInput).catch((error: unknown) => {
    throw guardErrorOf(error, { resource, token })
  })
  // Some clients can be configured to return Buffers instead of strings.
  const kind = String(first)
  if (kind === 'admitted') return { verdict: { kind }, replies }
  if (kind === 'stale') return { verdict: { kind, highest: Number(String(replies[0])) }, replies: [] }
  throw new GuardError('memory_damaged', 'Redis returned an unexpected reply to the guard script')
}

function guardErrorOf(error: unknown, fence: Fence): unknown {
  if (isReply(error, 'HOLDFASTTOKEN')) {
    return new GuardError('invalid_token', error.message, { details: fence, cause: error })
  }
  if (isReply(error, 'HOLDFASTDAMAGED')) {
    return new GuardError('memory_damaged', error.message, { details: fence, cause: error })
  }
  return error
}
