// Tests `holdfast dev` when started directly, by another program, and by npm.
import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { pythonEnvironment } from '../../support/toolchains/python.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { call, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import { freePort, until } from '../../support/processes/process-cluster.ts'
import { withRedis } from '../../support/processes/redis-command.ts'
import { holdfast, isAlive, program, start } from '../../support/processes/command-line.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

t.test('dev runs one node and prints a command that takes the first lock', async (t) => {
  const port = await freePort()
  const node = start(t, ['dev', '--port', String(port), '--data', temporaryDirectory(t)])
  await node.waitForOutput('Control-C')
  const [, command = ''] = /^ +(HOLDFAST_ENDPOINTS=.*)$/m.exec(node.out) ?? []
  const line = command.replace(' holdfast', ` "${process.execPath}" "${program}"`)
  t.equal(execFileSync('sh', ['-c', line], { encoding: 'utf8' }), 'the lock is mine\n')
  const python = node.out.match(/(?<=^ {2})(import holdfast|with holdfast).*/gm)?.join('\n') ?? ''
  const env = { ...process.env, ...pythonEnvironment }
  t.equal(execFileSync('python3', ['-c', python], { encoding: 'utf8', env }), 'the lock is mine\n')
  t.match(
    await holdfast(t, ['dev', '--port', String(port)]),
    { code: 112, err: /^holdfast: port \d+ is in use.*--port/ },
    'a second one is told what to do',
  )
  node.signal('SIGINT')
  t.match(await node.ended, { code: 0, err: '' })
})

t.test('dev says that it is ready although Node.js is told to use a proxy', async (t) => {
  const env = {
    NODE_USE_ENV_PROXY: '1',
    HTTP_PROXY: `http://127.0.0.1:${await freePort()}`,
    NO_PROXY: '',
    no_proxy: '',
  }
  const node = start(t, ['dev', '--port', String(await freePort()), '--data', temporaryDirectory(t)], env)
  await t.resolves(node.waitForOutput('Control-C'))
})

t.test('dev --redis serves Redis clients, and only then loads the Redis front end and Lua', async (t) => {
  const port = await freePort()
  const redisPort = await freePort()
  /** Runs a node until `use` is done. V8's coverage report lists every module of the bundle that has run, as a function. */
  async function modulesOf(flags: readonly string[], use: (out: string) => Promise<void>): Promise<string> {
    const reports = temporaryDirectory(t)
    const words = ['dev', '--port', String(port), '--data', temporaryDirectory(t), ...flags]
    const node = start(t, words, { NODE_V8_COVERAGE: reports })
    await node.waitForOutput('Control-C')
    await use(node.out)
    node.signal('SIGINT')
    t.match(await node.ended, { code: 0, err: '' })
    return readdirSync(reports)
      .flatMap((file) => JSON.parse(readFileSync(join(reports, file), 'utf8')).result)
      .flatMap(({ functions }) => functions)
      .filter(({ ranges }) => ranges[0].count > 0)
      .map(({ functionName }) => functionName)
      .join('\n')
  }
  const withPort = await modulesOf(['--redis', String(redisPort)], async (out) => {
    t.match(out, `redis-cli -p ${redisPort} SET `)
    const script = `return redis.call('SET', 'hello', 'mine', 'PX', 30000)`
    t.equal(await withRedis({ port: redisPort }, (redis) => redis.eval(script, 0)), 'OK')
    const second = await holdfast(t, ['dev', '--port', String(await freePort()), '--redis', String(redisPort)])
    t.match(second, { code: 112, err: /^holdfast: port \d+ is in use.*--redis PORT/ })
  })
  const without = await modulesOf([], async (out) => void t.notMatch(out, 'redis-cli'))
  t.ok(withPort.includes('src/redis/scripts/lua.ts'))
  t.same(without.match(/^src\/redis\/.*/gm), null)
})

t.test('tokens keep increasing after a restart of dev, and git ignores its data directory', async (t) => {
  const port = await freePort()
  const folder = temporaryDirectory(t)
  const tokens: number[] = []
  for (const lock of ['a', 'b']) {
    const words = [program, 'dev', '--port', String(port)]
    const node = spawnForTest(process.execPath, words, { cwd: folder, stdio: ['ignore', 'pipe', 'inherit'] })
    await new Promise((resolve) => node.stdout?.once('data', resolve))
    tokens.push(tokenIn(await call(lockUrl(`http://127.0.0.1:${port}`, lock, 'acquire'), { body: {} })))
    const ended = new Promise((resolve) => node.once('exit', resolve))
    node.kill('SIGTERM')
    t.equal(await ended, 0)
  }
  t.ok(Number(tokens[1]) > Number(tokens[0]), String(tokens))
  t.equal(readFileSync(join(folder, '.holdfast/.gitignore'), 'utf8'), '*\n')
})

t.test('dev ends with the program that started it', async (t) => {
  await endsWithParent(t, `"$0" "$@" & echo $!; wait`, {})
})

t.test('dev exits when npm is killed, even if the shell between them survives', async (t) => {
  if (!existsSync('/proc/self/stat')) t.pass('other systems do not tell about the parents of other processes')
  else await endsWithParent(t, `sh -c '"$0" "$@" & echo $!; wait' "$0" "$@" & wait`, { npm_command: 'exec' })
})

/** Checks that `dev` exits with its parent. `script` starts the program in its arguments and prints its pid. */
async function endsWithParent(t: Test, script: string, more: Readonly<Record<string, string>>): Promise<void> {
  const { npm_command: _npm, ...env } = process.env
  const words = [process.execPath, program, 'dev', '--port', String(await freePort()), '--data', temporaryDirectory(t)]
  const parent = spawnForTest('sh', ['-c', script, ...words], {
    env: { ...env, ...more },
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  let said = ''
  parent.stdout?.on('data', (text: Buffer) => (said += text.toString()))
  await until('it serves', async () => said.includes('Control-C'))
  const pid = Number.parseInt(said, 10)
  t.teardown(() => isAlive(pid) && process.kill(pid, 'SIGKILL'))
  t.ok(isAlive(pid))
  parent.kill('SIGKILL')
  await until('the node has ended', async () => !isAlive(pid))
}
