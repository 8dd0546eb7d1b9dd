// Python, asyncio, Go, the CLI and a Node.js worker of the latest release share one group and one schedule. The nodes
// have been upgraded from that release, and the upgrade is not finalized. The work itself records what ran.
import t from 'tap'
import type { Test } from 'tap'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { startAdapter } from '../../clients/conformance/adapter-process.ts'
import { adapters } from '../../clients/conformance/adapters.ts'
import type { Start } from '../../clients/conformance/protocol.ts'
import { Worker } from '../../clients/conformance/worker.ts'
import { buildAdapter } from '../../support/toolchains/go.ts'
import { isAlive } from '../../support/processes/command-line.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { current, importClient, latestRelease } from '../../support/releases/builds.ts'
import { MixedCluster } from '../../support/releases/mixed-cluster.ts'

t.setTimeout(1_800_000)
const options = { timeout: 600_000 }

const commands = { Python: adapters['blocking Python'], asyncio: adapters.asyncio, Go: await buildAdapter(t) }
type Language = keyof typeof commands
const languages = Object.keys(commands) as Language[]

const cluster = await MixedCluster.start(t, latestRelease)
await cluster.restartAll(current)
const released = await importClient(latestRelease)
const ttlMs = 12_000
const catchUp = { catchUpMs: 400 * 86_400_000, retryMs: 0 }

async function startWorker(t: Test, language: Language, start: Pick<Start, 'recipe' | 'lock'> & Partial<Start>) {
  const { endpoints, caFile, key = '' } = cluster.clientOptions
  const adapter = await startAdapter(t, ['env', `HOLDFAST_CA_FILE=${caFile}`, ...commands[language]])
  const channel = adapter.channel('worker')
  const worker = new Worker(channel)
  worker.isObedient = true
  channel.send({ command: 'start', endpoint: String(endpoints[0]), endpoints, key, ttlMs, mode: 'exclusive', ...start })
  return { worker, signal: adapter.signal }
}

function releasedClient(t: Test) {
  const client = new released.LockClient({ ...cluster.clientOptions, ttlMs, onTrouble: () => {} })
  t.teardown(() => client.close())
  return client
}

/** Starts the CLI with a shell script as its command, and passes the words of each line that it prints. */
function startCli(t: Test, args: readonly string[], script: string, onLine: (words: string[]) => void) {
  const cli = cluster.startCli(current, [...args, '--ttl', `${ttlMs}ms`, '--', 'sh', '-c', script])
  t.teardown(() => cli.child.kill('SIGKILL'))
  createInterface({ input: cli.child.stdout }).on('line', (line) => onLine(line.split(' ')))
  return cli
}

async function killLeader(t: Test): Promise<void> {
  const leader = cluster.member(0)
  await cluster.transferTo(leader)
  await leader.node.kill()
  await releasedClient(t).withLock('after the failover', () => {})
  leader.start(current)
  await leader.ready()
}

/** The log of a group's work. */
class GroupLog {
  readonly works: { by: string; partition: string; token: number; isRunning: () => boolean }[] = []
  readonly overlaps: unknown[] = []
  /** The workers whose processes are suspended or dead. */
  readonly absent = new Set<string>()
  readonly names = new Set<string>()

  add(work: GroupLog['works'][number]): void {
    const earlier = this.works.filter(({ partition }) => partition === work.partition)
    const running = this.#running()
    this.overlaps.push(...earlier.filter((each) => running.includes(each) || each.token >= work.token))
    this.works.push(work)
  }

  shareOf(name: string): number {
    return this.#running().filter(({ by }) => by === name).length
  }

  async balanced(count: number): Promise<void> {
    await until(`${[...this.names].join()} are balanced without ${[...this.absent].join()}`, async () => {
      const shares = [...this.names].filter((name) => !this.absent.has(name)).map((name) => this.shareOf(name))
      return this.#running().length === count && Math.max(...shares) - Math.min(...shares) <= 1
    })
  }

  #running() {
    return this.works.filter(({ by, isRunning }) => !this.absent.has(by) && isRunning())
  }
}

t.test(
  'one group stays balanced without an overlap, through a failover, suspensions and crashes',
  { ...options },
  async (t) => {
    const count = 10
    const log = new GroupLog()
    const signals = new Map<string, (signal: 'SIGSTOP' | 'SIGCONT' | 'SIGKILL') => unknown>()
    const join = async (name: string, start: () => unknown): Promise<void> => {
      const before = log.works.length
      log.names.add(name)
      await start()
      await log.balanced(count)
      t.equal(log.works.length - before, Math.floor(count / log.names.size), `only the share of ${name} has moved`)
    }
    const joinAs = (by: Language) =>
      join(by, async () => {
        const { worker, signal } = await startWorker(t, by, { recipe: 'partitions', lock: 'orders', count })
        worker.onStart = ({ partition = '', token }) =>
          log.add({ by, partition, token, isRunning: () => worker.running.has(token) })
        signals.set(by, signal)
      })
    await joinAs('Python')
    await join('Node.js', () =>
      releasedClient(t).partitions('orders', count, ({ partition, token, signal }) => {
        log.add({ by: 'Node.js', partition: String(partition), token, isRunning: () => !signal.aborted })
        return once(signal, 'abort')
      }),
    )
    await joinAs('asyncio')
    await join('CLI', () => {
      const script = 'echo "$HOLDFAST_PARTITION $HOLDFAST_TOKEN $$"; exec sleep 900'
      const { child } = startCli(t, ['work', 'orders', '-n', String(count)], script, ([partition = '', token, pid]) =>
        log.add({ by: 'CLI', partition, token: Number(token), isRunning: () => isAlive(Number(pid)) }),
      )
      signals.set('CLI', (signal) => child.kill(signal))
    })
    await joinAs('Go')

    const before = log.works.length
    const killedAt = performance.now()
    await killLeader(t)
    await until('every lease has had to be renewed', async () => performance.now() > killedAt + ttlMs)
    await log.balanced(count)
    t.equal(log.works.length, before, 'a failover moves nothing')

    for (const [name, signal] of signals)
      for (const fault of ['SIGSTOP', 'SIGKILL'] as const) {
        const moves = log.works.length + log.shareOf(name)
        const startedAt = performance.now()
        const stale = log.works.filter(({ by }) => by === name)
        signal(fault)
        log.absent.add(name)
        await log.balanced(count)
        t.ok(performance.now() - startedAt < ttlMs + 2000, 'all partitions run again within two seconds of the TTL')
        t.equal(log.works.length, moves, `${fault} of ${name} moves only its share`)
        if (fault === 'SIGKILL') continue
        signal('SIGCONT')
        await until('its former work has stopped', async () => !stale.some(({ isRunning }) => isRunning()))
        log.absent.delete(name)
        await log.balanced(count)
      }
    t.same(log.overlaps, [])
  },
)

t.test('a host in a crash loop costs one share', { ...options }, async (t) => {
  for (const language of languages) {
    const lock = `loop-${language}`
    let stopped = 0
    const old = releasedClient(t).partitions(lock, 4, ({ signal }) => once(signal, 'abort').then(() => stopped++))
    await until('all run', async () => old.partitions.length === 4)
    for (let starts = 1; starts <= 3; starts++) {
      const { worker, signal } = await startWorker(t, language, {
        recipe: 'partitions',
        lock,
        count: 4,
        ttlMs: 120_000,
      })
      await until('it has joined', async () => {
        const workers = (await cluster.member(1).get(`/v1/partitions/${lock}`)).body['workers'] as { state: string }[]
        return (workers[starts]?.state ?? 'joining') !== 'joining' && (starts > 1 || worker.running.size === 2)
      })
      signal('SIGKILL')
    }
    t.same([stopped, old.partitions.length], [2, 2], language)
  }
})

t.test('workers with different lists run the partitions of all', { ...options }, async (t) => {
  const old = releasedClient(t).partitions('lists', ['shared'], ({ signal }) => once(signal, 'abort'))
  await until('it runs', async () => old.partitions.length === 1)
  const workers: Worker[] = []
  for (const name of languages)
    workers.push((await startWorker(t, name, { recipe: 'partitions', lock: 'lists', names: ['shared', name] })).worker)
  const running = () => workers.flatMap((worker) => [...worker.running.values()].map(({ partition }) => partition))
  const expected = ['shared', ...languages].toSorted().join()
  await t.resolves(
    until('all run', async () => [...old.partitions, ...running()].map(String).toSorted().join() === expected),
  )
})

t.test(
  'each run of one schedule is done once or reported, through a failover and a stall',
  { ...options },
  async (t) => {
    const cron = '*/2 * * * * *'
    const done = [] as { by: string; run: string }[]
    const missed = [] as (readonly string[])[]
    const stops = new Map<string, () => unknown>()
    const workers: Worker[] = []
    const old = releasedClient(t).schedule('often', cron, ({ run }) => done.push({ by: 'Node.js', run: run.name }), {
      onError: (error) => missed.push((error as { details?: { runs?: string[] } }).details?.runs ?? []),
    })
    stops.set('Node.js', () => old.stop())
    const cli = startCli(t, ['schedule', 'often', cron], 'echo "$HOLDFAST_ONCE"', ([run = '']) =>
      done.push({ by: 'CLI', run }),
    )
    stops.set('CLI', () => cli.child.kill('SIGTERM'))
    for (const by of languages) {
      const { worker } = await startWorker(t, by, { recipe: 'schedule', lock: 'often', cron })
      worker.onStart = (work) => {
        done.push({ by, run: String(work.run) })
        worker.end(work)
      }
      workers.push(worker)
      stops.set(by, () => worker.leave())
    }
    await until('the job runs', async () => done.length >= 2)
    await killLeader(t)
    for (const { node } of cluster.members) node.signal('SIGSTOP')
    const stalledAt = Date.now()
    await until('three periods have passed', async () => Date.now() > stalledAt + 7000)
    const beforeResume = done.length
    const resumedAt = Date.now()
    for (const { node } of cluster.members) node.signal('SIGCONT')
    await until('the job goes on', async () => done.length >= beforeResume + 2)
    t.same(
      done.slice(beforeResume).filter(({ run }) => Date.parse(run) < resumedAt - 3000),
      [],
      'no superseded run starts',
    )

    // The scheduler of each further run leaves, so that every one of them executes a run.
    const isDone = async (name: string) =>
      ((await cluster.member(1).get('/v1/jobs/often')).body['runs'] as { name: string; state: string }[]).some(
        (run) => run.name === name && run.state === 'done',
      )
    while (stops.size > 0) {
      const seen = done.length
      const { by, run } = await until(
        'another run starts',
        async () => done.slice(seen).find((each) => stops.has(each.by)) ?? null,
      )
      await until('it is done', () => isDone(run))
      await stops.get(by)?.()
      stops.delete(by)
    }
    const times = done.map(({ run }) => Date.parse(run))
    t.equal(new Set(times).size, times.length, 'no run is executed twice')
    missed.push(...workers.flatMap((worker) => worker.all('error').map(({ runs }) => runs ?? [])))
    const isReported = (time: number) =>
      missed.some((runs) => Date.parse(String(runs[0])) <= time && time <= Date.parse(String(runs.at(-1))))
    const due = Array.from(
      { length: (Math.max(...times) - Math.min(...times)) / 2000 },
      (_, index) => Math.min(...times) + index * 2000,
    )
    t.same(
      due.filter((time) => !times.includes(time) && !isReported(time)),
      [],
    )
  },
)

t.test('the run of a killed scheduler is continued in another language', { ...options }, async (t) => {
  const plan = { maxAttempts: 9, ...catchUp }
  const attempts: unknown[] = []
  for (const language of languages) {
    const { worker, signal } = await startWorker(t, language, {
      recipe: 'schedule',
      lock: 'yearly',
      cron: '@yearly',
      ...plan,
    })
    const { run, attempt } = await worker.next('started')
    attempts.push([run, attempt])
    signal('SIGKILL')
  }
  const { name, attempt } = await new Promise<{ name: string; attempt: number }>((resolve) =>
    releasedClient(t).schedule('yearly', '@yearly', ({ run }) => resolve(run), plan),
  )
  t.same([...attempts, attempt], [[name, 1], [name, 2], [name, 3], 4])
})

t.test('the clients and the release give a run the same name', { ...options }, async (t) => {
  const client = releasedClient(t)
  const timeZone = 'Europe/Berlin'
  for (const cron of ['0 2 L * *', '0 2 15W * *', '0 2 * * FRI#2', '30 2 * 3 SUN#L', '30 2 * 10 SUN#L']) {
    const name = await new Promise((resolve) =>
      client.schedule(cron, { cron, timeZone }, ({ run }) => resolve(run.name), catchUp),
    )
    for (const language of languages) {
      const { worker } = await startWorker(t, language, {
        recipe: 'schedule',
        lock: `${language} ${cron}`,
        cron,
        timeZone,
        ...catchUp,
      })
      t.equal((await worker.next('started')).run, name, `${language}: ${cron}`)
      await worker.leave()
    }
  }
})
