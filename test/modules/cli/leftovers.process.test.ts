// Tests what the processes that a command leaves behind do to its lock and its result, in each command that supervises
// one. supervised-command.process.test.ts has the timing and the races, and agents.process.test.ts the exceptions.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { TestCluster } from '../../../src/testing/index.ts'
import { environmentFor, holdfast, isAlive, isFree, pidIn, start } from '../../support/processes/command-line.ts'
import { callCluster } from '../../support/processes/http-client.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { concurrent, endGrant } from './lock-loss.ts'

const cluster = await TestCluster.start({ nodes: 1 })
t.teardown(() => cluster.stop())
const here = environmentFor(...cluster.endpoints)
const url = here.HOLDFAST_ENDPOINTS
// Several tests wait ten seconds for the same message.
t.jobs = 6

const upload = '{ until [ -e finish ]; do sleep 0.2; done; echo complete >upload; } & echo $! >child'

/** Resolves when the script has exited, and the child whose pid it wrote to the file `child` may still be running. */
async function leaveChild(t: Test, args: readonly string[], script = upload) {
  const directory = temporaryDirectory(t)
  const cli = start(t, [...args, '--', 'sh', '-c', `cd "$0"; echo $$ >main; ${script}`, directory], here)
  const child = await pidIn(join(directory, 'child'))
  const main = await pidIn(join(directory, 'main'))
  await until('the script has been reaped', async () => !existsSync(`/proc/${main}`))
  return {
    cli,
    child,
    finish: () => writeFileSync(join(directory, 'finish'), ''),
    uploaded: () => readFileSync(join(directory, 'upload'), 'utf8'),
  }
}

async function runsOf(job: string): Promise<unknown> {
  return (await callCluster(`${url}/v1/jobs/${job}`, { method: 'GET' })).body['runs']
}

const daily = ['@daily', '--catch-up', '48h']

for (const [args, lock] of [
  [['run', '--once', 'today', 'run'], 'run'],
  [['schedule', 'schedule', ...daily], 'schedule'],
  [['elect', 'elect'], 'elect'],
  [['work', 'work', '-n', '1'], 'work/partitions/0'],
] as const)
  t.test(`${args[0]} keeps the lock for a child after ten seconds, and names it`, concurrent(), async (t) => {
    const { cli, child, finish, uploaded } = await leaveChild(t, args)
    await cli.waitForError(`waiting for leftover processes: sh \\(pid ${child}\\).*until they exit.*--linger`)
    t.same([isAlive(child), await isFree(url, lock)], [true, false])
    finish()
    await until('the child has exited', async () => !isAlive(child))
    t.equal(uploaded(), 'complete\n')
    if (args[0] === 'schedule') await cli.waitForError('attempt 1: done')
    else if (args[0] !== 'work') t.match(await cli.ended, { code: 0 })
  })

t.test('a child that is stopped at the end of --linger leaves the result of the command', concurrent(), async (t) => {
  const { cli, child } = await leaveChild(t, ['run', '--once', 'today', '--linger', '100ms', 'limited'])
  t.match(await cli.ended, { code: 0, err: new RegExp(`sent SIGTERM to leftover processes.*pid ${child}\\b`) })
  t.match(await runsOf('limited'), [{ state: 'done' }])
})

for (const verb of ['revoke', 'release'] as const)
  t.test(`a run fails if its child is stopped because of a ${verb} by another caller`, concurrent(), async (t) => {
    const { cli, child } = await leaveChild(t, ['run', '--ttl', '10m', verb])
    await endGrant(url, verb, verb)
    t.match(await cli.ended, { code: 114 })
    t.notOk(isAlive(child))
  })

for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const)
  t.test(`a run whose child is stopped by ${signal} is not done, and uses no attempt`, concurrent(), async (t) => {
    const { cli, child } = await leaveChild(t, ['run', '--once', 'today', signal])
    cli.signal(signal)
    t.match(await cli.ended, { signal })
    t.notOk(isAlive(child))
    t.match((await holdfast(t, ['runs', signal, '--failures'], here)).out, new RegExp(`not counted.* by ${signal}\n`))
  })

t.test('a command that exits with 0 on SIGTERM fails if its child has to be killed', concurrent(), async (t) => {
  const script = `trap 'exit 0' TERM; sh -c 'trap "" TERM; echo started; exec sleep 600' & wait`
  const run = start(t, ['run', '--grace', '100ms', 'handled', '--', 'sh', '-c', script], here)
  await run.waitForOutput('started')
  run.signal('SIGTERM')
  t.match(await run.ended, { signal: 'SIGTERM', err: /SIGTERM stopped its leftover processes/ })
})

t.test('a scheduled run is not done if a shutdown stops its child', concurrent(), async (t) => {
  const { cli } = await leaveChild(t, ['schedule', 'stopped', ...daily, '--drain', '0'])
  cli.signal('SIGTERM')
  t.notMatch((await cli.ended).err, /: done/)
  t.match((await holdfast(t, ['runs', 'stopped', '--failures'], here)).out, /not counted.* stopped by SIGTERM\n/)
})

t.test('run waits for the child of a failed command, and returns the exit code', concurrent(), async (t) => {
  const { cli, finish, uploaded } = await leaveChild(t, ['run', 'failed'], `${upload}; exit 3`)
  finish()
  t.match(await cli.ended, { code: 3, err: /^$/ })
  t.equal(uploaded(), 'complete\n')
})

t.test('the orphan of a crashed leader or partition does not delay its replacement', concurrent(), async (t) => {
  const leader = await leaveChild(t, ['elect', 'crashed'], `${upload}; exit 3`)
  t.match(await leader.cli.ended, { code: 3, err: /sent SIGTERM to leftover processes/ })
  const worker = await leaveChild(t, ['work', 'crashing', '-n', '1', '--retry-delay', '1h'], `${upload}; exit 3`)
  await t.resolves(worker.cli.waitForError(/sent SIGTERM to leftover processes.*exit code 3/s))
})
