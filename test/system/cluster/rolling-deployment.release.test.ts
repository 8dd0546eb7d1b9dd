// A rolling deployment on a real cluster: five worker processes that share 64 partitions and a scheduled job are replaced
// one at a time. Each is stopped while it executes the job's run.
import t from 'tap'
import { LockClient } from '../../../src/client/index.ts'
import { RunningProcess } from '../../support/processes/command-line.ts'
import { fromRoot } from '../../support/checkout.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'

t.setTimeout(300_000)

interface Line {
  readonly at: number
  readonly event: 'start' | 'stop' | 'error'
  /** A partition, or the job. */
  readonly task: number | 'report'
  readonly token: number
}

const endpoints = (await ProcessCluster.start(t, 3)).nodes.map(({ url }) => url)
const dueAt = Date.now()
const all: RunningProcess[] = []

function startWorker({ catchUpMs }: { catchUpMs: number }): RunningProcess {
  const args = [fromRoot('test/support/processes/partition-worker.ts'), String(dueAt), String(catchUpMs)]
  const env = { ...process.env, HOLDFAST_ENDPOINTS: endpoints.join(',') }
  const worker = new RunningProcess(spawnForTest(process.execPath, args, { env, stdio: ['ignore', 'pipe', 'pipe'] }))
  t.teardown(() => worker.signal('SIGKILL'))
  all.push(worker)
  return worker
}

const linesOf = ({ out }: RunningProcess): Line[] =>
  out
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line))
const partitionStarts = () =>
  all.flatMap(linesOf).filter(({ event, task }) => event === 'start' && task !== 'report').length

function tasksOf(worker: RunningProcess): Set<Line['task']> {
  const tasks = new Set<Line['task']>()
  for (const { event, task } of linesOf(worker)) {
    if (event === 'start') tasks.add(task)
    else tasks.delete(task)
  }
  return tasks
}

const shareOf = (worker: RunningProcess) => [...tasksOf(worker)].filter((task) => task !== 'report').length

function balanced(workers: readonly RunningProcess[]): Promise<true> {
  return until('the partitions are balanced', async () => {
    const shares = workers.map(shareOf)
    return shares.reduce((a, b) => a + b) === 64 && Math.max(...shares) - Math.min(...shares) <= 1
  })
}

t.test('replacing every worker moves the fewest partitions, overlaps no work and loses no run', async (t) => {
  await using client = new LockClient({ endpoints })
  // Only the old workers are told to catch up. The new ones must find the unfinished run by themselves.
  let workers = Array.from({ length: 5 }, () => startWorker({ catchUpMs: 3_600_000 }))
  const executor = () =>
    until('a worker executes the run', async () => workers.find((one) => tasksOf(one).has('report')) ?? null)
  await balanced(workers)
  await until('four workers stand by', async () => (await client.inspect('report')).queueLength === 4)

  const old = new Set(workers)
  while (workers.some((worker) => old.has(worker))) {
    // Standbys queue in order, so the run passes through all old workers first.
    const leaving = await executor()
    t.ok(old.has(leaving))
    const before = partitionStarts()
    const share = shareOf(leaving)
    leaving.signal('SIGTERM')
    t.match(await leaving.ended, { code: 0, err: '' })
    workers = workers.filter((worker) => worker !== leaving)
    await balanced(workers)
    t.equal(partitionStarts() - before, share, 'only the partitions of the stopped worker move')
    workers.push(startWorker({ catchUpMs: 0 }))
    await balanced(workers)
    t.equal(partitionStarts() - before - share, 12, 'the new worker takes 12 partitions, and no others move')
  }

  const last = await executor()
  last.signal('SIGUSR2')
  await until('the run is done', async () => (await client.runs('report'))[0]?.state === 'done')
  t.equal((await client.runs('report')).length, 1)

  const lines = all.flatMap(linesOf).sort((a, b) => a.at - b.at)
  t.same(
    lines.filter(({ event }) => event === 'error'),
    [],
  )
  const overlaps = lines.filter((line, index) => {
    const previous = lines.slice(0, index).findLast(({ task }) => task === line.task)
    return (
      line.event === 'start' && previous !== undefined && (previous.event !== 'stop' || previous.token >= line.token)
    )
  })
  t.same(overlaps, [])
})
