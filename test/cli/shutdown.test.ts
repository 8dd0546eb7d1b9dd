// Tests the timing of a drain on virtual time.
import t from 'tap'
import { Shutdown } from '../../src/cli/supervise/shutdown.ts'
import { VirtualEnvironment } from '../support/client/virtual-environment.ts'

function requestShutdown(drainMs: number) {
  const timers = new VirtualEnvironment(() => 'silence')
  const request = new AbortController()
  const warnings: string[] = []
  const shutdown = new Shutdown({ requested: request.signal, drainMs, timers, warn: (line) => warnings.push(line) })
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
  t.match(warnings, [/^draining/, /limit of 10m00s\. Increase --drain/])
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

t.test('a scheduler that stops at once reports no drain', async (t) => {
  const { shutdown, warnings, pass } = requestShutdown(1000)
  shutdown[Symbol.dispose]()
  await pass(2000)
  t.same(warnings, [])
})
