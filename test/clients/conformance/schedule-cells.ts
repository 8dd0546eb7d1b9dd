// The duties of a scheduler. Most cells catch up on a yearly run, so that the work starts at once and only once.
import assert from 'node:assert/strict'
import { tokenIn } from '../../support/processes/http-client.ts'
import { reach } from './cell.ts'
import type { Cell } from './cell.ts'
import type { Fault } from './faults.ts'
import { problem } from './gateway.ts'
import { commonCells, Worker } from './worker.ts'
import type { Work } from './worker.ts'

const yearly = { cron: '@yearly', catchUpMs: 400 * 86_400_000, retryMs: 0 }
const periodMs = 4000
const often = { cron: '*/4 * * * * *' }

const duties = {
  'due runs': {
    async play(cell, startAdapter) {
      const workers = [cell, cell.contender(await startAdapter())].map((each) => Worker.start(each, often))
      for (const worker of workers) worker.onStart = (work) => worker.end(work)
      const works = () => workers.flatMap((worker) => worker.all('started'))
      await workers[0]?.until('three runs have started', () => works().length >= 3)
      assert.equal(new Set(works().map(({ run }) => run)).size, works().length, 'each run is executed once')
      for (const { run = '', plannedAt = 1, attempt } of works())
        assert.deepEqual([plannedAt, plannedAt % periodMs, attempt], [Date.parse(run), 0, 1])
      const errors = workers.flatMap((worker) => worker.all('error')).filter(({ code }) => code !== 'run_missed')
      assert.deepEqual(errors, [], 'a run that another scheduler has completed is no error')
      await Promise.all(workers.map((worker) => worker.leave()))
    },
  },

  options: {
    async play(cell) {
      const options = { cron: '0 2 1 1 *', timeZone: 'Europe/Berlin', catchUpMs: yearly.catchUpMs, jitterMs: 1500 }
      const plan = { startDeadlineMs: yearly.catchUpMs, ...options }
      const worker = Worker.start(cell, plan)
      assert.match(String((await worker.next('started')).run), /-01-01T01:00:00Z$/)
      const body = cell.link.gateway.callsTo('next')[0]?.body
      assert(Math.abs(Number(body?.['now']) - Date.now()) < 600_000, 'the client sends its own time')
      assert.deepEqual(body, { ...body, ...plan })
      await worker.until(
        'the next run is announced, so that a long run is not overdue',
        async () => {
          const { schedule } = await cell.read<{ schedule: { dueAt: string } }>('jobs')
          return Date.parse(schedule.dueAt) > Date.now()
        },
        500,
      )
      await worker.leave()
    },
  },

  'invalid expression': {
    async play(cell) {
      const { code, message } = await Worker.start(cell, { cron: '61 * * * *' }).next('settled')
      assert.equal(code, 'invalid_request')
      assert.match(String(message), /61/)
    },
  },

  'ambiguous time zone': {
    async play(cell) {
      const { code, message } = await Worker.start(cell, { cron: '30 2 * * *', timeZone: 'IST' }).next('settled')
      // Either the node rejects the zone, or the library does before it sends anything.
      assert.match(String(code), /^invalid_(request|option)$/)
      assert.match(String(message), /\bIST\b/)
    },
  },

  'two schedules of one name': {
    async play(cell) {
      const first = Worker.start(cell, yearly)
      const work = await first.next('started')
      const { code, message } = await Worker.start(cell.contender(), yearly).next('settled')
      assert.equal(code, 'invalid_option')
      assert.match(String(message), /already has a schedule/)
      assert(await first.isHeld(work), 'the first schedule goes on')
      await first.leave()
      const replacement = Worker.start(cell.contender(cell.adapter, 2), often)
      await replacement.next('started')
      await replacement.leave()
    },
  },

  'work keeps failing': {
    async play(cell) {
      const worker = Worker.start(cell, { maxAttempts: 2, ...yearly })
      for (const attempt of [1, 2]) {
        worker.end(await worker.next('started', { attempt }), 'throw')
        await worker.next('error', { code: 'work_failed' })
      }
      await worker.until('it reports that the run was given up', () =>
        worker.all('error').some(({ code }) => code === 'run_missed' || code === 'attempts_exhausted'),
      )
      await cell.assertRun({ isDone: false, failures: 2 })
      assert.equal((await cell.post('jobs', 'retry')).status, 200)
      await worker.next('started', { attempt: 3 })
      await worker.leave()
    },
  },

  'run-now': {
    async play(cell) {
      const worker = Worker.start(cell, { cron: yearly.cron })
      await worker.until('the job is known', () => cell.link.gateway.callsTo('next').some((call) => 'response' in call))
      assert.equal((await cell.post('jobs', 'run-now')).status, 200)
      const { run = '', plannedAt } = await worker.next('started')
      assert.equal(plannedAt, Date.parse(run))
      await worker.leave()
    },
  },

  'work hangs': {
    async play(cell) {
      const worker = Worker.start(cell, often)
      const { token, plannedAt = 0 } = await worker.next('started')
      const isLater = (run: string) => Date.parse(run) > plannedAt
      await worker.until('it reports a later run as missed', () =>
        worker.all('error').some(({ runs }) => runs?.some(isLater)),
      )
      await cell.operate('break', { token })
      await worker.next('error', { code: 'lock_lost' })
      assert(isLater(String((await worker.next('started')).run)), 'a later run starts beside the hung work')
      await worker.leave()
    },
  },

  paused: {
    async play(cell) {
      const worker = new Worker(cell.channel)
      await cell.whilePaused(async () => {
        cell.start(often)
        assert.match((await worker.next('error', { code: 'run_missed' })).message, /paused/)
        assert.deepEqual(worker.all('started'), [])
      })
      await worker.next('started')
      await worker.leave()
    },
  },

  'start during an outage': {
    async play(cell) {
      const { gateway } = cell.link
      gateway.intercept = () => problem(503, 'no_leader')
      const worker = Worker.start(cell, often)
      await worker.until('the scheduler calls', () => gateway.callsTo('next').length > 0)
      const due = Math.ceil((Date.now() + 500) / periodMs) * periodMs
      await reach(performance.now() + due + periodMs - Date.now())
      gateway.intercept = () => undefined
      await worker.until('it reports the run that was due before its first response', () =>
        worker.all('error').some(({ runs }) => runs?.some((run) => Date.parse(run) === due)),
      )
      await worker.leave()
    },
  },

  // Cluster time stops during an outage, so the cluster can grant a run whose wait has ended by the client's clock.
  'grant of a superseded run': {
    async play(cell) {
      const { link } = cell
      const token = tokenIn(await cell.operate('acquire', { ttlMs: 600_000 }))
      link.gateway.editRequest = (key, value) => (key === 'waitMs' ? 60_000 : value)
      const worker = Worker.start(cell, often)
      worker.onStart = (work) => worker.end(work)
      await cell.until('the scheduler waits', ({ queueLength }) => queueLength > 0)
      link.gateway.intercept = ({ verb }) => (verb === 'next' ? problem(503, 'no_leader') : undefined)
      const resume = link.holdResponses()
      await cell.operate('release', { token })
      await reach(performance.now() + periodMs + 1000)
      resume()
      await cell.until('the request has ended', ({ holders, queueLength }) => holders.length + queueLength === 0)
      assert.deepEqual(worker.all('started'), [], 'a superseded run must not start')
      link.gateway.intercept = () => undefined
      await worker.next('error', { code: 'run_missed' })
      await worker.next('started')
      await worker.leave()
    },
  },

  stopped: { play: (cell) => shutDown(cell, 'stop') },

  closed: { needs: ['close'], play: (cell) => shutDown(cell, 'close') },

  'stopped without a drain': { play: (cell) => interrupt(cell, 'stop', 0) },

  'closed with a drain time': { needs: ['close'], play: (cell) => interrupt(cell, 'close', 1000) },

  'closed beside a leader and a partition': {
    needs: ['close', 'partitions'],
    async play(cell) {
      const scheduler = Worker.start(cell, yearly)
      const work = await scheduler.next('started')
      const worker = Worker.start(cell.neighbor('group'), { recipe: 'partitions', count: 1 })
      const partition = await worker.next('started')
      const leader = cell.neighbor('election')
      leader.start({ recipe: 'lead' })
      await leader.started()
      cell.channel.send({ command: 'close' })
      await worker.next('stopped')
      await leader.expect({ report: 'stopped', code: 'closed' })
      assert.deepEqual(scheduler.all('stopped'), [], 'the run still drains when the others are told to stop')
      scheduler.end(work)
      worker.end(partition)
      leader.channel.send({ command: 'return' })
      await cell.channel.closed()
      await cell.assertRun({ isDone: true, failures: 0 })
    },
  },

  'stopped while waiting': {
    async play(cell) {
      const token = tokenIn(await cell.operate('acquire', { ttlMs: 600_000 }))
      const worker = Worker.start(cell, yearly)
      await cell.until('the scheduler waits', ({ queueLength }) => queueLength > 0)
      await worker.leave()
      assert.equal(cell.link.gateway.callsTo('next').at(-1)?.body['stopping'], true, 'it asks what it has missed')
      await cell.operate('release', { token })
      assert.deepEqual((await cell.inspect()).holders, [], 'the request was withdrawn')
    },
  },
} satisfies Record<string, Fault>

export const scheduleCells = { ...duties, ...commonCells(yearly) }

/** By default, a shutdown lets the run finish. */
async function shutDown(cell: Cell, command: 'stop' | 'close'): Promise<void> {
  const worker = Worker.start(cell, yearly)
  const work = await worker.next('started')
  cell.channel.send({ command })
  await finishLater(cell, worker, work)
  assert.deepEqual(worker.all('stopped'), [], 'the run is not told to stop')
  await cell.assertRun({ isDone: true, failures: 0 })
}

/** An interrupted run is not done, and has used no attempt. */
async function interrupt(cell: Cell, command: 'stop' | 'close', drainMs: number): Promise<void> {
  const worker = Worker.start(cell, { drainMs, ...yearly })
  const work = await worker.next('started')
  cell.channel.send({ command })
  await worker.next('stopped')
  await finishLater(cell, worker, work)
  await cell.assertRun({ isDone: false, failures: 0 })
}

async function finishLater(cell: Cell, worker: Worker, work: Work): Promise<void> {
  await reach(performance.now() + 2000)
  assert.equal((await cell.inspect()).holders[0]?.token, work.token, 'the lock stays held while the work runs')
  assert.deepEqual(worker.all('settled'), [], 'the call waits for its work')
  worker.end(work)
  await worker.next('settled')
}
