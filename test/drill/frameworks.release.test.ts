// Runs the recipes for FastAPI and for Gunicorn with Django, under the current releases of those frameworks.
import t from 'tap'
import type { Test } from 'tap'
import { spawn } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { startPostgres } from '../guards-real/postgres-server.ts'
import { pythonEnvironment, pythons } from '../python/python.ts'
import { holdfast, RunningProcess } from '../support/processes/command-line.ts'
import { endWithTest } from '../support/processes/end-with-test.ts'
import { call } from '../support/processes/http-client.ts'
import { freePort, ProcessCluster, until } from '../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'
import { executedOnce, Ledger } from './ledger.ts'
import { recipe } from './recipes.ts'
import { dailyAt, inSeconds, minutesAgo, passingOf } from './times.ts'

t.setTimeout(600_000)
const timeout = 300_000
t.jobs = 3

const { url } = (await ProcessCluster.start(t, 1)).node('n1')
const run = minutesAgo(1)

interface Application {
  readonly job: string
  readonly heading: string
  /** The name under which the recipe is saved. */
  readonly file: string
  readonly command: readonly string[]
  readonly env?: Readonly<Record<string, string>>
}

/** Starts a server, and waits until it is executing the run. */
async function serve(t: Test, { job, heading, file, command, env }: Application) {
  const ledger = new Ledger(temporaryDirectory(t))
  const source = recipe({ heading, language: 'python' }, { '"report", "30 2 * * *"': `"${job}", "${dailyAt(run)}"` })
  writeFileSync(join(ledger.directory, file), source)
  ledger.holdRuns()
  const child = spawn(pythons.newest, ['-m', ...command], {
    cwd: ledger.directory,
    env: {
      ...process.env,
      ...pythonEnvironment,
      ...env,
      HOME: ledger.directory,
      HOLDFAST_ENDPOINTS: url,
      REPLICA: job,
    },
  })
  // SIGKILL would leave the server's workers behind.
  endWithTest(child, 'SIGTERM')
  t.teardown(() => child.kill('SIGTERM'))
  const server = new RunningProcess(child)
  await ledger.awaitRun('started', run)
  return { server, ledger }
}

async function serveDjango(t: Test, job: string, flags: readonly string[]) {
  const postgres = await startPostgres(t)
  const command = ['gunicorn', '--bind', `127.0.0.1:${await freePort()}`, ...flags, 'reports:application']
  const env = { DATABASE_PORT: new URL(postgres.url).port }
  const served = await serve(t, { job, heading: 'Gunicorn and Django', file: 'gunicorn.conf.py', command, env })
  return { ...served, postgres }
}

/** Waits until this many runs have ended, and returns the state of each. */
function outcomesOf(job: string, count: number): Promise<readonly string[]> {
  return until(`${count} runs of ${job} have ended`, async () => {
    const { body } = await call(`${url}/v1/jobs/${job}`, { method: 'GET' })
    const states = (body['runs'] as readonly { state: string }[]).map(({ state }) => state)
    return states.length === count && !states.includes('running') && states
  })
}

for (const { event, signal, flags } of [
  { event: 'shutdown', signal: 'SIGTERM', flags: ['--workers', '2', '--threads', '2'] },
  { event: 'reload', signal: 'SIGHUP', flags: ['--preload'] },
] as const)
  t.test(`a run outlasts Gunicorn's default timeouts of 30 seconds in a ${event}`, { timeout }, async (t) => {
    const { server, ledger } = await serveDjango(t, event, flags)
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
  const { ledger, postgres } = await serveDjango(t, 'restart', [])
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
    const command = ['uvicorn', '--port', String(await freePort()), '--workers', workers, 'main:app']
    const { server, ledger } = await serve(t, { job, heading: 'FastAPI', file: 'main.py', command })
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
