// The commands that read and change keys. Each is parsed into an action, so that a syntax error is reported at once.
// The service runs the action in a transaction, possibly several times.
import { randomUUID } from 'node:crypto'
import type { Keys } from '../../service/redis/key-transaction.ts'
import { manualPage } from '../protocol/limits.ts'
import { ErrorReply, ok, quote, Status } from '../protocol/reply.ts'
import type { Reply } from '../protocol/reply.ts'
import { commands, integer, syntaxError, wrongArity } from './command.ts'
import type { Command } from './command.ts'

export type Action = (keys: Keys) => Reply

export interface KeyCommand extends Command {
  /** Whether every argument is a key. Otherwise only the first one is. */
  readonly isMultiKey?: true
  /** Unconditional writes are for scripts, which check first. Elsewhere they would turn Holdfast into a cache. */
  readonly isForScripts?: true
  /** Whether the command deletes keys regardless of their values. */
  readonly deletesByName?: true
  /** Throws an ErrorReply. */
  parse(args: readonly string[], isInScript: boolean): Action
}

/** The value of a lock that was not acquired through this protocol. It cannot equal a value that a client chose. */
const nativeValue = `held through the Holdfast API ${randomUUID()}`
const stringType = new Status('string')
const noType = new Status('none')
const any = Infinity

const del: KeyCommand = {
  arity: [1, any],
  isMultiKey: true,
  deletesByName: true,
  parse: (names) => (keys) => names.filter((name) => keys.delete(name)).length,
}

export const keyCommands = commands<KeyCommand>({
  get: { arity: [1, 1], parse: reads(valueOf) },
  mget: { arity: [1, any], isMultiKey: true, parse: (names) => (keys) => names.map((name) => valueOf(keys, name)) },
  exists: {
    arity: [1, any],
    isMultiKey: true,
    parse: (names) => (keys) => names.filter((name) => exists(keys, name)).length,
  },
  type: { arity: [1, 1], parse: reads((keys, name) => (exists(keys, name) ? stringType : noType)) },
  getrange: { arity: [3, 3], parse: parseGetRange },
  ttl: { arity: [1, 1], parse: reads((keys, name) => remaining(keys, name, 1000)) },
  pttl: { arity: [1, 1], parse: reads((keys, name) => remaining(keys, name, 1)) },
  'holdfast.token': { arity: [2, 2], parse: reads(tokenOf) },
  set: { arity: [2, any], parse: parseSet },
  setnx: { arity: [2, 2], parse: (args) => setIfAllFree(pairsOf('setnx', args)) },
  msetnx: { arity: [2, any], isForScripts: true, parse: (args) => setIfAllFree(pairsOf('msetnx', args)) },
  mset: { arity: [2, any], isForScripts: true, parse: (args) => setAll(pairsOf('mset', args), Infinity) },
  setex: { arity: [3, 3], isForScripts: true, parse: (args) => parseSetEx('setex', 1000, args) },
  psetex: { arity: [3, 3], isForScripts: true, parse: (args) => parseSetEx('psetex', 1, args) },
  expire: { arity: [2, any], parse: (args) => parseExpire('expire', 1000, args) },
  pexpire: { arity: [2, any], parse: (args) => parseExpire('pexpire', 1, args) },
  del,
  unlink: del,
  delifeq: { arity: [2, 2], parse: ([name = '', value = '']) => deleteIfEqual(name, value) },
  delex: { arity: [3, 3], parse: parseDelEx },
})

/** Outside a script, PERSIST is an unknown command, because it cannot check who holds the key. */
export const scriptCommands = commands<KeyCommand>({
  ...Object.fromEntries(keyCommands),
  persist: { arity: [1, 1], parse: parsePersist },
})

export function onlyInScripts(what: string): ErrorReply {
  return new ErrorReply(
    `ERR ${what} is allowed only in scripts: Holdfast stores locks, not cached data. Use SET with NX. See ${manualPage}`,
  )
}

function reads(read: (keys: Keys, name: string, argument: string) => Reply): KeyCommand['parse'] {
  return ([name = '', argument = '']) =>
    (keys) =>
      read(keys, name, argument)
}

function exists(keys: Keys, name: string): boolean {
  return keys.get(name) !== undefined
}

function valueOf(keys: Keys, name: string): string | null {
  const key = keys.get(name)
  return key === undefined ? null : (key.value ?? nativeValue)
}

/** Nil means that the caller does not hold the key, so a holder without a token gets an error instead. */
function tokenOf(keys: Keys, name: string, value: string): number | null {
  const key = keys.get(name)
  if (key?.value !== value) return null
  if (key.token !== undefined) return key.token
  throw new ErrorReply(
    `ERR key ${quote(name)} has no fencing token for this value. Call HOLDFAST.TOKEN after the script or transaction that creates the key, and do not change the value`,
  )
}

function remaining(keys: Keys, name: string, unitMs: number): number {
  const ms = keys.ttlMs(name)
  return ms === undefined ? -2 : ms === Infinity ? -1 : Math.round(ms / unitMs)
}

function parseGetRange([name = '', first = '', last = '']: readonly string[]): Action {
  const start = integer(first)
  const end = integer(last)
  return (keys) => {
    const value = valueOf(keys, name) ?? ''
    const position = (index: number): number => (index < 0 ? Math.max(0, value.length + index) : index)
    return start < 0 && end < 0 && start > end ? '' : value.slice(position(start), position(end) + 1)
  }
}

/** `SET key value [NX | XX | IFEQ value] [GET] [EX seconds | PX milliseconds | KEEPTTL]` */
function parseSet([name = '', value = '', ...options]: readonly string[], isInScript: boolean): Action {
  let condition = ''
  let expiry = ''
  let expected = ''
  let duration = ''
  let returnsOld = false
  const operand = (): string => {
    const word = options.shift()
    if (word === undefined) throw syntaxError()
    return word
  }
  while (options.length > 0) {
    const option = operand().toUpperCase()
    if (option === 'GET') returnsOld = true
    else if (['NX', 'XX', 'IFEQ'].includes(option) && ['', option].includes(condition)) condition = option
    else if (['EX', 'PX', 'KEEPTTL'].includes(option) && ['', option].includes(expiry)) expiry = option
    else if (option === 'EXAT' || option === 'PXAT')
      throw new ErrorReply(`ERR ${option} is not supported, because locks do not use the wall clock. See ${manualPage}`)
    else throw syntaxError()
    if (option === 'IFEQ') expected = operand()
    if (option === 'EX' || option === 'PX') duration = operand()
  }
  const ttlMs =
    expiry === '' ? Infinity : expiry === 'KEEPTTL' ? 'keep' : positiveMs('set', duration, expiry === 'EX' ? 1000 : 1)
  if (condition === '' && !isInScript) throw onlyInScripts('SET without NX, XX or IFEQ')
  return (keys) => {
    const old = valueOf(keys, name)
    const isMet = condition === 'IFEQ' ? old === expected : condition !== (old === null ? 'XX' : 'NX')
    if (isMet) keys.set(name, value, ttlMs)
    return returnsOld ? old : isMet ? ok : null
  }
}

function parseSetEx(
  command: string,
  unitMs: number,
  [name = '', duration = '', value = '']: readonly string[],
): Action {
  return setAll([[name, value]], positiveMs(command, duration, unitMs))
}

type Pairs = readonly (readonly [name: string, value: string])[]

function pairsOf(command: string, args: readonly string[]): Pairs {
  if (args.length % 2 !== 0) throw wrongArity(command)
  return args.flatMap((name, index) => (index % 2 === 0 ? [[name, args[index + 1] ?? ''] as const] : []))
}

function setAll(pairs: Pairs, ttlMs: number): Action {
  return (keys) => {
    for (const [name, value] of pairs) keys.set(name, value, ttlMs)
    return ok
  }
}

function setIfAllFree(pairs: Pairs): Action {
  return (keys) => {
    if (pairs.some(([name]) => exists(keys, name))) return 0
    setAll(pairs, Infinity)(keys)
    return 1
  }
}

/** The options of EXPIRE. The TTL of a key that never expires is Infinity. */
const expireConditions = new Map<string, (oldMs: number, newMs: number) => boolean>([
  ['NX', (oldMs) => oldMs === Infinity],
  ['XX', (oldMs) => oldMs !== Infinity],
  ['GT', (oldMs, newMs) => newMs > oldMs],
  ['LT', (oldMs, newMs) => newMs < oldMs],
])

/** `EXPIRE key duration [NX | XX | GT | LT]`. A duration that is not positive deletes the key. */
function parseExpire(command: string, unitMs: number, [name = '', duration = '', ...words]: readonly string[]): Action {
  const options = new Set(words.map((word) => word.toUpperCase()))
  const conditions = [...options].map((option) => {
    const condition = expireConditions.get(option)
    if (condition === undefined) throw new ErrorReply(`ERR Unsupported option ${quote(option)}`)
    return condition
  })
  if ((options.has('NX') && options.size > 1) || (options.has('GT') && options.has('LT')))
    throw new ErrorReply(`ERR the options ${[...options].join(' and ')} are not compatible`)
  const ttlMs = milliseconds(command, duration, unitMs)
  return (keys) => {
    if (!conditions.every((isMet) => isMet(keys.ttlMs(name) ?? 0, ttlMs))) return 0
    return Number(ttlMs > 0 ? keys.expire(name, ttlMs) : keys.delete(name))
  }
}

/** The reply is 0 if the key is missing, or has no TTL to remove. */
function parsePersist([name = '']: readonly string[]): Action {
  return (keys) => Number(keys.ttlMs(name) !== Infinity && keys.expire(name, Infinity))
}

function parseDelEx([name = '', condition = '', value = '']: readonly string[]): Action {
  if (condition.toUpperCase() !== 'IFEQ') throw new ErrorReply(`ERR DELEX supports only IFEQ. See ${manualPage}`)
  return deleteIfEqual(name, value)
}

function deleteIfEqual(name: string, value: string): Action {
  return (keys) => Number(keys.get(name)?.value === value && keys.delete(name))
}

function milliseconds(command: string, duration: string, unitMs: number): number {
  const ms = integer(duration) * unitMs
  if (!Number.isSafeInteger(ms)) throw invalidExpiry(command)
  return ms
}

function positiveMs(command: string, duration: string, unitMs: number): number {
  const ms = milliseconds(command, duration, unitMs)
  if (ms <= 0) throw invalidExpiry(command)
  return ms
}

function invalidExpiry(command: string): ErrorReply {
  return new ErrorReply(`ERR invalid expire time in '${command}' command`)
}
