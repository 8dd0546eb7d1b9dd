// Starts a node, a CLI scheduler and a Node.js client from an installed copy of a build, and changes the installed files. Only
// then does each process use the features that need a thread, a child process or a large package.
import { cpSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import type { Test } from 'tap'
import { createKey } from '../../../src/access/access-keys.ts'
import { routes } from '../../../src/http/routes.ts'
import { callCluster } from '../processes/http-client.ts'
import { ClusterNode, freePort, until } from '../processes/process-cluster.ts'
import { withRedis } from '../processes/redis-command.ts'
import { temporaryDirectory } from '../temporary-directory.ts'
import { startScript } from './builds.ts'
import type { Build } from './builds.ts'

const { key, ...hashedKey } = createKey()
const admin = { administer: true, keys: [hashedKey] }
const headers = { authorization: `Bearer ${key}` }

/** The process reaches its dependencies only through the installation's link, so removing the link removes them. */
const throughLink = '--preserve-symlinks'

/** After a signal, it acquires its first lock and breaks it. Only a renewal can report that loss before the lease ends. */
const application = `
  const { once } = await import('node:events')
  const { LockClient } = await import(process.argv[1])
  const client = new LockClient()
  setInterval(() => {}, 1000)
  const signaled = once(process, 'SIGUSR2')
  console.log('started')
  await signaled
  const lock = await client.acquire('application', { ttlMs: 15_000 })
  const lost = once(lock.signal, 'abort')
  await client.break('application')
  await lost
  console.log(lock.signal.reason.message)
  process.exit(0)`

/** Replaces the directory with the files that the build's programs run from, as npm does. */
export function install(build: Build, directory: string): void {
  rmSync(directory, { recursive: true, force: true })
  const filter = (path: string): boolean => !/\.(map|cache|ts)$/.test(path)
  for (const path of ['package.json', 'build/src', 'build/bundled', 'src/console'])
    cpSync(join(build.directory, path), join(directory, path), { recursive: true, filter })
  symlinkSync(join(build.directory, 'node_modules'), join(directory, 'node_modules'))
}

export interface Scenario {
  readonly build: Build
  /** Whether the installation is also the node's working directory. */
  readonly isWorkingDirectory?: boolean
  readonly change: (directory: string) => void
}

export async function testRunningProcesses(t: Test, scenario: Scenario): Promise<void> {
  const scratch = temporaryDirectory(t)
  const installed = join(scratch, 'holdfast')
  install(scenario.build, installed)
  const cwd = scenario.isWorkingDirectory === true ? installed : scratch
  const { node, redisPort, accessFile } = await startNode(t, { scratch, installed, cwd })
  const start = (args: readonly string[]) => {
    const script = startScript([throughLink, ...args], { HOLDFAST_ENDPOINTS: node.url, HOLDFAST_KEY: key })
    t.teardown(() => void script.child.kill('SIGKILL'))
    return script
  }
  const cli = start([join(installed, 'build/bundled/cli/main.js'), 'schedule', 'cli', '@yearly', '--', 'echo', 'ran'])
  const client = start(['--input-type=module', '-e', application, join(installed, 'build/bundled/lib/client.mjs')])
  await until('the scheduler has started', async () => (await get(node, '/v1/jobs/cli')).text.includes('dueAt'))
  await until('the application has started', async () => client.output.out !== '')

  scenario.change(installed)

  await checkSchedulerCalls(t, node)
  await checkRoutes(t, node)
  t.equal(await withRedis({ port: redisPort, password: key }, (redis) => redis.eval('return 7', 0)), 7, 'Lua runs')
  client.child.kill('SIGUSR2')
  t.match(await client.exit, { code: 0, out: /broke/, err: /^$/ }, 'the client starts its renewal thread')
  await callCluster(`${node.url}/v1/jobs/cli/run-now`, { headers })
  await until('the scheduler has run or ended', async () => cli.output.out !== '' || cli.child.exitCode !== null)
  t.match(cli.output, { out: 'ran\n' }, 'the scheduler starts a watchdog')
  await checkFirstIssuer(t, node, accessFile)
  t.equal(await node.stop(), 0)
}

async function startNode(t: Test, { scratch, installed, cwd }: Record<'scratch' | 'installed' | 'cwd', string>) {
  const accessFile = join(scratch, 'access.json')
  writeFileSync(accessFile, JSON.stringify({ identities: { admin } }), { mode: 0o600 })
  const place = { id: 'n1', httpPort: await freePort(), peerPort: await freePort() }
  const redisPort = await freePort()
  const node = new ClusterNode(place, `n1=127.0.0.1:${place.peerPort}`, scratch, {
    program: join(installed, 'build/src/main.js'),
    through: ['sh', '-c', `cd "$0" && NODE_OPTIONS=${throughLink} exec "$@"`, cwd],
    flags: { 'access-file': accessFile, redis: `127.0.0.1:${redisPort}` },
  })
  t.teardown(() => node.kill())
  node.start()
  await node.ready()
  return { node, redisPort, accessFile }
}

function get(node: ClusterNode, path: string) {
  return callCluster(node.url + path, { method: 'GET', headers })
}

async function checkSchedulerCalls(t: Test, node: ClusterNode): Promise<void> {
  const jobs = ['a', 'b', 'c']
  const body = { cron: '@daily', now: Date.parse('2020-01-01T00:00:01Z'), catchUpMs: 60_000 }
  const responses = await Promise.all(
    jobs.map((job) => callCluster(`${node.url}/v1/jobs/${job}/next`, { headers, body })),
  )
  t.match(
    responses.map((response) => response.body),
    jobs.map((job) => ({ job, run: '2020-01-01T00:00:00Z' })),
    'each scheduler gets the run of its own job',
  )
}

async function checkRoutes(t: Test, node: ClusterNode): Promise<void> {
  const pages = {
    '/openapi.json': 'acquireLock',
    '/docs/yaml': 'acquireLock',
    '/docs/static/swagger-ui-bundle.js': 'SwaggerUIBundle',
    '/console/main.js': 'import ',
  }
  for (const [path, content] of Object.entries(pages)) t.ok((await get(node, path)).text.includes(content), path)
  const reads = routes.filter(({ method, path }) => method === 'GET' && !['/v1/events', '/v1/notices'].includes(path))
  for (const { path } of reads) t.not((await get(node, path.replaceAll(':', ''))).status, 500, path)
}

async function checkFirstIssuer(t: Test, node: ClusterNode, accessFile: string): Promise<void> {
  const { publicKey, privateKey } = await generateKeyPair('ES256')
  const own = { issuer: 'https://issuer.example', audience: 'holdfast', keys: `${accessFile}.keys` }
  writeFileSync(own.keys, JSON.stringify({ keys: [await exportJWK(publicKey)] }))
  const identities = { admin: { ...admin, subjects: { own: ['operator'] } } }
  writeFileSync(accessFile, JSON.stringify({ identities, issuers: { own } }))
  node.signal('SIGUSR1')
  const jwt = await new SignJWT({ iss: own.issuer, aud: own.audience, sub: 'operator' })
    .setProtectedHeader({ alg: 'ES256' })
    .setExpirationTime('1h')
    .sign(privateKey)
  const withJwt = { method: 'GET', headers: { authorization: `Bearer ${jwt}` } } as const
  const isAccepted = async (): Promise<boolean> => (await callCluster(`${node.url}/v1/locks`, withJwt)).status === 200
  await t.resolves(until('the JWT is accepted', isAccepted), 'the node verifies its first JWT')
}
