// Tests the drain of `holdfast schedule` with real signals. shutdown.test.ts has its timing.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { assert } from '../../../src/base/assert.ts'
import { TestCluster } from '../../../src/testing/index.ts'
import { environmentFor, holdfast, pidIn, start, watchdogOf } from '../../support/processes/command-line.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { endGrant } from './lock-loss.ts'

const cluster = await TestCluster.start({ nodes: 1 })
t.teardown(() => cluster.stop())
const here = environmentFor(...cluster.endpoints)

/** Starts a run whose command exits with the code that `finish` gets, or with 0 on a signal. */
async function startRun(t: Test, job: string, flags: readonly string[] = []) {
  const directory = temporaryDirectory(t)
  const script = `cd "$0"; trap 'echo signaled; exit 0' TERM INT; echo $$ >pid
    until [ -s code ]; do sleep 0.05; done; exit $(cat code)`
  const command = ['sh', '-c', script, directory]
  const scheduler = start(t, ['schedule', job, '@daily', '--catch-up', '48h', ...flags, '--', ...command], here)
  return {
    scheduler,
    pid: await pidIn(join(directory, 'pid')),
    finish: (code: number) => writeFileSync(join(directory, 'code'), String(code)),
    failures: async () => (await holdfast(t, ['runs', job, '--failures'], here)).out,
  }
}

t.test('a run finishes undisturbed after Ctrl-C, which signals the whole process group', async (t) => {
  const { scheduler, finish } = await startRun(t, 'finished')
  process.kill(-scheduler.pid, 'SIGINT')
  await scheduler.waitForError(/waiting for run \S+ of job finished .*--drain.*draining/s)
  finish(0)
  t.match(await scheduler.ended, { signal: 'SIGINT', out: /^$/, err: /attempt 1: done\n$/ })
})

t.test('the drain also lets the leftover processes of a run finish', async (t) => {
  const directory = temporaryDirectory(t)
  const child = 'while kill -0 $$ 2>/dev/null; do sleep 0.05; done; echo $$ >pid; until [ -e go ]; do sleep 0.05; done'
  const command = ['sh', '-c', `cd "$0"; (${child}; echo finished) &`, directory]
  const scheduler = start(t, ['schedule', 'leftover', '@daily', '--catch-up', '48h', '--', ...command], here)
  await pidIn(join(directory, 'pid'))
  scheduler.signal('SIGTERM')
  await scheduler.waitForError('draining')
  writeFileSync(join(directory, 'go'), '')
  t.match(await scheduler.ended, { signal: 'SIGTERM', out: 'finished\n', err: /attempt 1: done\n$/ })
})

t.test('a run that fails during the drain is reported, and left to another host', async (t) => {
  const { scheduler, finish } = await startRun(t, 'failed', ['--retry-delay', '0'])
  scheduler.signal('SIGTERM')
  await scheduler.waitForError('draining')
  finish(7)
  t.match(await scheduler.ended, { signal: 'SIGTERM', err: /attempt 1: exit code 7\n$/ })
})

t.test('a second signal interrupts the run, which uses no attempt', async (t) => {
  const { scheduler, failures } = await startRun(t, 'twice')
  scheduler.signal('SIGTERM')
  await scheduler.waitForError('draining')
  scheduler.signal('SIGINT')
  t.match(await scheduler.ended, { signal: 'SIGTERM', out: 'signaled\n', err: /SIGINT ended the drain/ })
  t.match(await failures(), /not counted.* stopped by SIGTERM\n/)
})

t.test('the loss of the lock stops the command during a drain', async (t) => {
  const { scheduler } = await startRun(t, 'lost')
  scheduler.signal('SIGTERM')
  await scheduler.waitForError('draining')
  await endGrant(here.HOLDFAST_ENDPOINTS, 'lost', 'revoke')
  t.match(await scheduler.ended, { signal: 'SIGTERM', out: 'signaled\n', err: /stopped, because .*revoked/ })
})

t.test('a run is not done if every process got the signal, as under the default KillMode of systemd', async (t) => {
  const { scheduler, pid, failures } = await startRun(t, 'cgroup')
  const watchdog = watchdogOf(scheduler.pid)
  assert(watchdog !== null, 'the command has no watchdog')
  for (const target of [scheduler.pid, watchdog, pid]) process.kill(target, 'SIGTERM')
  t.match(await scheduler.ended, { signal: 'SIGTERM', err: /set KillMode=mixed\n$/ })
  t.match(await failures(), /not counted.* stopped by SIGTERM\n/)
})

t.test('with --drain 0, a run is interrupted at once, and is not done although its command exits with 0', async (t) => {
  const { scheduler } = await startRun(t, 'undrained', ['--drain', '0'])
  scheduler.signal('SIGTERM')
  t.match(await scheduler.ended, { out: 'signaled\n', err: /not done and may be executed again/ })
})

t.test('a run is interrupted at the end of --drain, which uses no attempt', async (t) => {
  const { scheduler, failures } = await startRun(t, 'limited', ['--drain', '100ms'])
  scheduler.signal('SIGTERM')
  t.match(await scheduler.ended, { signal: 'SIGTERM', out: 'signaled\n', err: /did not finish within --drain/ })
  t.match(await failures(), /not counted.* stopped by SIGTERM\n/)
})
