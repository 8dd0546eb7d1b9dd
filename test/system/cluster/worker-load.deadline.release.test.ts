// L5 for the calls of schedulers and partition workers, with real nodes. It also prints the CPU time of each node.
import t from 'tap'
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Static } from 'typebox'
import type { Heartbeat } from '../../../src/api/index.ts'
import { LockClient } from '../../../src/client/index.ts'
import { callCluster } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { releaseOnAbort } from '../../support/client/release-on-abort.ts'

t.setTimeout(300_000)

const workerCount = 200
const count = 1000
const ttlMs = 10_000
const cluster = await ProcessCluster.start(t, 3)
const urls = cluster.nodes.map(({ url }) => url)
/** Load may make a caller wait. */
const retryOn = ['no_leader', 'outcome_unknown', 'overloaded']
const urlFor = (n: number): string => urls[n % urls.length] ?? ''
const state = { isOver: false, heartbeats: 0, starts: 0, lapses: 0 }
const running = Array.from({ length: workerCount }, (): number[] => [])

/** Its work stops at once. */
async function work(n: number): Promise<void> {
  const { session } = (await callCluster(`${urlFor(n)}/v1/sessions`, { body: { ttlMs, supportsRevoke: true } })).body
  let stopped = [] as number[]
  let deadline = Infinity
  while (!state.isOver) {
    const sentAt = performance.now()
    const body = { session, count, owner: `host-${n}`, running: running[n], stopped }
    const response = await callCluster(`${urlFor(n)}/v1/partitions/orders/heartbeat`, { body })
    if (response.status !== 200) throw new Error(response.text)
    const { partitions, validForMs, askInMs }: Static<typeof Heartbeat> = Object(response.body)
    const tokens = (action: string): number[] =>
      partitions.flatMap((each) => (each.action === action ? each.token : []))
    state.heartbeats++
    state.starts += tokens('run').filter((token) => !body.running?.includes(token)).length
    state.lapses += Number(performance.now() > deadline)
    ;[running[n], stopped, deadline] = [tokens('run'), tokens('stop'), sentAt + validForMs]
    await sleep(askInMs)
  }
}

/** The user and system time of all threads, which Linux reports in hundredths of a second. */
function cpuSeconds({ pid }: { readonly pid: number }): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8')
    .replace(/^.*\) /, '')
    .split(' ')
  return (Number(fields[11]) + Number(fields[12])) / 100
}

async function measure(what: string, during: () => Promise<unknown>): Promise<void> {
  const before = cluster.nodes.map(cpuSeconds)
  const from = performance.now()
  const beats = state.heartbeats
  await during()
  const used = cluster.nodes.map(cpuSeconds).map((after, at) => (after - (before[at] ?? 0)).toFixed(2))
  const tookS = ((performance.now() - from) / 1000).toFixed(1)
  t.comment(`${what}: ${tookS} s, ${state.heartbeats - beats} heartbeats, CPU seconds by node ${used.join(' ')}`)
}

t.test(
  'L5 200 workers on 1,000 partitions and 1,100 new cron expressions cost no leadership and no lease',
  async (t) => {
    const term = async () => (await callCluster(`${urlFor(0)}/v1/cluster`, { method: 'GET' })).body['term']
    const client = new LockClient({ endpoints: urls })
    t.teardown(() => ((state.isOver = true), client.close()))
    const firstTerm = await term()
    const lock = releaseOnAbort(await client.acquire('bystander', { ttlMs: 3000 }))
    await measure('idle', () => sleep(5000))
    const workers = running.map((_, n) => work(n))
    const isBalanced = async (): Promise<boolean> => running.every((tokens) => tokens.length === count / workerCount)
    await measure('joining together', () => Promise.race([until('the group is balanced', isBalanced), ...workers]))
    await sleep(10_000)
    const { starts } = state
    await measure('settled', () => sleep(20_000))

    const statuses = new Map<number, number>()
    const expressions = Array.from(
      { length: 1100 },
      (_, n) => `${n % 60} ${Math.floor(n / 60)} ${n % 11 ? '* *' : '30 2'} *`,
    )
    const ask = async (): Promise<void> => {
      for (let cron = expressions.pop(); cron !== undefined; cron = expressions.pop()) {
        const body = { cron, timeZone: 'Europe/Berlin' }
        const { status } = await callCluster(`${urlFor(0)}/v1/jobs/job-${expressions.length}/next`, { body, retryOn })
        statuses.set(status, (statuses.get(status) ?? 0) + 1)
      }
    }
    await measure('new expressions at n1', () => Promise.all(Array.from({ length: 20 }, ask)))
    state.isOver = true
    await Promise.all(workers)
    t.same(Object.fromEntries(statuses), { 200: 1000, 400: 100 })
    t.same([await term(), lock.signal.aborted, state.lapses, state.starts], [firstTerm, false, 0, starts])
  },
)
