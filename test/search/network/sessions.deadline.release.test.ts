// Sessions and sequence numbers of all client libraries, side by side on one cluster of real nodes under faults.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import type { Test } from 'tap'
import { startAdapter } from '../../clients/conformance/adapter-process.ts'
import type { Adapter } from '../../clients/conformance/adapter-process.ts'
import { adapters } from '../../clients/conformance/adapters.ts'
import type { Report } from '../../clients/conformance/protocol.ts'
import { root } from '../../support/checkout.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { prepareClient } from './clients.ts'
import type { Command } from './clients.ts'
import { LinkedCluster } from './linked-cluster.ts'

const timeout = 900_000
t.setTimeout(2 * timeout)

const ttlMs = 30_000
/** Every client has a renewal due in this time, and still has time to retry it afterward. */
const partitionMs = ttlMs / 3 + 1000
const lockCount = 1000
/** Some clients need a thread and a connection for each call in progress. */
const concurrentCallsMax = 20

const commands = new Map<string, Command>([['node', adapters['Node.js']]])
for (const name of ['python', 'asyncio', 'go', 'java'] as const) commands.set(name, await prepareClient(t, name, root))

interface Program {
  readonly name: string
  readonly adapter: Adapter
  readonly cluster: LinkedCluster
}

async function startPrograms(t: Test, cluster: LinkedCluster): Promise<Program[]> {
  const programs: Program[] = []
  for (const [name, command] of commands) programs.push({ name, cluster, adapter: await startAdapter(t, command) })
  return programs
}

t.test('a session keeps 1,000 locks through faults, and they end together', { timeout }, async (t) => {
  const cluster = await LinkedCluster.start(t)
  const programs = await startPrograms(t, cluster)
  const laterReports: Report[] = []
  const tokens = await Promise.all(programs.map((program) => holdLocks(program, laterReports)))

  const renewalsBefore = cluster.renewals.length
  await cluster.killLeader()
  await sleep(ttlMs / 3)
  await cluster.partition(partitionMs)
  await sleep(ttlMs)
  t.same(laterReports, [], 'no holder is told to stop')
  for (const [index, program] of programs.entries())
    t.same(await heldTokens(program), tokens[index], `${program.name} still has all its grants`)
  const renewals = cluster.renewals.length - renewalsBefore
  t.ok(renewals < 20 * programs.length, `${renewals} renewals, retries included, kept the locks of all programs`)

  for (const { adapter } of programs) adapter.signal('SIGKILL')
  const shares = await Promise.all(programs.map(watchLocksEnd))
  for (const [index, { name }] of programs.entries())
    t.same(shares[index], [1, 0], `every read shows all locks of ${name} as held, and later none`)
})

/** Returns the tokens in the order of the locks' names. */
async function holdLocks({ name, adapter, cluster }: Program, laterReports: Report[]): Promise<number[]> {
  const hold = async (index: number): Promise<number> => {
    const lock = lockName(name, index)
    const channel = adapter.channel(lock)
    const call = { recipe: 'acquire', mode: 'exclusive', lock, ttlMs, session: name } as const
    channel.send({ command: 'start', ...call, ...cluster.connection })
    const report = await channel.next()
    assert(report.report === 'started', `${lock}: ${JSON.stringify(report)}`)
    channel.listen((later) => laterReports.push(later))
    return report.token
  }
  const tokens: number[] = []
  for (let from = 0; from < lockCount; from += concurrentCallsMax)
    tokens.push(...(await Promise.all(Array.from({ length: concurrentCallsMax }, (_, index) => hold(from + index)))))
  return tokens
}

function lockName(program: string, index: number): string {
  return `${program}-${String(index).padStart(4, '0')}`
}

interface Lock {
  readonly holders: readonly { readonly token: number }[]
}

async function heldTokens({ name, cluster }: Program): Promise<number[]> {
  const page = await cluster.read<{ locks: Lock[]; cursor: unknown }>(`/v1/locks?prefix=${name}-&limit=${lockCount}`)
  assert.equal(page.cursor, null, 'one read shows all locks')
  return page.locks.flatMap(({ holders }) => holders.map(({ token }) => token))
}

/** Reads all locks, and single ones in between. Returns the shares that the reads show as held, without repetitions. */
async function watchLocksEnd(program: Program): Promise<number[]> {
  const shares: number[] = []
  const note = (share: number): void => {
    if (share !== shares.at(-1)) shares.push(share)
  }
  await until('the locks have ended', async () => {
    const { length } = await heldTokens(program)
    note(length / lockCount)
    for (const index of [0, lockCount - 1, lockCount / 2])
      note((await program.cluster.read<Lock>(`/v1/locks/${lockName(program.name, index)}`)).holders.length)
    return length === 0
  })
  return shares
}

interface Grant {
  readonly caller: string
  readonly token: number
  readonly sequence: number
}

/** What the callers of one lock have seen together. */
interface Contention {
  readonly grants: Grant[]
  readonly working: Set<string>
  readonly violations: string[]
  readonly stop: AbortController
}

t.test('all languages are served in the order of their sequence numbers, without overlap', { timeout }, async (t) => {
  const cluster = await LinkedCluster.start(t)
  const contention: Contention = { grants: [], working: new Set(), violations: [], stop: new AbortController() }
  const { grants, violations, stop } = contention
  const callers = (await startPrograms(t, cluster)).flatMap((program) => [
    { program, caller: `${program.name} in a session`, session: program.name },
    { program, caller: `${program.name} without a session` },
  ])
  const ended = callers.map((caller) =>
    contend(caller, contention).catch((error: unknown) => violations.push(`${caller.caller}: ${String(error)}`)),
  )
  const allAreServed = async (): Promise<void> => {
    const { length } = grants
    const served = () => new Set(grants.slice(length).map(({ caller }) => caller))
    await until('every caller is served', async () => served().size === callers.length || violations.length > 0)
  }

  const faults = [
    () => cluster.killLeader(),
    () => cluster.partition(ttlMs / 6),
    () => cluster.freezeLeader(),
    async () => cluster.closeConnections(),
    () => cluster.killLeader(),
  ]
  await allAreServed()
  for (const fault of faults) {
    await fault()
    await allAreServed()
  }
  stop.abort()
  await Promise.all(ended)

  t.same(violations, [])
  t.same(
    grants.toSorted((a, b) => a.sequence - b.sequence),
    grants,
    `all ${grants.length} grants are in sequence order`,
  )
  t.same(
    grants.toSorted((a, b) => a.token - b.token),
    grants,
    'their tokens increase',
  )
})

async function contend(
  { program, caller, ...inSession }: { program: Program; caller: string; session?: string },
  { grants, working, violations, stop }: Contention,
): Promise<void> {
  const call = { recipe: 'withLock', mode: 'exclusive', lock: 'contended', ttlMs, reportQueue: true } as const
  for (let round = 0; !stop.signal.aborted; round++) {
    const channel = program.adapter.channel(`${caller}, round ${round}`)
    channel.send({ command: 'start', ...call, ...inSession, ...program.cluster.connection })
    const announced: number[] = []
    let report = await channel.next()
    while (report.report === 'queued') {
      announced.push(report.sequence)
      report = await channel.next()
    }
    assert(report.report === 'started' && report.sequence !== undefined, JSON.stringify(report))
    const { token, sequence } = report
    // Without a session, a request can lose its queue position in an outage.
    if (inSession.session !== undefined && announced.some((earlier) => earlier !== sequence))
      violations.push(`${caller} was queued as ${announced.join()}, but served as ${sequence}`)
    for (const other of working) violations.push(`${caller} started while ${other} was working`)
    grants.push({ caller, token, sequence })

    working.add(caller)
    await sleep(50)
    working.delete(caller)
    channel.send({ command: 'return' })
    const end = await channel.next()
    assert.deepEqual(end, { ...end, report: 'settled', code: null })
  }
}
