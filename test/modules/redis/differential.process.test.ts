// Random commands, transactions and scripts give the same replies on Holdfast and on a real Redis. The generators leave
// out the differences that docs/reference/redis.md lists: errors are compared by their code, remaining TTLs to the hour,
// and a script or transaction fails only before it has written.
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { fc } from '../../support/fast-check.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { openRaw, startRedis } from './in-process.ts'
import type { RawClient } from './in-process.ts'
import type { Word } from './resp.ts'

const directory = mkdtempSync(join(tmpdir(), 'holdfast-redis-'))
const socket = join(directory, 'socket')
const server = spawnForTest('redis-server', ['--port', '0', '--unixsocket', socket, '--save', '', '--dir', directory], {
  stdio: ['ignore', 'pipe', 'inherit'],
})
t.teardown(() => (server.kill(), rmSync(directory, { recursive: true })))
for (let log = ''; !/ready to accept/i.test(log);) log += String(await once(server.stdout ?? server, 'data'))
const holdfast = await startRedis(t)

const hour = 3600
const key = fc.constantFrom('@a', '@b', '@c')
const keys = fc.array(key, { minLength: 1, maxLength: 3 })
const value = fc.constantFrom('x', 'y', '', '42', '\0\xff\r\n')

const hours = fc.integer({ min: 1, max: 1000 })
const of = (...parts: (Word | fc.Arbitrary<Word | Word[]>)[]) =>
  fc.tuple(...parts.map((part) => (typeof part === 'object' ? part : fc.constant(part)))).map((words) => words.flat())
const oneOf = (...words: (Word | Word[])[]) => fc.constantFrom(...words)

const seconds = hours.map((count) => count * hour)
const ms = hours.map((count) => count * hour * 1000)
const expiry = fc.oneof(of('EX', seconds), of('px', ms), oneOf([], 'KEEPTTL'))
const offset = fc.integer({ min: -5, max: 5 })

const anywhere = fc.oneof(
  { weight: 4, arbitrary: of('SET', key, value, oneOf('NX', 'nx', 'XX'), oneOf([], 'GET'), expiry) },
  of('SETNX', key, value),
  of(oneOf('GET', 'TYPE'), key),
  of(oneOf('MGET', 'EXISTS', 'DEL', 'UNLINK'), keys),
  of('GETRANGE', key, offset, offset),
  of('EXPIRE', key, fc.oneof(seconds, oneOf(0, -1)), oneOf([], 'NX', 'XX')),
  of('PEXPIRE', key, ms),
)
const inScripts = fc.oneof(
  { weight: 3, arbitrary: anywhere },
  of('SET', key, value, expiry),
  of('SETEX', key, seconds, value),
  of('PERSIST', key),
  of('PSETEX', key, ms, value),
  of(oneOf('MSET', 'MSETNX'), key, value, key, value),
)
const malformed = fc.oneof(
  of('SET', key, value, 'NX', oneOf('XX', 'EX', ['EX', 0], ['PX', -1], ['PX', '1.5'], ['EX', 9, 'PX', 9], 'WHAT')),
  of('EXPIRE', key, oneOf('', '+1', '01', '9223372036854775807', [9, 'NX', 'XX'], [9, 'GT', 'LT'], [9, 'WHAT'])),
  of(oneOf('GET', 'DEL', 'SETNX', 'EVAL', 'NOSUCH')),
  of('EVAL', 'return 1', oneOf(-1, 1, 'x')),
)

const escape = (byte: string) => `\\${String(byte.charCodeAt(0)).padStart(3, '0')}`
const literal = (word: Word) => (typeof word === 'number' ? word : `"${word.replaceAll(/[^@\w]/g, escape)}"`)
const call = (how: string) => (words: Word[]) => `redis.${how}(${words.map(literal).join(', ')})`
const { expression } = fc.letrec<{ expression: string }>((tie) => ({
  expression: fc.oneof(
    { maxDepth: 3 },
    fc.constantFrom(
      'nil',
      'true',
      'false',
      '2.9',
      '-2.9',
      '10000 / 2 .. ""',
      '1767225600 * 1000',
      '2^62',
      '1 / 0',
      '#KEYS',
    ),
    fc.constantFrom('ARGV[1]', 'redis.status_reply("FINE")', 'tonumber("0x10")', '("abc"):sub(-2):upper()', '7 % -3'),
    fc.constantFrom(
      'string.format("%d %5.1f", 2^40, 1 / 3)',
      'math.floor(-0.5)',
      'table.concat({1, "a"}, "-")',
      '2^53 .. ""',
    ),
    { weight: 4, arbitrary: inScripts.map(call('call')) },
    malformed.map((words) => `${call('pcall')(words)}.err ~= nil`),
    malformed.map((words) => `type(select(2, pcall(function() return ${call('call')(words)} end)))`),
    fc.array(tie('expression'), { maxLength: 3 }).map((items) => `{${items.join(', ')}}`),
    tie('expression').map((inner) => `type(${inner})`),
    fc
      .tuple(tie('expression'), fc.constantFrom('==', 'and', 'or'), tie('expression'))
      .map(([a, op, b]) => `((${a}) ${op} (${b}))`),
  ),
}))
const script = of(
  'EVAL',
  expression.map((source) => `return ${source}`),
  1,
  key,
  value,
)
const failing = of(
  'EVAL',
  oneOf(
    'return (',
    'x = 1',
    'return y',
    'error("no")',
    'return redis.error_reply("MY fault")',
    'return redis.call("get")',
    'return redis.call("get", {})',
  ),
  0,
)
const transaction = fc
  .tuple(
    fc.array(fc.oneof({ weight: 8, arbitrary: fc.oneof(anywhere, script) }, of('WATCH', 'a')), { maxLength: 3 }),
    oneOf('EXEC', 'EXEC', 'DISCARD'),
  )
  .map(([queued, end]) => [['MULTI'], ...queued, [end].flat()])
const single = fc.oneof(
  { weight: 4, arbitrary: anywhere },
  { weight: 4, arbitrary: script },
  malformed,
  failing,
  of('SELECT', oneOf(0, 0, 1, 99)),
  of(oneOf('EXEC', 'DISCARD', 'UNWATCH', 'PING', ['ECHO', 'a'], ['SCRIPT', 'LOAD', 'return 1'])),
)
const program = fc.array(fc.oneof({ weight: 5, arbitrary: single.map((words) => [words]) }, transaction), {
  minLength: 5,
  maxLength: 15,
})
const finalState = ['@a', '@b', '@c'].flatMap((name) => [
  ['GET', name],
  ['TTL', name],
])

/** Each program has keys of its own, which replace the `@`. */
async function run(client: RawClient, commands: readonly Word[][], prefix: string): Promise<string[]> {
  const replies: string[] = []
  for (const words of [['SELECT', 0], ...commands, ...finalState]) {
    const reply = await client.send(...words.map((word) => String(word).replaceAll('@', prefix)))
    const isTtl = words[0] === 'TTL' && !reply.startsWith(':-')
    replies.push(isTtl ? `${Math.round(Number(reply.slice(1)) / hour)} h` : reply.replace(/^(-\w+) .*/s, '$1'))
  }
  return replies
}

for (const protocol of [2, 3]) {
  await t.test(`random programs give the same replies as on Redis, in RESP${protocol}`, async (t) => {
    const real = await openRaw(t, socket)
    const own = await holdfast.open()
    for (const client of [real, own]) await client.send('HELLO', protocol)
    let count = 0
    const property = fc.property(program, async (steps) => {
      const commands = steps.flat()
      const prefix = `${protocol}_${count++}_`
      const expected = await run(real, commands, prefix)
      const found = await run(own, commands, prefix)
      const at = expected.findIndex((reply, index) => reply !== found[index])
      if (at !== -1) throw new Error(`reply ${at}: Redis gives ${expected[at]}, and Holdfast ${found[at]}`)
    })
    await t.resolves(fc.assert(property, { numRuns: Number(process.env['PROPERTY_RUNS'] ?? 100) }))
  })
}
