import { invalidOption } from './arguments.ts'
import type { RedisScriptOptions, RedisWord } from './redis-connection.ts'

export interface RedisKey {
  readonly key: string
}

export type RedisCommands = readonly (readonly (RedisWord | RedisKey)[])[]

/** The maximum number of words in a command. Lua passes them on its stack, which holds only a few thousand values. */
const wordsMax = 1000

/**
 * Encodes the commands as keys and arguments for the script, excluding the guard's own key and token. The guard's key
 * is KEYS[1], so the indexes here start at 2. Throws `invalid_option`.
 */
export function encodeCommands(commands: unknown): RedisScriptOptions {
  if (!Array.isArray(commands)) throw invalidOption('commands', 'must be a list of commands', commands)
  const keys: (string | Buffer)[] = []
  const words: (string | Buffer)[] = []
  commands.forEach((command: unknown, at) => {
    const name = `commands[${at}]`
    if (!Array.isArray(command)) throw invalidOption(name, 'must be a list of words', command)
    const { length } = command
    if (length === 0 || length > wordsMax) throw invalidOption(name, `must have 1 to ${wordsMax} words`, length)
    words.push(String(length))
    // Unlike `forEach`, this loop visits the holes of a sparse array, so they are rejected.
    for (const [position, word] of command.entries()) {
      if (isKey(word)) words.push(String(keys.push(keyOf(`${name}[${position}].key`, word.key)) + 1))
      else words.push('0', wordOf(`${name}[${position}]`, word))
    }
  })
  return { keys, arguments: words }
}

/** Throws `invalid_option`. */
export function keyOf(name: string, key: unknown): string | Buffer {
  if (typeof key === 'string' || Buffer.isBuffer(key)) return key
  throw invalidOption(name, 'must be a string', key)
}

/**
 * Converts a primitive to a Redis argument. Throws `invalid_option` for objects, which would be stored as unreadable
 * text.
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
