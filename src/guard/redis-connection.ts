import { createHash } from 'node:crypto'
import { hasMethod, invalidOption } from './arguments.ts'
import { GuardError } from './errors.ts'
import { guardScript } from './redis-script.ts'

export type RedisWord = string | number | Buffer

/** The subset of an `ioredis` client or `Cluster` that the guard uses. */
export interface RedisScripts {
  evalsha(sha1: string, keyCount: number, ...keysAndArguments: RedisWord[]): Promise<unknown>
  eval(script: string, keyCount: number, ...keysAndArguments: RedisWord[]): Promise<unknown>
}

export interface RedisScriptOptions {
  keys: (string | Buffer)[]
  arguments: (string | Buffer)[]
}

/** The subset of a node-redis client (the package `redis`), pool or cluster that the guard uses. */
export interface RedisOptionScripts {
  evalSha(sha1: string, options: RedisScriptOptions): Promise<unknown>
  eval(script: string, options: RedisScriptOptions): Promise<unknown>
}

export type RedisConnection = RedisScripts | RedisOptionScripts

/** Throws `invalid_option`. */
export function checkConnection(redis: unknown): void {
  const isConnection = hasMethod(redis, 'eval') && (hasMethod(redis, 'evalsha') || hasMethod(redis, 'evalSha'))
  if (!isConnection)
    throw invalidOption('redis', 'must be a client with the methods eval and evalsha (or evalSha)', redis)
}

const scriptSha1 = createHash('sha1').update(guardScript).digest('hex')

/**
 * Runs the script by its hash, and sends it in full if Redis does not know it, as after a restart or failover. ioredis
 * takes keys and arguments in one list, and node-redis as options. Either way the client knows which are keys, so it
 * can route the call in a cluster and add its key prefix.
 */
export async function runScript(redis: RedisConnection, given: RedisScriptOptions): Promise<readonly unknown[]> {
  let reply: unknown
  try {
    reply = await requirePromise(
      'evalsha' in redis ? redis.evalsha(scriptSha1, ...flatArguments(given)) : redis.evalSha(scriptSha1, given),
    )
  } catch (error) {
    if (!isReply(error, 'NOSCRIPT')) throw error
    reply = await ('evalsha' in redis ? redis.eval(guardScript, ...flatArguments(given)) : redis.eval(guardScript, given))
  }
  if (Array.isArray(reply)) return reply
  // Inside MULTI, Redis only queues the script until EXEC, so the guard would never see its result.
  if (String(reply) === 'QUEUED') throw inTransactionError()
  throw new GuardError('memory_damaged', 'Redis answered the guard’s script with something else than it returns')
}

function flatArguments({ keys, arguments: words }: RedisScriptOptions): [keyCount: number, ...keysAndArguments: RedisWord[]] {
  return [keys.length, ...keys, ...words]
}

/**
 * Throws unless the call returned a promise. Pipeline and MULTI objects have a client's methods but return themselves.
 */
function requirePromise(result: Promise<unknown>): Promise<unknown> {
  if (hasMethod(result, 'then')) return result
  throw inTransactionError()
}

function inTransactionError(): GuardError {
  const why = 'redis: must be a connection of its own, not a pipeline or MULTI, whose EXEC may still run this write'
  return new GuardError('invalid_option', why)
}

export function isReply(error: unknown, prefix: string): error is Error {
  return error instanceof Error && error.message.startsWith(prefix)
}
