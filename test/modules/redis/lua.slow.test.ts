// The C runtime below the Lua sandbox, which scripts must neither exhaust nor corrupt.
import t from 'tap'
import { Budget, Sandbox } from '../../../src/redis/scripts/sandbox.ts'

const sandbox = new Sandbox()

/** Returns the distinct replies and errors of many runs. */
function outcomes(source: string, runs = 1): string[] {
  const script = sandbox.compile(source)
  const found = new Set<string>()
  for (let run = 0; run < runs; run++) {
    const budget = Object.assign(new Budget(), { ms: Infinity })
    try {
      found.add(JSON.stringify(sandbox.run(script, { keys: [], args: [], budget, command: () => null })))
    } catch (error) {
      found.add(String(error))
    }
  }
  return [...found]
}

t.test('abandoned scripts leak nothing, although each protected call takes memory outside the arena', async (t) => {
  t.same(outcomes('local function f() pcall(f) end f()', 20_000), [
    'ErrorReply: ERR the script exceeded the limit of 50 nested calls',
  ])
})

t.test('unpack rejects a range whose size overflows', async (t) => {
  for (const first of [1, 0, -1])
    t.same(outcomes(`return #{unpack({}, ${first}, 2^31 - 1)}`), [
      'ErrorReply: ERR user_script:1: too many results to unpack',
    ])
  t.same(outcomes('return {unpack({1, 2, 3}, 2)}'), ['[2,3]'])
})
