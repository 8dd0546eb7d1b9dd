// Runs the recipes for Django and FastAPI beside their sites, under the current releases of those frameworks. Programs that
// schedule in their web workers must keep working too.
import t from 'tap'
import type { Test } from 'tap'
import { spawn } from 'node:child_process'
import { startPostgres } from '../../support/stores/postgres-server.ts'
import { interpreter } from '../../support/toolchains/python.ts'
import { holdfast, RunningProcess } from '../../support/processes/command-line.ts'
import { endWithTest } from '../../support/processes/end-with-test.ts'
import { call } from '../../support/processes/http-client.ts'
import { freePort, ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { asyncioClient, djangoClient } from './clients.ts'
import type { Client } from './clients.ts'
import { Database } from './database.ts'
import { executedOnce, Ledger } from './ledger.ts'
import { signalTwice } from './signals.ts'
import { dailyAt, inSeconds, minutesAgo, passingOf } from './times.ts'

t.setTimeout(600_000)
const timeout = 300_000
t.jobs = 3

const { url } = (await ProcessCluster.start(t, 1)).node('n1')
const run = minutesAgo(1)

/** Creates the directory of an application whose run is due, and lasts until the ledger lets it finish. */
async function createApplication(t: Test, job: string, client: Client) {
  const ledger = new Ledger(temporaryDirectory(t), client.files)
  const postgres = await startPostgres(t)
  const database = await Database.create(t, postgres, { name: job, ledger })
  ledger.holdRuns()
  const env = {
    ...process.env,
    ...client.env,
    ...database.variablesFor(job),
    HOME: ledger.directory,
    HOLDFAST_ENDPOINTS: url,
    REPLICA: job,
    JOB: job,
    CRON: dailyAt(run),
    DRAIN: '600',
    GROUP: `${job}-orders`,
    PARTITIONS: '2',
  }
  const start = (...command: readonly string[]): RunningProcess => {
    const child = spawn(interpreter, ['-m', ...command], { cwd: ledger.directory, env })
    // SIGKILL would leave a server's workers behind.
    const signal = command.includes('scheduler') ? 'SIGKILL' : 'SIGTERM'
    endWithTest(child, signal)
    t.teardown(() => child.kill(signal))
    return new RunningProcess(child)
  }
  return { ledger, postgres, start }
}

async function createDjango(t: Test, job: string) {
  const { ledger, postgres, start } = await createApplication(t, job, djangoClient())
  return {
    ledger,
    postgres,
    startScheduler: () => start('django', 'scheduler'),
    startSite: (port: number, flags: readonly string[] = []) =>
      start('gunicorn', '--bind', `127.0.0.1:${port}`, ...flags, 'django.core.wsgi:get_wsgi_application()'),
  }
}

async function createFastApi(t: Test, job: string) {
  const { ledger, start } = await createApplication(t, job, asyncioClient())
  return {
    ledger,
    startScheduler: () => start('scheduler'),
    startSite: (port: number) => start('uvicorn', '--port', String(port), 'fastapi_site:app'),
  }
}

/** Waits until this many runs have ended, and returns the state of each. */
function outcomesOf(job: string, count: number): Promise<readonly string[]> {
  return until(`${count} runs of ${job} have ended`, async () => {
    const { body } = await call(`${url}/v1/jobs/${job}`, { method: 'GET' })
    const states = (body['runs'] as readonly { state: string }[]).map(({ state }) => state)
    return states.length === count && !states.includes('running') && states
  })
}

for (const [framework, create] of Object.entries({ Django: createDjango, FastAPI: createFastApi }))
  t.test(`a ${framework} site responds and restarts while its scheduler drains`, { timeout }, async (t) => {
    const { ledger, startScheduler, startSite } = await create(t, framework)
    const port = await freePort()
    const responds = async (): Promise<boolean> => {
      const response = await call(`http://127.0.0.1:${port}/`, { method: 'GET' }).catch(() => null)
      return response?.status === 200
    }
    const scheduler = startScheduler()
    const site = startSite(port)
    await ledger.awaitRun('started', run)
    await until('the site responds', responds)

    signalTwice(scheduler)
    t.ok(await responds())
    site.signal('SIGTERM')
    await site.ended
    startSite(port)
    await until('the new site responds', responds)
    t.same(ledger.runs(), [`started ${run}`], 'the run is still in progress')

    ledger.letRunsFinish()
    t.match(await scheduler.ended, { code: 0 })
    t.same(await outcomesOf(framework, 1), ['done'])
    t.same(ledger.runs(), executedOnce(run))
    t.notMatch(scheduler.err, /Traceback/)
  })

for (const { event, signal, flags } of [
  { event: 'shutdown', signal: 'SIGTERM', flags: ['--workers', '2', '--threads', '2'] },
  { event: 'reload', signal: 'SIGHUP', flags: ['--preload'] },
] as const)
  t.test(`a run outlasts Gunicorn's default timeouts of 30 seconds in a ${event}`, { timeout }, async (t) => {
    const { ledger, startSite } = await createDjango(t, event)
    const server = startSite(await freePort(), ['--config', 'scheduling_hooks.py', ...flags])
    await ledger.awaitRun('started', run)
    server.signal(signal)
    await passingOf(inSeconds(35))
    ledger.letRunsFinish()
    t.same(await outcomesOf(event, 1), ['done'])
    if (event === 'reload') server.signal('SIGTERM')
    t.match(await server.ended, { code: 0 })
    t.same(ledger.runs(), executedOnce(run))
    t.notMatch(server.err, /Traceback|ERROR|CRITICAL/)
  })

t.test('a Django job does not fail after its database has restarted', { timeout }, async (t) => {
  const { ledger, postgres, startScheduler } = await createDjango(t, 'restart')
  startScheduler()
  await ledger.awaitRun('started', run)
  ledger.letRunsFinish()
  await outcomesOf('restart', 1)
  await postgres.process.stop()
  await postgres.process.start()
  t.match(await holdfast(t, ['run-now', 'restart'], { HOLDFAST_ENDPOINTS: url }), { code: 0 })
  t.same(await outcomesOf('restart', 2), ['done', 'done'])
})

for (const workers of ['1', '2'])
  t.test(`a run finishes while Uvicorn shuts down with --workers ${workers}`, { timeout }, async (t) => {
    const job = `fastapi-${workers}`
    const { ledger, start } = await createApplication(t, job, asyncioClient())
    const server = start('uvicorn', '--port', String(await freePort()), '--workers', workers, 'scheduling_lifespan:app')
    await ledger.awaitRun('started', run)
    const allWorkersLog = (text: string) =>
      until(`all workers log "${text}"`, async () => server.err.split(text).length > Number(workers))
    await allWorkersLog('Application startup complete')
    server.signal('SIGTERM')
    await allWorkersLog('Waiting for application shutdown')
    ledger.letRunsFinish()
    await allWorkersLog('Application shutdown complete')
    await server.ended
    t.same(await outcomesOf(job, 1), ['done'])
    t.same(ledger.runs(), executedOnce(run))
    t.notMatch(server.err, /Traceback|ERROR/)
  })
