// Runs the manual's code for work that must not outlive its lock, and reproduces the mistakes that the manual lists.
import t from 'tap'
import type { Test } from 'tap'
import { execFile, execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { runInNewContext } from 'node:vm'
import type { PartitionWork } from '../../../src/client/index.ts'
import { TestCluster } from '../../../src/testing/index.ts'
import { withSettings } from '../../search/drill/recipes.ts'
import { gate } from '../../support/client/client-world.ts'
import { root } from '../../support/checkout.ts'
import { blocksOf, pathWithCli } from '../../support/docs/pages.ts'
import { printedCode } from '../../support/docs/printed.ts'
import { environmentFor, exitOf } from '../../support/processes/command-line.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

async function startCluster(t: Test, time: 'real' | 'virtual'): Promise<TestCluster> {
  const cluster = await TestCluster.start({ time, nodes: 1 })
  t.teardown(() => cluster.stop())
  return cluster
}

/** Evaluates the first async function in printed code, which may use `once` and the given globals. */
function functionIn(code: string, globals: object) {
  return runInNewContext(`(${/^async function .*?^}$/ms.exec(code)?.[0]})`, { once, ...globals })
}

/** Each returns printed work whose startup lasts until `started` resolves. */
const printedWaits: Readonly<Record<string, (started: Promise<void>) => PartitionWork>> = {
  'the README': (started) => {
    const program = blocksOf('README.md').find(({ language }) => language === 'js')
    const work = functionIn(program?.text ?? '', { console: { log() {} } })
    return ({ signal }) => started.then(() => work('consuming', signal))
  },
  'the guide': (started) => {
    const place = {
      page: 'docs/guides/lock-scope.md',
      heading: 'Wait until the work must stop',
      language: 'javascript',
    }
    return functionIn(printedCode(place), { startConsumer: () => started.then(() => ({ stop() {} })) })
  },
}

for (const [place, createWork] of Object.entries(printedWaits))
  t.test(`the wait in ${place} ends if the signal has aborted during the startup`, async (t) => {
    const cluster = await startCluster(t, 'virtual')
    const startup = gate()
    const work = createWork(startup.opened)
    const calls: AbortSignal[] = []
    const addWorker = () => cluster.client().partitions('orders', 12, (held) => (calls.push(held.signal), work(held)))
    const first = addWorker()
    await cluster.advance(5000)
    const second = addWorker()
    await cluster.advance(5000)
    t.equal(calls.filter(({ aborted }) => aborted).length, 6, 'half of the work is told to stop while it starts')
    startup.open()
    await cluster.advance(10_000)
    t.same([first.partitions.length, second.partitions.length], [6, 6])
    t.equal(calls.length, 18, 'the other work keeps waiting, and so is not restarted')
  })

t.test('every wait for an abort in the manual, the examples and the source checks the signal first', async (t) => {
  const paths = ['README.md', 'docs', 'examples', 'scripts/pack', 'src']
  const found = execFileSync('grep', ['-rE', `once\\(.*, 'abort'\\)`, ...paths], { cwd: root, encoding: 'utf8' })
  const waits = found.trim().split('\n')
  t.same(
    waits.filter((line) => !/if \(![\w.]+\.aborted\) await /.test(line)),
    [],
  )
})

t.test('of three replicas of the polling leader, one polls at a time', async (t) => {
  const cluster = await startCluster(t, 'real')
  const client = cluster.client()
  const directory = temporaryDirectory(t)
  mkdirSync(join(directory, 'node_modules'))
  symlinkSync(root, join(directory, 'node_modules/holdfast'))
  const place = { page: 'docs/guides/leader-election.md', heading: 'Run code while leading', language: 'js' }
  const program = join(directory, 'replica.mjs')
  const settings = {
    "'http://127.0.0.1:7101', 'http://127.0.0.1:7102'": `'${cluster.endpoints[0]}'`,
    'await setTimeout(2000)': 'await process.stdin.toArray()',
  }
  writeFileSync(program, withSettings(printedCode(place), settings))
  // All replicas append to one file, which therefore has their polls and any warnings in order.
  const log = join(directory, 'log')
  const output = openSync(log, 'a')
  t.teardown(() => closeSync(output))
  const replicas = [1, 2, 3].map(() => spawnForTest(process.execPath, [program], { stdio: ['pipe', output, output] }))
  t.teardown(() => replicas.forEach((replica) => replica.kill('SIGKILL')))
  const lines = (): string[] => readFileSync(log, 'utf8').trim().split('\n')
  const terms: string[] = []
  const untilNextLeaderPollsTwice = async () => {
    const leader = await until('a new leader polls twice', async () => {
      const current = await client.leader('poller')
      const poll = `polling with fencing token ${current?.token}`
      return !terms.includes(poll) && lines().filter((line) => line === poll).length >= 2 && current
    })
    terms.push(`polling with fencing token ${leader.token}`)
    return replicas.find(({ pid }) => leader.owner?.endsWith(`:${pid}`))
  }

  await until('two replicas stand by', async () => (await client.inspect('poller')).queueLength === 2)
  await untilNextLeaderPollsTwice()
  await client.revoke('poller')
  // The revoked leader campaigns again, and so leads last.
  for (let left = replicas.length; left > 0; left--) {
    const replica = await untilNextLeaderPollsTwice()
    if (replica === undefined) throw new Error('the leader is not a replica')
    replica.stdin?.end()
    t.match(await exitOf(replica), { code: 0 })
  }
  t.same(
    lines().filter((line, index, all) => line !== all[index - 1]),
    terms,
  )
})

t.test('the signal of a leader that starts a timer and returns never aborts, and every replica leads', async (t) => {
  const cluster = await startCluster(t, 'virtual')
  const signals: AbortSignal[] = []
  await cluster.until(
    Promise.all([1, 2, 3].map(() => cluster.client().lead('poller', (held) => signals.push(held.signal)))),
  )
  await cluster.advance(60_000)
  t.same(
    signals.map(({ aborted }) => aborted),
    [false, false, false],
  )
})

t.test('after `await using`, a promise that is returned is covered only if it is awaited', async (t) => {
  const cluster = await startCluster(t, 'virtual')
  const client = cluster.client()
  const countHolders = async (): Promise<number> => {
    await cluster.advance(1000)
    return (await client.inspect('account')).holders.length
  }
  const deposit = async ({ isAwaited }: { isAwaited: boolean }): Promise<number> => {
    await using _lock = await client.acquire('account')
    return isAwaited ? await countHolders() : countHolders()
  }
  t.equal(await deposit({ isAwaited: false }), 0)
  t.equal(await deposit({ isAwaited: true }), 1)
})

t.test('a run is done although its background child fails, unless the script waits for it', async (t) => {
  const cluster = await startCluster(t, 'real')
  const cwd = temporaryDirectory(t)
  const env = { ...environmentFor(cluster.endpoints.join()), PATH: pathWithCli(cwd) }
  const run = (job: string, script: string) =>
    promisify(execFile)('holdfast', ['run', '--once', 'first', job, '--', 'sh', '-c', script], {
      cwd,
      env,
    })
  await run('abandoned', '(touch attempted; exit 3) &')
  t.ok(existsSync(join(cwd, 'attempted')))
  t.match(await cluster.client().runs('abandoned'), [{ state: 'done' }])
  const uploads = '(touch uploaded; exit 3) & first=$!; true & for pid in $first $!; do wait "$pid" || exit; done'
  await t.rejects(run('awaited', uploads), { code: 3 })
  t.ok(existsSync(join(cwd, 'uploaded')))
  t.match(await cluster.client().runs('awaited'), [{ state: 'failed' }])
})
