// Invalid arguments must be rejected before anything is sent or written. Plain JavaScript callers have no type checks,
// so the tests cast their arguments to `never`.
import t from 'tap'
import type { Test } from 'tap'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import {
  assertAdmitted,
  expressFencing,
  fastifyFencing,
  fileTokens,
  guardOpenTransaction,
  guardedCommands,
  guardedRead,
  guardedReplace,
  guardedSet,
  guardedTransaction,
  installPostgresGuard,
  memoryTokens,
  postgresTokens,
  redisTokens,
} from '../../../src/guard/index.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

type Call = (given: never) => unknown

/** A store method that fails the test if it is called, which means that the argument checks let a call through. */
const reached = (): never => {
  throw new Error('this must not be reached')
}
const redis = { eval: reached, evalsha: reached }
const postgres = { query: reached }
const fence = { resource: 'cart', token: 34 }

/** Asserts that `call` rejects each invalid argument with the matching error message. */
async function assertRejects(t: Test, call: Call, wrong: readonly [given: unknown, says: RegExp][]): Promise<void> {
  for (const [given, message] of wrong) {
    await t.rejects(async () => call(given as never), { name: 'GuardError', code: 'invalid_option', message })
  }
}

t.test('guardedSet accepts only strings, numbers and Buffers, and validates its options', async (t) => {
  const set = { ...fence, key: 'cart', value: 'x' }
  await assertRejects(t, (given: object) => guardedSet(redis, { ...set, ...given }), [
    [{ value: { items: 3 } }, /^value: must be a string, a number or a Buffer .*, not an object$/],
    [{ value: { key: 'cart' } }, /^value: /],
    [{ value: new Date() }, /^value: .* not an object of class Date$/],
    [{ value: new Uint8Array(2) }, /^value: /],
    [{ value: ['a'] }, /^value: .* not an array$/],
    [{ value: undefined }, /^value: .* not undefined$/],
    [{ value: null }, /^value: .* not null$/],
    [{ value: Number.NaN }, /^value: .* not NaN$/],
    [{ key: undefined }, /^key: must be a string, not undefined$/],
    [{ key: 7 }, /^key: /],
    [{ ttl: 30 }, /^"ttl": there is no such option; did you mean ttlMs\?$/],
    [{ expires: 30 }, /^"expires": there is no such option$/],
    [{ ttlMs: 0 }, /^ttlMs: must be a whole number of milliseconds from 1, not 0$/],
    [{ ttlMs: 1.5 }, /^ttlMs: /],
    [{ ttlMs: '30' }, /^ttlMs: .* not the string "30"$/],
  ])
})

t.test('guardedCommands takes lists of words, with every key as { key }', async (t) => {
  await assertRejects(t, (commands: never) => guardedCommands(redis, { ...fence, commands }), [
    [undefined, /^commands: must be a list of commands, not undefined$/],
    ['SET cart x', /^commands: /],
    [
      ['SET', 'cart', 'x'],
      /^commands\[0\]: must be an array of a command name and its arguments, not the string "SET"$/,
    ],
    [
      [
        ['GET', { key: 'a' }],
        ['SET', { key: 'a' }, { key: 'b', items: 3 }],
      ],
      /^commands\[1\]\[2\]: /,
    ],
    [[['GET', { key: undefined }]], /^commands\[0\]\[1\]\.key: /],
    // eslint-disable-next-line no-sparse-arrays
    [[['SET', { key: 'a' }, ,]], /^commands\[0\]\[2\]: .* not undefined$/],
  ])
  await assertRejects(t, (given: object) => guardedCommands(redis, { ...fence, commands: [], ...given }), [
    [{ value: 'x' }, /^"value": there is no such option$/],
  ])
})

t.test(
  'an object without the methods of a connection is rejected, and the error names the missing methods',
  async (t) => {
    const lacksScripts = /^redis: must be a client with the methods eval and evalsha/
    const lacksQuery = /must have the method query, not /
    const notConnections: readonly unknown[] = [undefined, null, 'redis://127.0.0.1', {}, { query: 1, eval: reached }]
    const redisWrong = notConnections.map((given): [unknown, RegExp] => [given, lacksScripts])
    const postgresWrong = notConnections.map((given): [unknown, RegExp] => [given, lacksQuery])
    await assertRejects(t, (given) => guardedSet(given, { ...fence, key: 'cart', value: 'x' }), redisWrong)
    await assertRejects(t, (given) => redisTokens(given), redisWrong)
    await assertRejects(t, (given) => guardedTransaction(given, fence, async () => {}), postgresWrong)
    await assertRejects(t, (given) => guardOpenTransaction(given, fence), postgresWrong)
    await assertRejects(t, (given) => installPostgresGuard(given), postgresWrong)
    await assertRejects(t, (given) => postgresTokens(given), postgresWrong)
  },
)

t.test('the PostgreSQL guard validates its options', async (t) => {
  const wrong: [unknown, RegExp][] = [
    [{ idle: 5 }, /^"idle": there is no such option; did you mean idleMs\?$/],
    [{ idleMs: -1 }, /^idleMs: must be a number of milliseconds from 0 to 2147483647, not -1$/],
    [{ idleMs: '5s' }, /^idleMs: .* not the string "5s"$/],
    [{ idleMs: Infinity }, /^idleMs: /],
  ]
  await assertRejects(t, (given: object) => guardedTransaction(postgres, { ...fence, ...given }, reached), wrong)
  await assertRejects(t, (given: object) => guardOpenTransaction(postgres, { ...fence, ...given }), wrong)
  await assertRejects(t, (work) => guardedTransaction(postgres, fence, work), [
    [undefined, /^work: must be a function/],
  ])
  await assertRejects(t, (options) => guardedTransaction(postgres, options, reached), [
    [undefined, /^options: must be/],
  ])
})

t.test('the file guard takes a path and text or bytes, and writes nothing otherwise', async (t) => {
  const folder = temporaryDirectory(t)
  const path = join(folder, 'file')
  await assertRejects(t, (content) => guardedReplace({ path, token: 34 }, content), [
    [undefined, /^content: must be a string or bytes, not undefined$/],
    [{ items: 3 }, /^content: /],
    [['a', 'b'], /^content: /],
  ])
  const wrong: [unknown, RegExp][] = [
    [{ path: undefined }, /^path: must be a path, not undefined$/],
    [{ path: '' }, /^path: /],
    [{ permissions: 0o600 }, /^"permissions": there is no such option$/],
  ]
  await assertRejects(t, (given: object) => guardedReplace({ path, token: 34, ...given }, 'x'), wrong)
  await assertRejects(t, (given: object) => guardedRead({ path, token: 34, ...given }), wrong)
  await assertRejects(t, (given) => fileTokens(given), [
    [undefined, /^options: /],
    [{ path }, /^"path": /],
    [{ folder: '' }, /^folder: /],
  ])
  t.same(readdirSync(folder), [])
})

t.test('a fence may be the lock itself, or what fencingOf returns, with all their fields', async (t) => {
  const lock = { what: 'lock', name: 'orders', token: 34, sequence: 3, ttlMs: 30_000 }
  const path = join(temporaryDirectory(t), 'file')
  await guardedReplace({ path, ...lock }, 'x')
  const fencing = { ...fence, confirm: async () => {} }
  t.equal(String(await guardedRead({ path, ...fencing })), 'x')
})

t.test('a token passed as a string is rejected, and the error says how to convert it', async (t) => {
  const given = { resource: 'cart', token: '34' as never }
  const said = 'a token must be an integer from 1 to 2^53 - 1, not the string "34": convert it with Number()'
  await t.rejects(memoryTokens().admit(given), { code: 'invalid_token', message: said })
  await t.rejects(memoryTokens().admit(undefined as never), { code: 'invalid_option', message: /^a fence must be/ })
})

t.test('memoryTokens and the HTTP guards validate their options', async (t) => {
  await assertRejects(t, (given) => memoryTokens(given), [
    [{ max: 5 }, /^"max": there is no such option$/],
    [{ resourcesMax: '5' }, /^resourcesMax: /],
    [{ resourcesMax: Number.NaN }, /^resourcesMax: /],
  ])
  const tokens = memoryTokens()
  const resource = () => 'orders'
  for (const fencing of [expressFencing, fastifyFencing]) {
    await assertRejects(t, (given) => fencing(given), [
      [undefined, /^options: /],
      [{ resource }, /^tokens: must have the method admit, not undefined$/],
      [{ tokens }, /^resource: must be a function, not undefined$/],
      [{ tokens, resource, methods: ['POST'] }, /^"methods": there is no such option$/],
    ])
  }
})

t.test('a custom store that returns no verdict admits no token', async (t) => {
  for (const answer of [undefined, null, true, false, 'admitted', {}, { kind: 'fine' }]) {
    const store = { admit: async () => answer as never }
    await t.rejects(assertAdmitted(store, fence), { code: 'invalid_option', message: /^tokens: admit must resolve to/ })
  }
})
