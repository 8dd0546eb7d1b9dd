// Tests `holdfast run` against real deadlines. If `run` is suspended or partitioned, the command and all its descendants
// must be dead before the next waiter holds the lock. lock-loss.process.test.ts has the losses that need no deadline.
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import {
  deathOf,
  holdfast,
  isAlive,
  nextGrant,
  start,
  waitersOf,
  watchdogOf,
} from '../../support/processes/command-line.ts'
import type { RunningProcess } from '../../support/processes/command-line.ts'
import { call, lockUrl } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { startWithBystanders } from './flock/scenarios.ts'
import { concurrent, endGrant, holderOf, startScenario } from './lock-loss.ts'

const node = (await ProcessCluster.start(t, 1)).node('n1')
const { url } = node
const here = { HOLDFAST_ENDPOINTS: url }
/** The kill precedes the next grant by a twentieth of the TTL, and by at most the second that this TTL gives. */
const ttl = ['--ttl', '20s']
// All tests wait side by side, and leave the machine idle when their deadlines come.
t.jobs = 9

t.test(
  'if run is stopped, the watchdog kills the command at the deadline, and run reports that later',
  concurrent(),
  async (t) => {
    const { run, next } = await startScenario(t, node, 'stopped', ttl)
    run.signal('SIGSTOP')
    t.same((await next).living, [])
    run.signal('SIGCONT')
    const { code, err } = await run.ended
    t.equal(code, 114)
    t.match(err, /stopped was lost/)
  },
)

for (const hasTerminal of [false, true])
  t.test(
    `if run is stopped ${hasTerminal ? 'at' : 'without'} a terminal, orphans and jobs under su end in time, and bystanders survive`,
    concurrent(),
    async (t) => {
      const { script, run, bystanders, descendants } = await startWithBystanders(t, { hasTerminal, url }, ttl.join(' '))
      process.kill(run, 'SIGSTOP')
      t.same((await nextGrant(url, script.lockName('a'), () => [...bystanders, ...descendants])).living, bystanders)
      process.kill(run, 'SIGCONT')
      script.create('finish')
      t.equal(await script.outcome(), 'continued, exit 0')
    },
  )

t.test(
  'if run is cut off, the command gets SIGTERM a grace period before the deadline, then SIGKILL',
  concurrent(),
  async (t) => {
    const { run, pids, next, proxy, signalLog } = await startScenario(t, node, 'cut-off', [...ttl, '--grace', '5s'])
    await proxy.close()
    const [{ code, err }, grant] = await Promise.all([run.ended, next])
    t.equal(code, 114, err)
    t.match(err, /^holdfast: cut-off was lost, and the command is no longer running\. .*$/m)
    t.same(grant.living, [])
    t.same(pids.filter(isAlive), [])
    t.equal(readFileSync(signalLog, 'utf8'), 'terminated\n', 'one SIGTERM')
  },
)

t.test('if run is cut off, it kills the command itself when its watchdog hangs', concurrent(), async (t) => {
  const { run, next, proxy } = await startScenario(t, node, 'alone', ttl)
  let watchdog = 0
  t.teardown(() => isAlive(watchdog) && process.kill(watchdog, 'SIGKILL'))
  const suspendsAll = until('run has ended', async () => {
    if (!isAlive(watchdog)) {
      watchdog = watchdogOf(run.pid) ?? 0
      if (watchdog !== 0) process.kill(watchdog, 'SIGSTOP')
    }
    return !isAlive(run.pid)
  })
  // The node seems to hang too, so no error tells `run` about the outage.
  proxy.forth = { kind: 'cut' }
  t.same((await next).living, [])
  t.equal((await run.ended).code, 114)
  await suspendsAll
  if (isAlive(watchdog)) process.kill(watchdog, 'SIGCONT')
  await deathOf([watchdog])
})

/** Starts `run`, and keeps it stopped until its grant has less than the grace period left. */
async function stopUntilGrantIsOld(t: Test, lock: string): Promise<RunningProcess> {
  await call(lockUrl(url, lock, 'acquire'), { body: { ttlMs: 600_000 } })
  const run = start(t, ['run', ...ttl, '--grace', '10s', '--wait', '1m', lock, '--', 'sleep', '0.5'], here)
  await until('run waits', async () => (await waitersOf(url, lock)) === 1, 100)
  run.signal('SIGSTOP')
  await endGrant(url, lock, 'release')
  await until('less than the grace period is left', async () => (await holderOf(url, lock)).expiresInMs < 10_000, 250)
  return run
}

t.test('if run is stopped while its grant ages, the command starts after a renewal', concurrent(), async (t) => {
  const run = await stopUntilGrantIsOld(t, 'aged')
  run.signal('SIGCONT')
  const { code, err } = await run.ended
  t.equal(code, 0, err)
})

t.test('if such a grant has been revoked, run says that the command was not started', concurrent(), async (t) => {
  const run = await stopUntilGrantIsOld(t, 'revoked')
  await endGrant(url, 'revoked', 'revoke')
  run.signal('SIGCONT')
  t.match(await run.ended, { code: 114, err: /revoked was lost.*, and the command was not started$/m })
})

t.test('run renews the lock of a command that takes longer than the TTL', concurrent(), async (t) => {
  const stop = join(temporaryDirectory(t), 'stop')
  execFileSync('mkfifo', [stop])
  const script = `echo started; read line < ${stop}`
  const run = start(t, ['run', '--ttl', '12s', '--grace', '0', 'long', '--', 'sh', '-c', script], here)
  await run.waitForOutput('started')
  const { body } = await call(lockUrl(url, 'long', 'acquire'), { body: { waitMs: 15_000 } })
  t.equal(body['code'], 'wait_timeout')
  // With `r+`, opening the pipe does not block if the command is dead.
  writeFileSync(stop, 'a line\n', { flag: 'r+' })
  t.has(await run.ended, { code: 0, err: '' })
})

t.test(
  'a command is killed at its maximum hold time, and the lock enters cooldown for its lock delay',
  concurrent(),
  async (t) => {
    const flags = ['--max-hold', '12s', '--lock-delay', '10m']
    const ended = await holdfast(t, ['run', 'slow', ...flags, '--', 'sh', '-c', 'trap "" TERM; sleep 600'], here)
    t.match(ended, { code: 114, err: /slow was lost \(--max-hold was reached\)/ })
    const show = async () => (await holdfast(t, ['show', 'slow'], here)).out
    await until('the lock is in cooldown', async () => (await show()).includes('in cooldown for'), 1000)
  },
)
