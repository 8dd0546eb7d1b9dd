// Tests the thread that evaluates cron expressions, with a real thread.
import t from 'tap'
import type { Test } from 'tap'
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { CronThread } from '../../../src/service/workers/cron-thread.ts'
import { createLog } from '../../../src/telemetry/log.ts'
import { built } from '../../support/checkout.ts'
import { eventually, get, isProblem, post } from '../../support/http/calling.ts'
import { createNode, serve } from '../../support/http/one-member.ts'

const log = createLog('n1', 'silent')
const program = built('bundled/node/cron-worker.js')

function threadOf(t: Test, now = (): number => 0) {
  const started: Worker[] = []
  const start = (): Worker => {
    started.push(new Worker(program))
    return started.at(-1) as Worker
  }
  const cron = new CronThread({ log, start, now })
  // The thread does not keep the process alive.
  const alive = setInterval(() => {}, 1000)
  t.teardown(() => (clearInterval(alive), cron.close()))
  return { cron, started }
}

t.test('the thread starts with the first call, and calls fail with 503 and recover when it is killed', async (t) => {
  const { cron, started } = threadOf(t)
  const node = createNode()
  const app = await serve(node, log, null, { cron })
  node.start()
  t.teardown(() => new Promise<void>((resolve) => node.stop(resolve)).then(() => app.close()))
  await eventually(() => node.replica?.table.version === node.setup.releaseInfo.maxVersion || null)
  t.equal(started.length, 0)
  const next = (expression = '@daily') => post(app, '/v1/jobs/report/next', { cron: expression })
  t.match(await next(), { status: 200, body: { run: null } })
  isProblem(t, await next('never'), 'invalid_request', { field: 'cron' })

  t.intercept(started[0] as Worker, 'postMessage', { value: () => void started[0]?.terminate() })
  isProblem(t, await next(), 'overloaded', { detail: /the thread that evaluates cron expressions has failed/ })
  t.same([(await next()).status, started.length], [200, 2])
  t.notMatch((await get(app, '/metrics')).text, /^holdfast_reads_open [1-9]/m)
})

const question = { job: 'report', cron: '@daily', now: 0, history: { runs: [], isPartial: false } }

t.test("a burst of new schedulers holds up neither another identity's calls nor those of running ones", async (t) => {
  const { cron } = threadOf(t)
  const ask = (identity: string, cursor?: string) =>
    cron.ask({ ...question, ...(cursor !== undefined && { cursor }) }, { identity, isWaiting: () => true })
  const first = await ask('ann')
  const order: string[] = []
  const burst = Array.from({ length: 30 }, () => ask('ann').then(() => order.push('burst')))
  const running = ask('ann', 'response' in first ? first.response.cursor : '').then(() => order.push('running'))
  await Promise.all([...burst, running, ask('bob').then(() => order.push('bob'))])
  t.same(order.slice(5, 7), ['running', 'bob'])
})

t.test('a question is not evaluated after three seconds, or when its caller has gone', async (t) => {
  let now = 0
  const { cron } = threadOf(t, () => now)
  const ask = (isWaiting = true) => cron.ask(question, { identity: null, isWaiting: () => isWaiting })
  t.match(await ask(false), { problem: { code: 'overloaded' } })
  const answers = Array.from({ length: 6 }, () => ask())
  now = 3000
  const kinds = (await Promise.all(answers)).map((answer) => ('problem' in answer ? answer.problem.code : 'ok'))
  t.same(kinds, ['ok', 'ok', 'ok', 'ok', 'overloaded', 'overloaded'])
})

t.test('a slow expression is interrupted and logged, and a new thread answers another identity', async (t) => {
  const { cron, started } = threadOf(t)
  const warnings = t.capture(log, 'warn')
  // Daylight saving time skips all of these times.
  const slow = { ...question, cron: '* * 2 * 3 SUNL', timeZone: 'Europe/Berlin', now: Date.parse('2027-01-01') }
  const askSlow = () => cron.ask(slow, { identity: 'ann', isWaiting: () => true })
  const first = askSlow()
  const bystander = cron.ask(question, { identity: 'bob', isWaiting: () => true })
  const replicas = [first, ...Array.from({ length: 4 }, askSlow)]
  t.hasProp(await bystander, 'response')
  for (const answer of await Promise.all(replicas))
    t.match(answer, { problem: { code: 'overloaded', detail: /took more than 1000 ms/ } })
  t.match(warnings.args()[0], [{ job: 'report', cron: slow.cron, identity: 'ann' }, /took too long/])
  t.equal(started.length, 2)
})

t.test('a new thread knows the times that the previous one computed', async (t) => {
  const { cron, started } = threadOf(t)
  const askOn = (day: string) =>
    cron.ask({ ...question, now: Date.parse(day) }, { identity: null, isWaiting: () => true })
  await askOn('2027-01-01')
  await started[0]?.terminate()
  await askOn('2027-06-01')
  const [[result]] = await Promise.all([once(started[1] as Worker, 'message'), askOn('2027-06-01')])
  t.match(result.backup, new RegExp(`"time":${Date.parse('2027-01-02')}`))
})

t.test('calls fail with 503 if no thread can be started', async (t) => {
  for (const start of [() => new Worker('no path'), () => new Worker(`${program}.missing`)]) {
    const alive = setInterval(() => {}, 1000)
    const answer = await new CronThread({ log, start }).ask(question, { identity: null, isWaiting: () => true })
    clearInterval(alive)
    t.match(answer, { problem: { code: 'overloaded' } })
  }
})
