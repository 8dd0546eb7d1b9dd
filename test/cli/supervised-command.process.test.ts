// Tests what `holdfast run` concludes when it resumes after a suspension, with a real command and a real watchdog.
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import t from 'tap'
import type { Test } from 'tap'
import { startSupervised } from '../../src/cli/supervise/supervised-command.ts'
import { systemClock } from '../../src/client/shared/clock.ts'
import { compiled } from '../support/compiled.ts'
import { isAlive, pidIn } from '../support/processes/command-line.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'

// Only the compiled module finds the watchdog's program.
const { WatchdogLink } = await import(compiled('src/cli/supervise/watchdog-link.js'))

/** Starts a command that exits with 0 on SIGUSR1. The test decides how long the lock remains valid. */
async function supervise(t: Test) {
  const mark = randomBytes(16).toString('hex')
  const warn = (message: string) => t.comment(message)
  const watchdog = await WatchdogLink.start(mark, warn)
  const lease = { remainingMs: 60_000 }
  const lock = { name: 'job', token: 1, signal: new AbortController().signal, remainingMs: () => lease.remainingMs }
  const file = join(temporaryDirectory(t), 'pid')
  const command = ['sh', '-c', `trap 'exit 0' USR1; echo $$ > ${file}; while :; do sleep 0.05; done`]
  const options = { command, mark, sharedSession: null, graceMs: 0, lingerMs: 0 }
  const supervised = await startSupervised({ ...options, lock, warn, watchdog })
  const passDeadline = () => watchdog.sendDeadline({ at: systemClock.now(), remainingMs: 0 })
  return { ended: supervised.end(), pid: await pidIn(file), lease, passDeadline, watchdog }
}

/** Blocks the event loop, as a suspension does. */
function blockUntilDead(pid: number): void {
  while (isAlive(pid)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10)
}

for (const [what, remainingMs] of [
  ['the lock has expired', 0],
  ['the lock was renewed too late for the watchdog', 60_000],
] as const)
  t.test(`a kill by the watchdog is reported as a lock loss if ${what}`, async (t) => {
    const { ended, pid, lease, passDeadline } = await supervise(t)
    // After a timer, the event loop delivers the exit before it runs the next timer.
    await setTimeout(1)
    passDeadline()
    blockUntilDead(pid)
    lease.remainingMs = remainingMs
    t.same(await ended, { kind: 'lost' })
  })

t.test('a command that something else kills has its own exit code', async (t) => {
  const { ended, pid } = await supervise(t)
  process.kill(pid, 'SIGKILL')
  t.same(await ended, { kind: 'ended', code: 137 })
})

t.test("a command that succeeded before the watchdog's deadline has not lost a lock that was renewed", async (t) => {
  const { ended, pid, passDeadline, watchdog } = await supervise(t)
  const written = () => /^wchar: (\d+)/m.exec(readFileSync(`/proc/${watchdog.pid}/io`, 'utf8'))?.[1]
  process.kill(pid, 'SIGUSR1')
  blockUntilDead(pid)
  const before = written()
  passDeadline()
  while (written() === before);
  t.same(await ended, { kind: 'ended', code: 0 })
})
