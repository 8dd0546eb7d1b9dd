// Tests the watchdog process on its own, by sending it the messages of `holdfast run`.
import type { ChildProcess } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import t from 'tap'
import type { Test } from 'tap'
import { systemClock } from '../../src/client/shared/clock.ts'
import { markVariable } from '../../src/cli/supervise/process-tree.ts'
import { writeMessage } from '../../src/cli/supervise/watchdog-messages.ts'
import type { WatchdogMessage } from '../../src/cli/supervise/watchdog-messages.ts'
import { compiled } from '../support/compiled.ts'
import { spawnForTest } from '../support/processes/end-with-test.ts'

async function startWatchdog(t: Test, words: readonly WatchdogMessage[]): Promise<ChildProcess> {
  const watchdog = spawnForTest(process.execPath, [compiled('src/cli/supervise/watchdog.js')])
  t.teardown(() => watchdog.kill('SIGKILL'))
  await once(watchdog.stdout, 'data')
  for (const word of words) watchdog.stdin.write(writeMessage(word))
  return watchdog
}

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
