// `holdfast work` and `holdfast schedule` beside Node.js workers of the latest release, on nodes of that release, while
// processes are killed and suspended. The work itself records what ran.
import t from 'tap'
import type { Test } from 'tap'
import { once } from 'node:events'
import { LockClient } from '../../../src/client/index.ts'
import type { PartitionWork } from '../../../src/client/index.ts'
import { deathOf, isAlive } from '../../support/processes/command-line.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { current, fileOf, importClient, latestRelease, startScript } from '../../support/releases/builds.ts'
import { MixedCluster } from '../../support/releases/mixed-cluster.ts'

t.setTimeout(900_000)

const cluster = await MixedCluster.start(t, latestRelease)
const released = await importClient(latestRelease)
const ttl = ['--ttl', '12s', '--grace', '1s']
const untilAborted: PartitionWork = ({ signal }) => once(signal, 'abort')

function clientOf(t: Test, Client = released.LockClient): LockClient {
  const client = new Client({ ...cluster.clientOptions, onTrouble: () => {} })
  t.teardown(() => client.close())
  return client
}

/** Starts the CLI with a shell script as its command. */
function startCli(t: Test, args: readonly string[], script: string) {
  const cli = cluster.startCli(current, [...args, '--', 'sh', '-c', script])
  t.teardown(() => cli.child.kill('SIGKILL'))
  const says = (text: RegExp) => until(`it says ${text}`, async () => text.test(cli.output.out + cli.output.err))
  return { ...cli, says }
}

async function operate(...args: readonly string[]): Promise<string> {
  const { code, out, err } = await cluster.startCli(current, args).exit
  if (code !== 0) throw new Error(err)
  return out
}

/** A worker whose command ignores SIGTERM. */
function startWorker(t: Test, group: string, count: number) {
  const script = `trap '' TERM; echo "$HOLDFAST_PARTITION $HOLDFAST_TOKEN $$"; exec sleep 900`
  const cli = startCli(t, ['work', group, '-n', String(count), ...ttl], script)
  const commands = () =>
    [...cli.output.out.matchAll(/^(\d+) (\d+) (\d+)\n/gm)].map(([, partition, token, pid]) => ({
      partition: Number(partition),
      token: Number(token),
      pid: Number(pid),
    }))
  return { ...cli, commands, running: () => commands().filter(({ pid }) => isAlive(pid)) }
}

t.test('a mixed group stays balanced without an overlap, through a failover, a suspension and a crash', async (t) => {
  const first = startWorker(t, 'orders', 6)
  await until('all run', async () => first.running().length === 6)
  const workers = [first]
  const overlaps: unknown[] = []
  const old = clientOf(t).partitions('orders', 6, (held) => {
    const earlier = workers
      .flatMap(({ commands }) => commands())
      .filter(({ partition }) => partition === held.partition)
    overlaps.push(...earlier.filter(({ pid, token }) => isAlive(pid) || token >= held.token))
    return untilAborted(held)
  })
  const sizes = () => [old.partitions.length, ...workers.map(({ running }) => running().length)].join()
  const reaches = (expected: string) => until(`the shares are ${expected}`, async () => sizes() === expected)
  await reaches('3,3')
  t.match(first.output.err, /killed with SIGKILL, because orders\/partitions\/\d moves to another worker/)
  const second = startWorker(t, 'orders', 6)
  workers.push(second)
  await reaches('2,2,2')

  const leader = cluster.member(0)
  await cluster.transferTo(leader)
  await leader.node.kill()
  await clientOf(t).withLock('after the failover', () => {})
  leader.start(latestRelease, {})
  await leader.ready()
  t.same([sizes(), ...workers.map(({ commands }) => commands().length)], ['2,2,2', 6, 2], 'nothing else has moved')

  const [revoked] = second.running()
  await operate('revoke', `orders/partitions/${revoked?.partition}`)
  await deathOf([Number(revoked?.pid)])
  await reaches('2,2,2')
  first.child.kill('SIGKILL')
  second.child.kill('SIGSTOP')
  await reaches('6,0,0')
  second.child.kill('SIGCONT')
  await reaches('3,0,3')
  t.same(overlaps, [])
})

t.test('workers with different lists run the partitions of both', async (t) => {
  const old = clientOf(t).partitions('lists', 2, untilAborted)
  await until('both run', async () => old.partitions.length === 2)
  const cli = startWorker(t, 'lists', 4)
  await until('the others run', async () => cli.running().length === 2)
  await cli.says(/different partitions/)
  t.same(new Set([...old.partitions, ...cli.running().map(({ partition }) => partition)]), new Set([0, 1, 2, 3]))
})

t.test('a partition whose command fails shows its cause, and moves', async (t) => {
  startCli(t, ['work', 'failing', '-n', '2'], 'sleep 0.2; exit 7')
  await until('the cause is shown', async () => /^1 .* exit code 7$/m.test(await operate('partitions', 'failing')))
  const old = clientOf(t).partitions('failing', 2, untilAborted)
  await t.resolves(until('both have moved', async () => old.partitions.length === 2))
})

for (const [holder, joiner] of [
  [released.LockClient, LockClient],
  [LockClient, released.LockClient],
])
  t.test(
    `a join stops no paused partition of ${holder === LockClient ? 'a current' : 'an older'} worker`,
    async (t) => {
      const client = clientOf(t, holder)
      let stopped = 0
      const first = client.partitions('paused', 2, ({ signal }) => once(signal, 'abort').then(() => stopped++))
      await until('both run', async () => first.partitions.length === 2)
      await client.pause('paused/partitions/')
      const second = clientOf(t, joiner).partitions('paused', 2, untilAborted)
      // A third worker that joins later and leaves again shows that the second has been seen.
      for (const count of [2, 3]) {
        const third = count === 3 ? clientOf(t, joiner).partitions('paused', 2, untilAborted) : null
        await until('it has joined', async () =>
          (await operate('partitions', 'paused', '--json')).includes(`"workerCount":${count}`),
        )
        await third?.stop()
      }
      t.equal(stopped, 0)
      await client.resume('paused/partitions/')
      await t.resolves(until('the group rebalances', async () => second.partitions.length === 1))
    },
  )

t.test('the run of a killed scheduler is completed by a Node.js scheduler', async (t) => {
  const cli = startCli(
    t,
    ['schedule', 'yearly', '@yearly', '--catch-up', '9000h', '--retry-delay', '0', ...ttl],
    'echo "$HOLDFAST_ONCE $$"; exec sleep 900',
  )
  await cli.says(/Z \d+\n/)
  const [name, pid] = cli.output.out.trim().split(' ')
  const attempt = new Promise((resolve) =>
    clientOf(t).schedule('yearly', '@yearly', ({ run }) => resolve([run.name, run.attempt, isAlive(Number(pid))])),
  )
  cli.child.kill('SIGKILL')
  t.same(await attempt, [name, 2, false])
})

t.test('each run is done once or reported, although a command hangs and the cluster stalls', async (t) => {
  const cron = '*/4 * * * * *'
  const flag = `${cluster.directory}/has-hung`
  const script = `if mkdir ${flag} 2>/dev/null; then echo hung; exec sleep 900; fi; echo "done $HOLDFAST_ONCE"`
  const cli = startCli(t, ['schedule', 'often', cron, '--max-hold', '6s', '--jitter', '500ms'], script)
  await cli.says(/hung/)
  const done: string[] = []
  const old = clientOf(t).schedule('often', cron, ({ run }) => done.push(run.name), {
    jitterMs: 500,
    onError: () => {},
  })
  await until('the job goes on', async () => done.length > 0 || /^done/m.test(cli.output.out))
  await old.stop()
  await cli.says(/about to reach --max-hold/)

  await cli.says(/^done/m)
  for (const { node } of cluster.members) node.signal('SIGSTOP')
  const stalledAt = Date.now()
  await until('three periods have passed', async () => Date.now() > stalledAt + 13_000)
  const before = cli.output.out.length
  const resumedAt = Date.now()
  for (const { node } of cluster.members) node.signal('SIGCONT')
  const runsIn = (text: string) => [...text.matchAll(/^done (.*)\n/gm)].map(([, run = '']) => run)
  await until('the job goes on', async () => runsIn(cli.output.out.slice(before)).length > 0)
  t.ok(
    runsIn(cli.output.out.slice(before)).every((run) => Date.parse(run) > resumedAt - 5000),
    'no superseded run starts',
  )

  done.push(...runsIn(cli.output.out))
  t.equal(new Set(done).size, done.length)
  const times = done.map(Date.parse)
  const ranges = () => [...cli.output.err.matchAll(/missed (?:run|\d+ runs from) (\S+Z)(?: to (\S+Z))?/g)]
  for (let time = Math.min(...times); time < Math.max(...times); time += 4000) {
    const isReported = () =>
      ranges().some(([, from = '', to = from]) => Date.parse(from) <= time && time <= Date.parse(to))
    await until(`the run of ${time} is done or reported`, async () => times.includes(time) || isReported())
  }
})

t.test('run-now, retry-run and pauses apply to a scheduled command', async (t) => {
  const flag = `${cluster.directory}/has-failed`
  const cli = startCli(t, ['schedule', 'extra', '@yearly', '--max-attempts', '1'], `! mkdir ${flag} 2>/dev/null`)
  await until('the job is known', async () => (await operate('jobs')).includes('extra'))
  await operate('run-now', 'extra')
  await cli.says(/attempt 1: exit code 1/)
  await operate('pause', 'extra')
  await operate('retry-run', 'extra')
  await until('it waits', async () => (await operate('show', 'extra', '--json')).includes('"queueLength":1'))
  t.notMatch(cli.output.err, /attempt 2/)
  await operate('resume', 'extra')
  await t.resolves(cli.says(/attempt 2: done/))
})

t.test('the CLI and the release compute the same times', async (t) => {
  for (const cron of ['0 2 L * *', '0 2 15W * *', '0 2 * * FRI#2', '30 2 * 3 SUN#L', '30 2 * 10 SUN#L']) {
    const cli = startCli(t, ['schedule', cron, cron, '--time-zone', 'Europe/Berlin'], 'true')
    await cli.says(/due at .*\n/)
    t.match(
      cli.output.err,
      String(
        clientOf(t)
          .schedule(cron, { cron, timeZone: 'Europe/Berlin' }, () => {})
          .next?.toISOString(),
      ),
    )
    cli.child.kill('SIGKILL')
  }
})

t.test('a denial ends both commands', async (t) => {
  const variables = {
    HOLDFAST_ENDPOINTS: cluster.endpoints.join(),
    HOLDFAST_CA_FILE: String(cluster.credentials?.caFile),
  }
  for (const args of [
    ['schedule', 'denied', '@daily'],
    ['work', 'denied', '-n', '1'],
  ])
    t.match(await startScript([fileOf(current, 'cli/main.js'), ...args, '--', 'true'], variables).exit, {
      code: 117,
      err: /HOLDFAST_KEY/,
    })
})
