// Compiles and runs Lua scripts within limits on steps, time, memory and depth.
//
// All of Lua's state is in one arena, from which memory is allocated and never freed. A compiled script is a copy of
// the arena, and each run begins by restoring that copy. So nothing lasts from one run to the next, and a run can be
// abandoned at any point by throwing an exception through the interpreter.
import { assert } from '../../base/assert.ts'
import { redisLimits } from '../protocol/limits.ts'
import { ErrorReply, Status } from '../protocol/reply.ts'
import type { Reply } from '../protocol/reply.ts'
import { isCommand } from '../protocol/request-reader.ts'
import type { Words } from '../protocol/request-reader.ts'
import { environmentSource } from './environment.ts'
import { countHookMask, loadLua, luaTypes } from './lua.ts'
import type { Pointer } from './lua.ts'

export type CompiledScript = Uint8Array

export interface ScriptCall {
  readonly keys: readonly string[]
  readonly args: readonly string[]
  readonly budget: Budget
  /** Runs a command. The script can catch an ErrorReply that this throws, but no other exception. */
  command(words: Words): Reply
}

/** The remaining work for the scripts of one transaction. */
export class Budget {
  steps: number = redisLimits.scriptSteps
  ms: number = redisLimits.scriptMs
  refunds: number = redisLimits.scriptRefunds
  replyBytes: number = redisLimits.scriptReplyBytes
}

/** The slowest step, a comparison of two large strings, takes about half a millisecond. */
const stepsPerCheck = 4
/** A longer time between two checks counts as this much, so that a pause of the process does not fail a script. */
const checkMsMax = 0.5
/** Each item of a reply counts as this size in addition to its text. */
const replyItemBytes = 64
const alignment = 8
const warmUpSource = `
for round = 1, 50 do
  for _, key in ipairs(KEYS) do
    if redis.call('get', key) == ARGV[1] then redis.call('pexpire', key, tonumber('1' .. round)) end
  end
end
return #KEYS`

export class Sandbox {
  readonly #lua = loadLua()
  readonly #api = this.#lua.api
  /** Strings pass through this buffer on their way into Lua. */
  readonly #scratch = this.#api.malloc(redisLimits.requestBytes)
  readonly #chunkName = this.#api.malloc(16)
  readonly #arena = this.#api.malloc(redisLimits.scriptMemoryBytes)
  readonly #restoreRuntime: () => void
  readonly #state: Pointer
  /** The arena with only the environment. */
  readonly #empty: Uint8Array
  #used = 0
  #call: ScriptCall | null = null
  #checkedAt = 0

  constructor() {
    const lua = this.#lua
    const api = this.#api
    lua.memory.write('@user_script\0', this.#chunkName, 'latin1')
    const allocator = lua.addFunction('int', (_: Pointer, old: Pointer, oldBytes: number, bytes: number) =>
      this.#allocate(old, oldBytes, bytes >>> 0),
    )
    const state = api.lua_newstate(allocator, 0)
    const command = lua.addFunction('int', (_state: Pointer) => this.#command())
    const hook = lua.addFunction('void', (_: Pointer, record: Pointer) => this.#checkLimits(record))
    this.#state = state
    this.#restoreRuntime = lua.saveRuntime()
    api.luaL_openlibs(state)
    this.#load(environmentSource)
    api.lua_pushcclosure(state, command, 0)
    assert(api.lua_pcall(state, 1, 1, 0) === 0, 'the Lua environment can be built')
    api.lua_sethook(state, hook, countHookMask, stepsPerCheck)
    this.#empty = this.#copyArena()
    this.#warmUp()
  }

  /** Throws an ErrorReply. */
  compile(source: string): CompiledScript {
    if (source.length > redisLimits.scriptBytes) throw exceeded(`${redisLimits.scriptBytes} bytes of source`)
    if ((source.match(/\b(?:and|or)\b/g)?.length ?? 0) > redisLimits.scriptOperators)
      throw exceeded(`${redisLimits.scriptOperators} logical operators`)
    // Lua would load this as bytecode, which it does not verify.
    if (source.startsWith('\x1b')) throw new ErrorReply('ERR Error compiling script: precompiled code is not allowed')
    this.#restore(this.#empty)
    this.#load(source)
    return this.#copyArena()
  }

  /** Throws an ErrorReply if the script fails, returns an error or exceeds a limit. */
  run(script: CompiledScript, call: ScriptCall): Reply {
    this.#restore(script)
    this.#call = call
    this.#checkedAt = performance.now()
    try {
      this.#push(call.keys)
      this.#push(call.args)
      const hasFailed = this.#api.lua_pcall(this.#state, 3, 1, 0) !== 0
      const reply = this.#popReply(call.budget, 0)
      if (reply instanceof ErrorReply) throw reply
      if (hasFailed) throw new ErrorReply(`ERR ${typeof reply === 'string' ? reply : 'the script raised an error'}`)
      return reply
    } finally {
      this.#call = null
    }
  }

  /** V8 compiles the interpreter's functions on first use, which would take most of the first script's time limit. */
  #warmUp(): void {
    const script = this.compile(warmUpSource)
    const budget = Object.assign(new Budget(), { ms: Infinity })
    this.run(script, { keys: ['key'], args: ['value'], budget, command: ([name]) => (name === 'get' ? 'value' : 1) })
  }

  #copyArena(): Uint8Array {
    return Uint8Array.prototype.slice.call(this.#lua.memory, this.#arena, this.#arena + this.#used)
  }

  #restore(copy: Uint8Array): void {
    const { memory } = this.#lua
    memory.set(copy, this.#arena)
    // The previous run may have handled the values of another identity.
    if (this.#used > copy.length) memory.fill(0, this.#arena + copy.length, this.#arena + this.#used)
    this.#used = copy.length
    this.#restoreRuntime()
  }

  /** Lua's `lua_Alloc`. */
  #allocate(old: Pointer, oldBytes: number, bytes: number): Pointer {
    if (bytes <= oldBytes) return bytes === 0 ? 0 : old
    const { scriptObjectBytes, scriptMemoryBytes } = redisLimits
    if (bytes > scriptObjectBytes) throw exceeded(`${scriptObjectBytes} bytes for one string or table`)
    if (this.#used + bytes > scriptMemoryBytes) throw exceeded(`${scriptMemoryBytes} bytes of memory`)
    if (this.#call !== null && bytes > redisLimits.scriptRefundObjectBytes) this.#call.budget.refunds = 0
    const block = this.#arena + this.#used
    this.#used += Math.ceil(bytes / alignment) * alignment
    if (oldBytes > 0) this.#lua.memory.copyWithin(block, old, old + oldBytes)
    return block
  }

  /** Time is limited as well as steps, because one step can compare or copy a large string. */
  #checkLimits(debugRecord: Pointer): void {
    assert(this.#call !== null, 'Lua runs only during a call')
    const { budget } = this.#call
    const now = performance.now()
    budget.steps -= stepsPerCheck
    budget.ms -= Math.min(now - this.#checkedAt, checkMsMax)
    this.#checkedAt = now
    if (budget.steps < 0) throw exceeded(`${redisLimits.scriptSteps} steps`)
    if (budget.ms < 0) throw exceeded(`${redisLimits.scriptMs} ms`)
    if (this.#api.lua_getstack(this.#state, redisLimits.scriptDepth, debugRecord) !== 0)
      throw exceeded(`${redisLimits.scriptDepth} nested calls`)
  }

  #load(source: string): void {
    this.#lua.memory.write(source, this.#scratch, 'latin1')
    if (this.#api.luaL_loadbuffer(this.#state, this.#scratch, source.length, this.#chunkName) !== 0)
      throw new ErrorReply(`ERR Error compiling script (new function): ${this.#stringAt(-1)}`)
  }

  /** `redis.pcall`, as a C function: it takes its arguments from the stack, and returns the number of its results. */
  #command(): number {
    assert(this.#call !== null, 'Lua runs only during a call')
    const { budget } = this.#call
    if (budget.refunds-- > 0 && budget.ms < redisLimits.scriptMs) budget.ms += redisLimits.scriptRefundMs
    let reply: Reply
    try {
      reply = this.#call.command(this.#commandWords())
    } catch (error) {
      if (!(error instanceof ErrorReply)) throw error
      reply = error
    }
    this.#push(reply)
    return 1
  }

  #commandWords(): Words {
    const api = this.#api
    const state = this.#state
    const words: string[] = []
    const count = api.lua_gettop(state)
    for (let index = 1, bytes = 0; index <= count; index++) {
      const type = api.lua_type(state, index)
      if (type !== luaTypes.string && type !== luaTypes.number)
        throw new ErrorReply('ERR Lua redis lib command arguments must be strings or integers')
      // Lua itself would format a number with only 14 digits.
      const word = type === luaTypes.number ? String(api.lua_tonumber(state, index)) : this.#stringAt(index)
      bytes += word.length
      if (index > redisLimits.requestWords || bytes > redisLimits.requestBytes)
        throw new ErrorReply('ERR the command is too large')
      words.push(word)
    }
    if (!isCommand(words)) throw new ErrorReply('ERR Please specify at least one argument for this redis lib call')
    return words
  }

  /** Converts a reply to a Lua value by the rules of Redis, and pushes it. */
  #push(reply: Reply): void {
    const api = this.#api
    const state = this.#state
    if (typeof reply === 'string') {
      this.#lua.memory.write(reply, this.#scratch, 'latin1')
      api.lua_pushlstring(state, this.#scratch, reply.length)
    } else if (typeof reply === 'number') api.lua_pushnumber(state, reply)
    else if (reply instanceof Status) this.#pushField('ok', reply.text)
    else if (reply instanceof ErrorReply) this.#pushField('err', reply.message)
    else if (Array.isArray(reply)) {
      api.lua_createtable(state, reply.length, 0)
      for (const [index, item] of reply.entries()) {
        this.#push(item)
        api.lua_rawseti(state, -2, index + 1)
      }
    } else api.lua_pushboolean(state, 0)
  }

  #pushField(name: string, text: string): void {
    this.#api.lua_createtable(this.#state, 0, 1)
    this.#push(name)
    this.#push(text)
    this.#api.lua_rawset(this.#state, -3)
  }

  /** Pops a Lua value, and converts it to a reply by the rules of Redis. */
  #popReply(budget: Budget, depth: number): Reply {
    const api = this.#api
    const state = this.#state
    const type = api.lua_type(state, -1)
    let reply: Reply = null
    if (type === luaTypes.string) reply = this.#stringAt(-1)
    else if (type === luaTypes.number) reply = toInteger(api.lua_tonumber(state, -1))
    else if (type === luaTypes.boolean) reply = api.lua_toboolean(state, -1) === 0 ? null : 1
    else if (type === luaTypes.table) reply = this.#tableReply(budget, depth)
    // Tables can refer to each other, so a small script can describe a huge reply.
    budget.replyBytes -= replyItemBytes + (typeof reply === 'string' ? reply.length : 0)
    if (budget.replyBytes < 0) throw exceeded(`${redisLimits.scriptReplyBytes} bytes for its reply`)
    api.lua_settop(state, -2)
    return reply
  }

  #tableReply(budget: Budget, depth: number): Reply {
    const api = this.#api
    const state = this.#state
    if (depth >= redisLimits.scriptDepth) throw exceeded(`${redisLimits.scriptDepth} nested tables in its reply`)
    api.lua_checkstack(state, 2)
    for (const name of ['err', 'ok']) {
      this.#push(name)
      api.lua_rawget(state, -2)
      const text = api.lua_type(state, -1) === luaTypes.string ? this.#stringAt(-1) : null
      api.lua_settop(state, -2)
      if (text === null) continue
      budget.replyBytes -= text.length + replyItemBytes
      return name === 'ok' ? new Status(text) : new ErrorReply(text)
    }
    const items: Reply[] = []
    for (;;) {
      api.lua_rawgeti(state, -1, items.length + 1)
      if (api.lua_type(state, -1) === luaTypes.nil) break
      items.push(this.#popReply(budget, depth + 1))
    }
    api.lua_settop(state, -2)
    return items
  }

  #stringAt(index: number): string {
    const start = this.#api.lua_tolstring(this.#state, index, 0)
    return this.#lua.memory.toString('latin1', start, start + this.#api.lua_objlen(this.#state, index))
  }
}

/** Redis truncates a number to 64 bits. One that does not fit becomes the lowest integer, as it does on x86. */
function toInteger(number: number): number | bigint {
  const whole = Math.trunc(number)
  if (Number.isSafeInteger(whole)) return whole
  return Math.abs(whole) < 2 ** 63 ? BigInt(whole) : -(2n ** 63n)
}

function exceeded(limit: string): ErrorReply {
  return new ErrorReply(`ERR the script exceeded the limit of ${limit}`)
}
