// Tests `holdfast run --once` with competing processes, and the commands that list, start and forget runs.
import t from 'tap'
import type { Test } from 'tap'
import { TestCluster } from '../../../src/testing/index.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { callCluster } from '../../support/processes/http-client.ts'
import { until } from '../../support/processes/process-cluster.ts'
import {
  environmentFor,
  holdfast,
  program,
  RunningProcess,
  start,
  waitersOf,
} from '../../support/processes/command-line.ts'

const cluster = await TestCluster.start({ nodes: 1 })
t.teardown(() => cluster.stop())
const [url = ''] = cluster.endpoints
const here = environmentFor(url)
const once = (script: string, ...more: readonly string[]) => [
  'run',
  '--once',
  'a day',
  ...more,
  '--',
  'sh',
  '-c',
  script,
]

t.test(
  'a command that is stopped uses no attempt and has not completed its run, even if it exits with 0',
  async (t) => {
    const first = start(t, once('trap "exit 0" TERM; echo begun; sleep 600 & wait', 'backup'), here)
    await first.waitForOutput('begun')
    const others = [1, 2].map(() => holdfast(t, once('echo "$HOLDFAST_ONCE $HOLDFAST_ATTEMPT"', 'backup'), here))
    await until('both stand by', async () => (await waitersOf(url, 'backup')) === 2)
    first.signal('SIGTERM')
    const ends = (await Promise.all(others)).map(({ code, out, err }) => `${code} ${out}${err}`)
    t.same(ends.sort(), ['0 ', '0 a day 1\n'])
    t.match(await first.ended, { signal: 'SIGTERM', err: /does not count as done/ })
    t.match(
      (await holdfast(t, ['runs', 'backup', '--failures'], here)).out,
      /^a day +1 \(not counted\) .* stopped by SIGTERM/m,
    )
    t.match((await holdfast(t, ['jobs'], here)).out, /^backup +a day +done +1 of 3 /m)
  },
)

t.test(
  'a run that has exhausted its attempts is an error until it is forgotten, also with a minimum hold',
  async (t) => {
    const failing = once('exit 7', '--max-attempts', '1', '--min-hold', '1ms', 'report')
    t.match(await holdfast(t, failing, here), { code: 7 })
    t.match(await holdfast(t, failing, here), {
      code: 117,
      err: /given up after attempt 1.*exit code 7.*holdfast retry-run/,
    })
    t.match(await holdfast(t, ['forget-run', 'report'], here), { code: 112 })
    t.match(await holdfast(t, ['forget-run', 'report', 'a day'], here), { code: 0 })
    const { out: token } = await holdfast(t, ['acquire', '--once', 'a day', 'report'], here)
    await holdfast(t, ['release', '--failed', '--cause', 'no disk', 'report', token.trim()], here)
    t.match((await holdfast(t, ['runs', 'report'], here)).out, /^a day +failed +1 of 3 .* no disk/m)
  },
)

t.test('release marks a run as done only with --done', async (t) => {
  const acquire = async (run: string) => (await holdfast(t, ['acquire', '--once', run, 'manual'], here)).out.trim()
  const token = await acquire('monday')
  for (const flags of [
    ['--done', '--failed'],
    ['--done', 'other', '1'],
    ['--cause', 'why', 'other', '1'],
  ])
    t.match(await holdfast(t, ['release', 'manual', token, ...flags], here), { code: 112 })
  t.match(await holdfast(t, ['release', '--done', 'manual', token], here), { code: 0, err: /^$/ })
  t.match((await holdfast(t, ['runs', 'manual'], here)).out, /^monday +done/m)
})

t.test('a release without an outcome fails each time, until it is repeated with --done as advised', async (t) => {
  const token = (await holdfast(t, ['acquire', '--once', 'monday', 'forgetful'], here)).out.trim()
  const release = (...flags: string[]) => holdfast(t, ['release', ...flags, 'forgetful', token], here)
  for (const flags of [[], [], ['--failed']])
    t.match(await release(...flags), { code: 117, err: /given up.*release it again with --done/ })
  t.match(await release('--done'), { code: 0, err: /^$/ })
  t.match((await holdfast(t, ['runs', 'forgetful'], here)).out, /^monday +done/m)
})

t.test('if the name of the run is missing because a variable is not set, nothing starts', async (t) => {
  for (const name of [[''], []])
    t.match(await holdfast(t, ['run', '--once', ...name, 'x', '--', 'echo', 'ran'], here), { code: 112, out: /^$/ })
})

t.test('after a failed command, no host starts the run again during its backoff', async (t) => {
  // On virtual time, the backoff outlasts any delay between the two commands.
  await using timeless = await TestCluster.start({ nodes: 1, time: 'virtual' })
  const there = environmentFor(...timeless.endpoints)
  t.match(await holdfast(t, once('exit 1', 'import'), there), { code: 1 })
  t.match(await holdfast(t, once('echo ran', '--wait', '0', 'import'), there), { out: /^$/, err: /in backoff/ })
})

t.test('an operator finds failed and overdue jobs, retries a run and starts an extra one', async (t) => {
  const client = cluster.client({ owner: 'billing-7' })
  await client.once('ops/fine', 'today', () => {}, { owner: 'web-1' })
  await client
    .once('ops/failed', 'today', () => Promise.reject(new Error('no disk')), { maxAttempts: 1 })
    .catch(() => {})
  await callCluster(`${url}/v1/jobs/ops%2Fgone/schedule`, { body: { dueAt: '2020-01-01T02:00:00+01:00' } })
  const cli = (...line: string[]) => holdfast(t, line, here)
  const { out: failed } = await cli('jobs', 'ops/', '--failed')
  t.match(failed, /^JOB.*\nops.failed .* given up .* no disk .*\nops.gone .* overdue since 2020-01-01T01:00:00Z\n$/)
  t.match((await cli('jobs', 'ops/', '--owner', 'web')).out, /^JOB.*\nops.fine .*\n$/)
  t.match(await cli('retry-run', 'ops/failed'), { code: 0, out: /run today .* no scheduler executes it/ })
  t.match(await client.once('ops/failed', 'today', ({ run }) => run.attempt), { ran: true, result: 2 })
  t.match(await cli('retry-run', 'ops/failed'), { code: 117, err: /is done, and only a failed run can be retried/ })
  t.match(await cli('run-now', 'ops/gone'), { code: 0, out: /^requested run 2.*\+00:00 /, err: /has been overdue/ })
  t.match(await cli('run-now', 'ops/gone'), { code: 0, err: /already requested .* no run was added/ })
  t.match(await cli('forget-run', '--all', 'ops/gone'), { code: 0 })
  t.match(await cli('runs', 'ops/gone'), { code: 0, err: /there is no job named ops.gone/ })
  t.match(await cli('runs', 'ops/gone', '--json'), { code: 0, out: /"runs":\[\]/ })
  t.match(await cli('runs', 'ops/fine', '--must-exist'), { code: 0 })
  t.match(await cli('runs', 'ops/gone', '--must-exist'), { code: 117, err: /there is no job named ops.gone/ })
})

t.test('`jobs` shows the expression and the time zone of a job as text', async (t) => {
  const expression = { cron: '30 2 * * *\n\u001b[2J', timeZone: 'Europe/Berlin' }
  await callCluster(`${url}/v1/jobs/shown/schedule`, { body: { dueAt: '2999-01-01T00:00:00Z', expression } })
  const { out } = await holdfast(t, ['jobs', 'shown'], here)
  t.match(out, /SCHEDULE +TIME ZONE\nshown .* 30 2 \* \* \*\\x0a\\x1b\[2J +Europe\/Berlin\n$/)
})

t.test('a paused job is neither failed nor overdue, and cron skips its runs instead of queuing them', async (t) => {
  const client = cluster.client()
  await client.once('held/sync', 'today', () => Promise.reject(new Error('no disk'))).catch(() => {})
  await callCluster(`${url}/v1/jobs/held%2Fsync/schedule`, { body: { dueAt: '2020-01-01T00:00:00Z' } })
  await client.pause('held/', { reason: 'wrong totals' })
  const cli = (...line: string[]) => holdfast(t, line, here)
  t.match((await cli('jobs', 'held/')).out, /^held.sync +today +paused .* after the resume$/m)
  const failed = await cli('jobs', 'held/', '--failed')
  t.notMatch(failed.out, /sync/)
  t.match(failed.err, /1 job .held.sync. cannot start, because held. is paused by .*wrong totals/)
  t.match(await cli('status'), { code: 0, err: /held. is paused by .*wrong totals/ })
  t.match(await cli('run-now', 'held/sync'), { out: /after the resume/, err: /held. is paused by .*wrong totals/ })
  t.match(await cli(...once('echo ran', 'held/sync')), { code: 113, out: /^$/, err: /paused by .*wrong totals/ })
  const waiting = cli(...once('echo ran', '--wait', '1h', 'held/sync'))
  await until('the command waits', async () => (await client.inspect('held/sync')).queueLength === 1)
  await client.resume('held/')
  t.match(await waiting, { code: 0, out: 'ran\n' })
})

t.test('a command that a real-time signal has killed has not completed its run', async (t) => {
  const stateOf = async (job: string) => (await holdfast(t, ['runs', job, '--failures'], here)).out
  t.match(await holdfast(t, once('kill -40 $$', 'killed'), here), { code: 168 })
  t.match(await stateOf('killed'), /^a day +1 .* exit code 168$/m)
  const args = ['schedule', 'killed-schedule', '@daily', '--catch-up', '48h', '--', 'sh', '-c', 'kill -64 $$']
  await t.resolves(start(t, args, here).waitForError('attempt 1: exit code 192'))
})

t.test('the command of a job is a child of holdfast, and keeps its exit code and its signal', async (t) => {
  const child = start(t, once('echo $PPID; exit 168', 'child'), here)
  t.match(await child.ended, { code: 168, out: `${child.pid}\n` })
  t.match(await holdfast(t, once('kill -KILL $$', 'signaled'), here), { code: 137 })
})

/** Starts `holdfast` from a shell that has first run `setup`. */
function startAfter(t: Test, setup: string, args: readonly string[]): RunningProcess {
  const child = spawnForTest('sh', ['-c', `${setup} && exec "$@"`, 'sh', process.execPath, program, ...args], {
    env: { ...process.env, ...here },
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: true,
  })
  t.teardown(() => child.kill('SIGKILL'))
  return new RunningProcess(child)
}

t.test('a job still runs after a deployment has removed its working directory', async (t) => {
  const enter = 'cd "$(mktemp -d)"'
  const run = startAfter(t, `${enter} && rmdir "$PWD"`, once('echo ran', 'removed'))
  t.match(await run.ended, { code: 0, out: 'ran\n' })
  const script = 'if [ -d "$RELEASE" ]; then rmdir "$RELEASE"; else echo ran again; fi'
  const args = ['schedule', 'removed-schedule', '@every 2s', '--', 'sh', '-c', script]
  await t.resolves(startAfter(t, `${enter} && export RELEASE="$PWD"`, args).waitForOutput('ran again'))
})

t.test('a job runs with a limited address space, and with a large one still notices a real-time signal', async (t) => {
  t.match(await startAfter(t, 'ulimit -v 2000000', once('echo ran', 'small')).ended, { code: 0, out: 'ran\n' })
  t.match(await startAfter(t, 'ulimit -v 8000000', once('kill -40 $$', 'large')).ended, { code: 168 })
})
