// ShedLock, Spring Integration and redsync with their default settings, beside a real Redis and through failovers.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { freePort, until } from '../../support/processes/process-cluster.ts'
import { openRaw } from './in-process.ts'
import { programsAt, sourceOf } from './programs.ts'
import type { Program } from './programs.ts'
import { prepareRedisCluster } from './real-cluster.ts'

t.setTimeout(600_000)

const programs: readonly Program[] = [
  { language: 'java', text: sourceOf('Libraries.java') },
  { language: 'go', text: sourceOf('libraries.go') },
]

const { cluster, start, settled, run } = await prepareRedisCluster(t)
for (const node of cluster.nodes) start(node)

/** Starts a real Redis with one sentinel, and returns a function that runs programs against them. */
async function startRealRedis(t: Test) {
  const directory = t.testdir()
  const ports = { redis: await freePort(), sentinel: await freePort() }
  const config = join(directory, 'sentinel.conf')
  writeFileSync(config, `sentinel monitor holdfast 127.0.0.1 ${ports.redis} 1\n`)
  for (const [port, ...flags] of [
    [ports.redis, '--save', ''],
    [ports.sentinel, config, '--sentinel'],
  ] as const) {
    const words = [...flags, '--bind', '127.0.0.1', '--port', String(port)]
    const server = spawnForTest('redis-server', words, { cwd: directory, stdio: 'ignore' })
    t.teardown(() => void server.kill('SIGKILL'))
    await until('Redis listens', async () => (await (await openRaw(t, port)).send('PING')) === '+PONG')
  }
  return programsAt((kind) => ports[kind]).run
}

/** Returns the result of each step, by its library and title. */
async function stepsWith(t: Test, runAt: typeof run): Promise<Record<string, string>> {
  const results: Record<string, string> = {}
  for (const program of programs) {
    const { code, output, errors } = await runAt(t, program, { MODE: 'steps' }).ended
    t.equal(code, 0, `the ${program.language} program ends normally\n${errors}`)
    for (const [, step = '', result = ''] of output.matchAll(/^(.*?): (.*)$/gm)) results[step] = result
  }
  return results
}

t.test('every step has the same result as on Redis, except that a PUB_SUB_LOCK cannot be released', async (t) => {
  const expected = await stepsWith(t, await startRealRedis(t))
  await settled(t)
  const found = await stepsWith(t, run)
  const differences = Object.entries(expected).flatMap(([step, result]) =>
    found[step] === result ? [] : [`${step}: ${found[step]}`],
  )
  t.match(
    differences,
    ['Lettuce', 'Jedis'].flatMap((driver) => [
      new RegExp(`^${driver}/PUB_SUB_LOCK release: .*ERR unknown command 'PUBLISH'`),
      new RegExp(`^${driver}/PUB_SUB_LOCK rival acquires after the release: false$`),
    ]),
  )
  t.match(found, {
    "Lettuce/ShedLock late release frees the next holder's lock": 'true',
    "Lettuce/safeUpdate late release frees the next holder's lock": 'false',
    'Jedis/SPIN_LOCK rival acquires after the release': 'true',
    'redigo/redsync release': '<nil>',
    'go-redis/redsync three pools acquire': 'false',
  })
})

const contenders = [
  ...['Lettuce', 'Jedis'].flatMap((driver) =>
    ['ShedLock', 'safeUpdate', 'SPIN_LOCK'].map((kind) => `${driver}/${kind}`),
  ),
  'go-redis/redsync',
  'redigo/redsync',
]

t.test('contenders exclude each other, and continue after the leader shuts down and after it is killed', async (t) => {
  await settled(t)
  const running = programs.map((program) => run(t, program, { MODE: 'contend' }))
  const printed = (text: string) => running.flatMap(({ lines }) => lines.filter((line) => line.includes(text)))
  async function allProgress(): Promise<void> {
    for (const { name, before } of contenders.map((name) => ({ name, before: printed(`${name} held`).length })))
      await until(`${name} is granted`, async () => printed(`${name} held`).length >= before + 20, 100)
  }

  await allProgress()
  t.same([...printed(' error '), ...printed(' overlap')], [])
  for (const end of ['stop', 'kill'] as const) {
    const leader = await settled(t)
    await leader[end]()
    await cluster.leader()
    await allProgress()
    start(leader)
  }
  // Without safeUpdate, ShedLock releases with a plain DEL. Lettuce repeats it if the reply is lost, as it does on Redis.
  t.same(
    printed(' overlap').filter((line) => !line.startsWith('Lettuce/ShedLock')),
    [],
  )
})
