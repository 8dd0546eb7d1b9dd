// Tests the watchdog process on its own: how it is spawned, and what it does with the messages of `holdfast run`.
import type { ChildProcess } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { assert } from '../../../src/base/assert.ts'
import { systemClock } from '../../../src/client/runtime/clock.ts'
import { markVariable } from '../../../src/cli/supervise/process-tree.ts'
import { writeMessage } from '../../../src/cli/supervise/watchdog-messages.ts'
import type { WatchdogMessage } from '../../../src/cli/supervise/watchdog-messages.ts'
import { spawnWatchdogEarly, takeWatchdog } from '../../../src/cli/supervise/watchdog-process.ts'
import { fromRoot } from '../../support/checkout.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

async function startWatchdog(
  t: Test,
  words: readonly WatchdogMessage[],
  flags: readonly string[] = [],
): Promise<ChildProcess> {
  const watchdog = spawnForTest(process.execPath, [...flags, fromRoot('src/cli/supervise/watchdog.ts')])
  t.teardown(() => watchdog.kill('SIGKILL'))
  await once(watchdog.stdout, 'data')
  for (const word of words) watchdog.stdin.write(writeMessage(word))
  return watchdog
}

/** Returns the early watchdog, without taking it. */
function spawnEarly(t: Test): ChildProcess {
  const spawned: ChildProcess[] = []
  const add = (message: unknown): void => void spawned.push((message as { process: ChildProcess }).process)
  subscribe('child_process', add)
  t.teardown(() => {
    unsubscribe('child_process', add)
    for (const child of spawned) child.kill('SIGKILL')
  })
  spawnWatchdogEarly()
  assert(spawned[0] !== undefined, 'no watchdog was spawned')
  return spawned[0]
}

t.test('the early watchdog is taken only once', async (t) => {
  const early = spawnEarly(t)
  t.equal(takeWatchdog().pid, early.pid)
  t.not(takeWatchdog().pid, early.pid)
})

t.test('the watchdog has one V8 worker, where a pool size of 0 would give it one for each core', async (t) => {
  t.ok(spawnEarly(t).spawnargs.includes('--v8-pool-size=1'))
})

t.test('an early watchdog that has ended is not taken', async (t) => {
  for (const end of [(early: ChildProcess) => early.kill('SIGKILL'), (early: ChildProcess) => early.stdin?.end()]) {
    const early = spawnEarly(t)
    end(early)
    await once(early, 'exit')
    t.not(takeWatchdog().pid, early.pid)
  }
})

t.test('a command that was being started when run was killed dies, however long its start takes', async (t) => {
  const mark = randomBytes(16).toString('hex')
  const deadline = { kind: 'deadline', at: systemClock.now(), remainingMs: 60_000 } as const
  const starting = await startWatchdog(t, [{ kind: 'mark', mark }, deadline])
  const started = await startWatchdog(t, [
    { kind: 'mark', mark: randomBytes(16).toString('hex') },
    deadline,
    { kind: 'leader', leader: { pid: 2 ** 22 + 1, startedAt: 0, sharedSession: null } },
  ])
  starting.stdin?.end()
  started.stdin?.end()
  await once(started, 'exit')
  t.equal(starting.exitCode, null, 'it does not believe that there is no command, as the other does')
  const command = spawnForTest('sleep', ['1000'], { env: { ...process.env, [markVariable]: mark } })
  t.same(await once(command, 'exit'), [null, 'SIGKILL'])
})

t.test('while run is silent, the watchdog notices that the machine was suspended past the deadline', async (t) => {
  const preload = join(temporaryDirectory(t), 'suspend.cjs')
  // The machine sleeps for a day after the watchdog has read its messages. Timers do not count that time.
  writeFileSync(
    preload,
    `const os = require('node:os')
    const { uptime } = os
    process.on('SIGUSR2', () => {
      os.uptime = () => uptime() + 86400
      require('node:module').syncBuiltinESMExports()
    })`,
  )
  const mark = randomBytes(16).toString('hex')
  const command = spawnForTest('sleep', ['60'], { env: { ...process.env, [markVariable]: mark } })
  const deadline = { kind: 'deadline', at: systemClock.now(), remainingMs: 3_600_000 } as const
  const watchdog = await startWatchdog(t, [{ kind: 'mark', mark }, deadline, { kind: 'ping' }], ['--require', preload])
  watchdog.stdout?.once('data', () => watchdog.kill('SIGUSR2'))
  t.same(await once(command, 'exit'), [null, 'SIGKILL'])
})
