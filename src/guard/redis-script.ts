// The Lua script of the Redis guard, with the code that encodes its arguments and runs it. Redis runs scripts
// atomically, so the token check and the guarded writes are one step, and they reach replicas and the append-only file
// together.
//
// Lua numbers are doubles, exact only up to 2^53, so larger tokens are rejected. The token is stored as the text that
// was sent, so it does not depend on how Lua formats numbers.
//
// KEYS[1] holds the highest token, and ARGV[1] is the caller's token. The rest of ARGV is a list of commands, each
// encoded as its number of words followed by the words. A word is either 0 followed by a literal, or an index into
// KEYS. The script thus touches only declared keys, as Redis Cluster, ACLs and client key prefixes require.
import { createHash } from 'node:crypto'
import { hasMethod, invalidOption } from './arguments.ts'
import { GuardError } from './errors.ts'

const guardScript = `
local function parse(text)
  if type(text) ~= 'string' or not string.match(text, '^[1-9]%d*$') or #text > 16 then return nil end
  local number = tonumber(text)
  if number > 9007199254740991 then return nil end
  return number
end

local token = parse(ARGV[1])
if not token then return redis.error_reply('HOLDFASTTOKEN a token is an integer from 1 to 2^53 - 1') end
local kept = redis.call('TYPE', KEYS[1]).ok
if kept ~= 'none' then
  local highest = kept == 'string' and parse(redis.call('GET', KEYS[1])) or nil
  if not highest then return redis.error_reply('HOLDFASTDAMAGED ' .. KEYS[1] .. ' holds something that is not a token') end
  if token < highest then return {'stale', redis.call('GET', KEYS[1])} end
end
-- SET takes a time to live away that somebody may have put there. First of all: when a command fails, those after it are
-- not run, those before it have had their effect, and the token stays.
redis.call('SET', KEYS[1], ARGV[1])

local replies = {'admitted'}
local at = 2
while at <= #ARGV do
  local words = {}
  local count = tonumber(ARGV[at])
  at = at + 1
  for n = 1, count do
    local key = tonumber(ARGV[at])
    if key == 0 then at = at + 1 end
    words[n] = key == 0 and ARGV[at] or KEYS[key]
    at = at + 1
  end
  replies[#replies + 1] = redis.call(unpack(words))
end
return replies
`

export interface RedisKey {
  readonly key: string
}

export type RedisCommands = readonly (readonly (RedisWord | RedisKey)[])[]

/** The maximum number of words in a command. Lua passes them on its stack, which holds only a few thousand values. */
const wordsMax = 1000

/**
 * Encodes the commands as keys and arguments for the script, excluding the guard's own key and token. The guard's key
 * is KEYS[1], so the indexes here start at 2. Throws `invalid_option`.
 *
 * @internal
 */
export function encodeCommands(commands: unknown): RedisScriptOptions {
  if (!Array.isArray(commands)) throw invalidOption('commands', 'must be a list of commands', commands)
  const keys: (string | Buffer)[] = []
  const words: (string | Buffer)[] = []
  commands.forEach((command: unknown, at) => {
    const name = `commands[${at}]`
    if (!Array.isArray(command))
      throw invalidOption(name, 'must be an array of a command name and its arguments', command)
    const { length } = command
    if (length === 0 || length > wordsMax) throw invalidOption(name, `must have 1 to ${wordsMax} elements`, length)
    words.push(String(length))
    // Unlike `forEach`, this loop visits the holes of a sparse array, so they are rejected.
    for (const [position, word] of command.entries()) {
      if (isKey(word)) words.push(String(keys.push(keyOf(`${name}[${position}].key`, word.key)) + 1))
      else words.push('0', wordOf(`${name}[${position}]`, word))
    }
  })
  return { keys, arguments: words }
}

/** @internal Throws `invalid_option`. */
export function keyOf(name: string, key: unknown): string | Buffer {
  if (typeof key === 'string' || Buffer.isBuffer(key)) return key
  throw invalidOption(name, 'must be a string', key)
}

/**
 * Converts a primitive to a Redis argument. Throws `invalid_option` for objects, which would be stored as unreadable
 * text.
 *
 * @internal
 */
export function wordOf(name: string, word: unknown): string | Buffer {
  if (typeof word === 'string' || Buffer.isBuffer(word)) return word
  if (typeof word === 'number' && !Number.isNaN(word)) return String(word)
  if (typeof word === 'bigint' || typeof word === 'boolean') return String(word)
  throw invalidOption(name, 'must be a string, a number or a Buffer (write objects as JSON)', word)
}

function isKey(word: unknown): word is { key: unknown } {
  return typeof word === 'object' && word !== null && !Buffer.isBuffer(word) && Object.keys(word).join() === 'key'
}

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

/** @internal Throws `invalid_option`. */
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
 *
 * @internal
 */
export async function runScript(redis: RedisConnection, given: RedisScriptOptions): Promise<readonly unknown[]> {
  let reply: unknown
  try {
    reply = await requirePromise(
      'evalsha' in redis ? redis.evalsha(scriptSha1, ...flatArguments(given)) : redis.evalSha(scriptSha1, given),
    )
  } catch (error) {
    if (!isReply(error, 'NOSCRIPT')) throw error
    reply = await ('evalsha' in redis
      ? redis.eval(guardScript, ...flatArguments(given))
      : redis.eval(guardScript, given))
  }
  if (Array.isArray(reply)) return reply
  // Inside MULTI, Redis only queues the script until EXEC, so the guard would never see its result.
  if (String(reply) === 'QUEUED') throw inTransactionError()
  throw new GuardError('memory_damaged', 'Redis returned an unexpected reply to the guard script')
}

function flatArguments({
  keys,
  arguments: words,
}: RedisScriptOptions): [keyCount: number, ...keysAndArguments: RedisWord[]] {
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
