// Runs `holdfast run` and `holdfast elect` through every event of the conformance matrix. The node, the CLI and the commands
// are real processes. The supervisor does not know a lock's mode, so only node.slow.test.ts tests each mode.
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { LockClient } from '../../../src/client/index.ts'
import { holdfast, isAlive, start } from '../../support/processes/command-line.ts'
import type { RunningProcess } from '../../support/processes/command-line.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { FaultProxy, pass } from '../../support/proxies/fault-proxy.ts'
import { watchFates } from './fates.ts'
import { events, rows } from './matrix.ts'
import type { Event, Row } from './matrix.ts'

const cluster = await ProcessCluster.prepare(t, 1)
const node = cluster.node('n1')
const accessFile = join(cluster.directory, 'access.json')
const addKey = async (...words: string[]) =>
  (await holdfast(t, ['key', 'add', ...words], { HOLDFAST_ACCESS_FILE: accessFile })).out.trim()
const key = await addKey('app', '--hold', '*', '--operate', '*')
const deniedKey = await addKey('other', '--hold', 'elsewhere')
node.start({ 'access-file': accessFile })
await node.ready()
const operator = new LockClient({ endpoints: [node.url], key })
t.teardown(() => operator.close())
const fates = await watchFates(operator)

interface Mode {
  readonly row: Row
  readonly words: (lock: string) => string[]
  readonly events: readonly Event[]
}

/** These two events use a grant's deadline, its signal and its release, which `--also` and `--once` implement differently. */
const losses: readonly Event[] = ['outage longer than the TTL', 'revoked']
const modes: Record<string, Mode> = {
  run: { row: rows.run, words: () => ['run'], events },
  'run, multi-lock': { row: rows.run, words: (lock) => ['run', '--also', `${lock}/other`], events: losses },
  'run, once': {
    row: rows.run,
    words: () => ['run', '--once', 'today'],
    events: [...losses, 'work throws', 'closed', 'maximum hold time'],
  },
  elect: { row: rows.electCommand, words: () => ['elect'], events },
}

const outageTtlMs = 18_000
const flagsOf: Partial<Record<Event, string[]>> = {
  'outage shorter than the TTL': ['--ttl', `${outageTtlMs}ms`, '--grace', '1s'],
  'outage longer than the TTL': ['--ttl', `${outageTtlMs}ms`, '--grace', '4s'],
  paused: ['--ttl', `${outageTtlMs}ms`, '--grace', '1s'],
  'work hangs': ['--grace', '4s'],
  'maximum hold time': ['--max-hold', '14s', '--grace', '5s'],
}

interface Trial {
  readonly lock: string
  readonly cli: RunningProcess
  readonly proxy: FaultProxy
}

async function untilHeldFor(lock: string, ms: number): Promise<void> {
  const hasPassed = async () => ((await operator.inspect(lock)).holders[0]?.heldMs ?? Infinity) > ms
  await until(`${lock} was held for ${ms} ms, or has ended`, hasPassed, 250)
}

const causes: Record<Event, (trial: Trial) => unknown> = {
  denied: () => {},
  async 'outage shorter than the TTL'({ lock, proxy }) {
    proxy.forth = { kind: 'cut' }
    await untilHeldFor(lock, 0.4 * outageTtlMs)
    proxy.forth = pass
    await untilHeldFor(lock, 1.1 * outageTtlMs)
  },
  async 'outage longer than the TTL'({ lock, proxy }) {
    proxy.forth = { kind: 'cut' }
    await until(`${lock} has ended`, async () => fates.get(lock) !== 'kept')
    proxy.forth = pass
  },
  'work throws': ({ cli }) => cli.signal('SIGUSR2'),
  'work hangs': ({ lock }) => operator.revoke(lock),
  revoked: ({ lock }) => operator.revoke(lock),
  broken: ({ lock }) => operator.break(lock),
  async paused({ lock }) {
    await operator.pause(`${lock}*`)
    await untilHeldFor(lock, 1.1 * outageTtlMs)
  },
  'maximum hold time': () => {},
  closed: ({ cli }) => cli.signal('SIGTERM'),
}

/** Commands start one at a time, so that they leave a core to the cells that already have deadlines. */
let lastStart: Promise<unknown> = Promise.resolve()

function startInTurn(begin: () => RunningProcess): Promise<RunningProcess> {
  const started = lastStart.then(async () => {
    const cli = begin()
    await until('the command runs or has failed', async () => cli.out !== '' || !isAlive(cli.pid))
    return cli
  })
  lastStart = started
  return started
}

async function runCell(t: Test, event: Event, [mode, { row, words }]: [string, Mode]): Promise<void> {
  const lock = `${event} ${mode}`.replaceAll(/\W+/g, '-')
  const proxy = await FaultProxy.to({ host: '127.0.0.1', port: node.place.httpPort })
  t.teardown(() => proxy.close())
  const onTerm = event === 'work hangs' ? '' : '; exit 143'
  // The failing script ends its child, which would otherwise keep the lock.
  const script = `trap 'echo SIGTERM${onTerm}' TERM; trap 'kill $!; exit 3' USR2; echo work; while :; do sleep 100 & wait; done`
  const env = { HOLDFAST_ENDPOINTS: proxy.url, HOLDFAST_KEY: event === 'denied' ? deniedKey : key }
  const cli = await startInTurn(() =>
    start(t, [...words(lock), ...(flagsOf[event] ?? []), lock, '--', 'sh', '-c', script], env),
  )
  let exit: string[] = []
  void cli.ended.then(({ code, signal }) => (exit = [`exit ${signal === 'SIGTERM' ? 143 : code}`]))
  const told = () =>
    [...cli.out.split('\n').slice(0, -1), ...exit].map((line, n) => (n > 0 && line === 'work' ? 'again' : line))
  const fate = () => fates.get(lock) ?? 'never granted'

  await until('the command runs', async () => exit.length > 0 || (told().length > 0 && fates.has(lock)))
  await causes[event]({ lock, cli, proxy })
  const expected = row[event]
  const isOver = () => (exit.length > 0 || told().includes('again')) && fate() !== 'kept'
  if (expected.lock !== 'kept') await until('the outcome is known', async () => isOver())
  t.strictSame({ told: told(), lock: fate() }, expected, mode, { stderr: cli.err })
  if (exit[0]?.startsWith('exit 11')) t.match(cli.err, /\w/, `${mode} says why it failed`)
}

// All cells wait side by side. Those that outlast a TTL start first.
const outlastsTtl = (event: Event): boolean => flagsOf[event]?.includes('--ttl') === true
t.jobs = events.length
for (const event of [...events.filter(outlastsTtl), ...events.filter((other) => !outlastsTtl(other))]) {
  t.test(event, { buffered: true }, async (t) => {
    const tested = Object.entries(modes).filter(([, mode]) => mode.events.includes(event))
    await Promise.all(tested.map((mode) => runCell(t, event, mode)))
  })
}
