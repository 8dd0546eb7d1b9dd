// The limits and the isolation of the Lua sandbox. differential.process.test.ts compares ordinary scripts with a real Redis.
import t from 'tap'
import { keyLimits } from '../../../src/service/redis/key-draft.ts'
import { redisLimits } from '../../../src/redis/protocol/limits.ts'
import { ErrorReply } from '../../../src/redis/protocol/reply.ts'
import type { Reply } from '../../../src/redis/protocol/reply.ts'
import { Budget, Sandbox } from '../../../src/redis/scripts/sandbox.ts'
import { ScriptCache } from '../../../src/redis/scripts/script-cache.ts'

const sandbox = new Sandbox()
const timeless = () => Object.assign(new Budget(), { ms: Infinity })

/** Returns the reply, or the text of the error. Every command replies with its words. */
function run(source: string, budget = timeless()): Reply {
  try {
    return sandbox.run(sandbox.compile(source), { keys: [], args: [], budget, command: (words) => words.join(' ') })
  } catch (error) {
    if (error instanceof ErrorReply) return error.message
    throw error
  }
}

const large = 'local s = "xxxxxxxxxxxxxxx" for i = 1, 11 do s = s .. s end '

// This is the first test, because the crash depends on which code V8 has optimized before.
t.test('the process survives the optimization of the interpreter after many scripts', async (t) => {
  for (const source of ['return {1, "a", {ok = "b"}}', 'local t = {} for i = 1, 40 do t = {t, t} end return t'])
    for (let round = 0; round < 10; round++) run(source)
  const script = sandbox.compile('if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) end')
  const command = ([name]: readonly string[]) => (name === 'get' ? 'v' : 1)
  let sum = 0
  for (let round = 0; round < 30_000; round++)
    sum += Number(sandbox.run(script, { keys: ['k'], args: ['v'], budget: timeless(), command }))
  t.equal(sum, 30_000)
})

t.test('a script that exceeds a limit ends with its name, even inside pcall, and the next one runs', async (t) => {
  const limits = {
    'while true do end': '20000 steps',
    'local function f() return 1 + f() end f()': '50 nested calls',
    'local s = "x" while true do s = s .. s end': '65536 bytes for one string or table',
    [`${large} for i = 1, 99 do local t = s .. i end`]: '1048576 bytes of memory',
  }
  for (const [source, limit] of Object.entries(limits)) {
    t.equal(run(source), `ERR the script exceeded the limit of ${limit}`)
    t.equal(run(`pcall(function() ${source} end) return 1`), `ERR the script exceeded the limit of ${limit}`)
    t.equal(run('return 1'), 1)
  }
  t.match(run(' '.repeat(redisLimits.scriptBytes + 1)), /16384 bytes of source/)
})

t.test('a chain of logical operators, which compiles in quadratic time, is limited', async (t) => {
  for (const operator of ['1 and ', '(1)or']) {
    t.equal(run(`return ${operator.repeat(1000)}(1)`), 1)
    t.match(run(`return ${operator.repeat(1001)}(1)`), /limit of 1000 logical operators/)
  }
})

t.test('a script whose few steps are slow runs out of time', async (t) => {
  const budget = Object.assign(new Budget(), { steps: Infinity })
  t.match(run(`${large} while true do local t = s:upper() end`, budget), /limit of 3 ms/)
})

t.test('the time limit leaves room for two commands on each key that a script may use', async (t) => {
  // A slow machine, on which a command takes 40 µs.
  let nowMs = 0
  t.capture(performance, 'now', () => nowMs)
  const command = () => ((nowMs += 0.04), 0)
  const keys = Array.from({ length: keyLimits.keysMax }, (_, n) => `key-${n}`)
  const eachKey = 'for _, key in ipairs(KEYS) do redis.call("exists", key) end '
  const runWithKeys = (source: string) =>
    sandbox.run(sandbox.compile(source), { keys, args: [], budget: new Budget(), command })
  t.equal(runWithKeys(`${eachKey.repeat(2)} return #KEYS`), keys.length)
  t.throws(() => runWithKeys(eachKey.repeat(4)), /limit of 3 ms/, 'further commands return no time')
  t.throws(() => runWithKeys(large + eachKey.repeat(2)), /limit of 3 ms/, 'nor do those of a script with large strings')
})

t.test('a script cannot save up time with fast commands', async (t) => {
  let nowMs = 0
  t.capture(performance, 'now', () => nowMs)
  const command = ([name]: readonly string[]) => ((nowMs += name === 'slow' ? 0.4 : 0), 0)
  const script = sandbox.compile('for i = 1, 200 do redis.call("fast") end while true do redis.call("slow") end')
  t.throws(() => sandbox.run(script, { keys: [], args: [], budget: new Budget(), command }), /limit of 3 ms/)
  t.ok(nowMs < 4, `${nowMs} ms`)
})

t.test('the scripts of one transaction share their budget', async (t) => {
  const budget = timeless()
  t.same([run('for i = 1, 15000 do end', budget), run('for i = 1, 15000 do end', budget)].map(Boolean), [false, true])
})

t.test('a cyclic or exponential reply is rejected', async (t) => {
  t.match(run('local t = {} t[1] = t return t'), /50 nested tables/)
  t.match(run('local t = {} for i = 1, 40 do t = {t, t} end return t'), /65536 bytes for its reply/)
})

t.test('library functions that could run for long without a step are missing or bounded', async (t) => {
  t.same(run('return {string.rep, string.find, ("").gsub, table.sort, math.random}'), [])
  t.match(run('table.insert({}, -2^31, 1)'), /position out of bounds/)
  t.match(
    run('local t = {1, 2, 3, 4} for i = 3, 30 do t[2^i] = 1 end t[5] = 1 return table.remove(t, -2^30)'),
    /bounds/,
  )
  t.match(run('return unpack({}, 1, 2^31 - 1)'), /too many results/)
})

t.test('a script cannot reach files, load code or change its environment', async (t) => {
  const names = 'io os require package debug load loadstring dofile setfenv getfenv setmetatable rawset coroutine _G'
  for (const name of names.split(' ')) t.match(run(`return ${name}`), `nonexistent global variable '${name}'`)
  t.match(run('\x1bLua'), /precompiled code is not allowed/)
  t.match(run('x = 1'), /readonly table/)
})

t.test('nothing lasts from one run to the next', async (t) => {
  const source = 'redis.seen = (redis.seen or 0) + 1 string.len = nil return redis.seen'
  const script = sandbox.compile(source)
  const again = () => sandbox.run(script, { keys: [], args: [], budget: timeless(), command: () => null })
  t.same([again(), again(), run('return string.len("ab")')], [1, 1, 2])
})

t.test('an exception that is not an error reply passes through pcall', async (t) => {
  const script = sandbox.compile('pcall(redis.pcall, "get") return 1')
  const command = () => {
    throw new RangeError('rejected')
  }
  t.throws(() => sandbox.run(script, { keys: [], args: [], budget: timeless(), command }), RangeError)
})

t.test('integers beyond 32 bits survive formatting and commands', async (t) => {
  t.equal(
    run('return string.format("%d%% %s %5d %i", 1767225600000.7, 2^40, -3, -2^33)'),
    '1767225600000% 1099511627776    -3 -8589934592',
  )
  t.match(run('return string.format("%x", 2^40)'), /needs a number below 2\^31/)
  t.equal(run('return redis.call("pexpire", 2^53 - 1)'), 'pexpire 9007199254740991')
})

t.test('the cache evicts its oldest scripts to stay within its memory', async (t) => {
  const cache = new ScriptCache(sandbox)
  const loaded = Array.from({ length: 600 }, (_, n) => cache.load(`return ${n}`))
  const kept = loaded.filter(({ sha }) => cache.get(sha) !== undefined)
  t.same(
    kept.map(({ sha }) => sha),
    loaded.slice(-kept.length).map(({ sha }) => sha),
  )
  t.ok(kept.length >= 200, 'enough for many libraries')
  t.ok(kept.reduce((sum, { script }) => sum + script.length, 0) <= redisLimits.scriptCacheBytes)
})
