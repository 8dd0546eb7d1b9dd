// Runs the complete program of the HTTP guide, which follows the five rules with `fetch`.
import t from 'tap'
import type { Test } from 'tap'
import { TestCluster } from '../../../src/testing/index.ts'
import { withSettings } from '../../search/drill/recipes.ts'
import { printedCode } from '../../support/docs/printed.ts'
import { freePort, until } from '../../support/processes/process-cluster.ts'
import { FaultProxy } from '../../support/proxies/fault-proxy.ts'
import { page, startScript, withEndpoints } from './curl-program.ts'

t.setTimeout(300_000)
t.jobs = 3

const printed = printedCode({ page, heading: 'A complete program', language: 'js' })
const unused = { holders: [], queueLength: 0 }
const bothSteps = /^first step, with token (\d+)\nsecond step, with token \1\n$/

/** Each step prints `started`, and lasts until the test calls `endStep`. */
const openSteps = {
  'await sleep(100, null, { signal })': `console.log('started')
    await new Promise((resolve) => process.stdin.ref().once('data', resolve))
    process.stdin.unref()`,
}

function startProgram(t: Test, endpoints: readonly string[], settings: Readonly<Record<string, string>> = {}) {
  const PROGRAM = withEndpoints(withSettings(printed, settings), endpoints)
  return startScript(t, 'exec "$NODE" --input-type=module -e "$PROGRAM"', { NODE: process.execPath, PROGRAM })
}

async function startCluster(t: Test) {
  const cluster = await TestCluster.start({ nodes: 1 })
  t.teardown(() => cluster.stop())
  const client = cluster.client()
  const inspect = () => client.inspect('report')
  const untilQueued = () => until('the program is queued', async () => (await inspect()).queueLength === 1)
  return { cluster, client, endpoints: cluster.endpoints, inspect, untilQueued }
}

async function startProxy(t: Test, endpoint = ''): Promise<FaultProxy> {
  const { hostname, port } = new URL(endpoint)
  const proxy = await FaultProxy.to({ host: hostname, port: Number(port) })
  t.teardown(() => proxy.close())
  return proxy
}

t.test('the program waits through a 202, runs its steps and releases', async (t) => {
  const { client, endpoints, inspect } = await startCluster(t)
  const lock = await client.acquire('report')
  const logStatus = { 'const { status } = response': 'const { status } = response; console.error(status)' }
  const program = startProgram(t, endpoints, logStatus)
  await until('the program has seen a 202', async () => program.output.err.includes('202\n'))
  t.equal(program.output.out, '')
  await lock.release()
  t.match(await program.ended, { code: 0, out: bothSteps })
  t.match(await inspect(), unused)
})

t.test('the program leaves a dead and a hung node, and finds the grant whose response was lost', async (t) => {
  const { endpoints, inspect } = await startCluster(t)
  const dead = `http://127.0.0.1:${await freePort()}`
  const hung = await startProxy(t, endpoints[0])
  hung.back = { kind: 'cut' }
  const result = await startProgram(t, [dead, hung.url, ...endpoints]).ended
  t.match(result, { code: 0, out: bothSteps })
  t.match(result.out, /token \d{13}000\n/, 'the first token of a cluster is a whole millisecond')
  t.match(await inspect(), unused)
})

t.test('after SIGTERM, a waiting program leaves the queue', async (t) => {
  const { client, endpoints, inspect, untilQueued } = await startCluster(t)
  const { token } = await client.acquire('report')
  const program = startProgram(t, endpoints)
  await untilQueued()
  program.child.kill('SIGTERM')
  t.match(await program.ended, { code: 1, out: '', err: /the wait has ended/ })
  t.match(await inspect(), { holders: [{ token }], queueLength: 0 })
})

t.test('the program starts no further step and fails if it loses the lock', async (t) => {
  const { cluster, endpoints } = await startCluster(t)
  const program = startProgram(t, endpoints, openSteps)
  await program.stepStarted()
  await cluster.breakLock('report')
  program.endStep()
  t.match(await program.ended, { code: 1, out: /^started\nfirst step.*\n$/, err: /not renewed: token_stale/ })
})

t.test('a renewal after the deadline does not revive the lock', async (t) => {
  const { endpoints, inspect } = await startCluster(t)
  const suspension = {
    'const now = () => uptime() * 1000': 'let suspendedMs = 0; const now = () => uptime() * 1000 + suspendedMs',
    'await sleep(100, null, { signal })': 'suspendedMs += 31_000',
  }
  const result = await startProgram(t, endpoints, suspension).ended
  t.match(result, { code: 1, out: /^first step.*\n$/, err: /the deadline has passed/ })
  t.match(await inspect(), unused)
})

t.test('the program skips a node of another cluster', async (t) => {
  const own = await startCluster(t)
  const other = await startCluster(t)
  const first = await startProxy(t, own.endpoints[0])
  const settings = { ...openSteps, "['first', 'second']": "['first']" }
  const program = startProgram(t, [first.url, ...other.endpoints, ...own.endpoints], settings)
  await program.stepStarted()
  await first.close()
  program.endStep()
  t.match(await program.ended, { code: 0 })
  t.match(await own.inspect(), unused)
})

t.test('the program gives back a lock with another name', async (t) => {
  const { client, endpoints } = await startCluster(t)
  const encodedTwice = { "'report'": "'jobs/report'", '(lock)}': '(encodeURIComponent(lock))}' }
  t.match(await startProgram(t, endpoints, encodedTwice).ended, { code: 1, out: '', err: /not acquired/ })
  t.match(await client.inspect('jobs%2Freport'), unused)
})
