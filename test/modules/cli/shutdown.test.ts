// Tests the timing of a drain on virtual time.
import t from 'tap'
import { Shutdown } from '../../../src/cli/supervise/shutdown.ts'
import { VirtualEnvironment } from '../../support/client/virtual-environment.ts'

function requestShutdown(drainMs: number, runs = ['run monday of job report']) {
  const timers = new VirtualEnvironment(() => 'silence')
  const request = new AbortController()
  const warnings: string[] = []
  const shutdown = new Shutdown({
    requested: request.signal,
    drainMs,
    runs: () => runs,
    timers,
    warn: (line) => warnings.push(line),
  })
  request.abort('stopped by SIGTERM')
  const pass = (ms: number) => timers.run(new Promise<void>((resolve) => timers.setTimer(ms, resolve)))
  return { shutdown, warnings, pass }
}

t.test('without a drain, the commands are interrupted at once', async (t) => {
  const { shutdown, warnings } = requestShutdown(0)
  t.same([shutdown.interrupted.reason, warnings], ['stopped by SIGTERM', []])
})

t.test('a drain ends at its limit, and says so', async (t) => {
  const { shutdown, warnings, pass } = requestShutdown(600_000)
  await pass(599_999)
  t.notOk(shutdown.interrupted.aborted)
  await pass(2)
  t.equal(shutdown.interrupted.reason, 'stopped by SIGTERM')
  t.match(warnings, [
    'waiting up to 10m00s (--drain) for run monday of job report to finish before stopping',
    /^draining/,
    'run monday of job report did not finish within --drain (10m00s), and is interrupted',
  ])
})

t.test('a drain without a limit names its run at once, and never interrupts it', async (t) => {
  const { shutdown, warnings, pass } = requestShutdown(Infinity)
  t.same(warnings, ['waiting for run monday of job report to finish before stopping. Set --drain to limit this wait'])
  await pass(86_400_000)
  t.notOk(shutdown.interrupted.aborted)
})

t.test('the copy of a signal that a wrapper forwards does not end the drain, but a later signal does', async (t) => {
  const { shutdown, pass } = requestShutdown(600_000)
  await pass(100)
  shutdown.onSignal('SIGTERM')
  await pass(1000)
  t.notOk(shutdown.interrupted.aborted)
  shutdown.onSignal('SIGTERM')
  t.ok(shutdown.interrupted.aborted)
})

t.test('a scheduler without a run reports no drain', async (t) => {
  const { warnings, pass } = requestShutdown(1000, [])
  await pass(2000)
  t.same(warnings, [])
})
