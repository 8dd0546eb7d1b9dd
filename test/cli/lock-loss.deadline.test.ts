// Tests `holdfast run` when it cannot keep the lock: `run` is killed, suspended or partitioned, or another client
// releases the lock. The command and all its descendants must be dead before the next waiter holds the lock. The
// commands are hard to kill: one process ignores every signal it can, one has left the process group, and one has left
// the session.
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { call, lockUrl } from '../support/processes/http-client.ts'
import { ProcessCluster, until } from '../support/processes/process-cluster.ts'
import type { ClusterNode } from '../support/processes/process-cluster.ts'
import { FaultProxy } from '../support/proxies/fault-proxy.ts'
import {
  deathOf,
  isAlive,
  nextGrant,
  pidIn,
  program,
  start,
  stateOf,
  waitersOf,
  watchdogOf,
} from '../support/processes/command-line.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'
import type { Grant, RunningProcess } from '../support/processes/command-line.ts'

const cluster = await ProcessCluster.start(t, 1)
const node = cluster.node('n1')
const { url } = node
// Run the tests concurrently, because most of them wait for real-time deadlines.
t.jobs = 4
// tap writes to the options, so a shared object would carry a skip by --grep over to every later test.
const waiting = () => ({ buffered: true })

interface Holder {
  readonly token: number
  readonly expiresInMs: number
}

interface Scenario {
  readonly run: RunningProcess
  /** The pids of the command, its child in another process group, and its child in another session. */
  readonly pids: readonly number[]
  readonly next: Promise<Grant>
  readonly wire: FaultProxy
  readonly folder: string
}

/** Runs a hard-to-kill command under the lock, with another client waiting for that lock. */
async function startScenario(t: Test, lock: string, flags: readonly string[] = []): Promise<Scenario> {
  const folder = temporaryDirectory(t)
  const files = ['command', 'job', 'daemon'].map((name) => join(folder, name))
  const [command, job, daemon] = files
  const stay = `trap "" INT HUP QUIT TERM; while :; do sleep 0.05; done`
  const script = `
    set -m; bash -c 'echo $$ > ${job}; ${stay}' & set +m
    setsid bash -c '(echo $BASHPID > ${daemon}; ${stay}) >/dev/null 2>&1 &'
    trap 'echo terminated >> ${join(folder, 'terminated')}' TERM; trap '' INT HUP QUIT
    echo $$ > ${command}; while :; do sleep 0.05; done`
  const wire = await proxyTo(t, node)
  // The deadline precedes the next grant by a twentieth of the TTL. The TTL is long, so that margin survives a busy
  // machine.
  const args = ['run', '--ttl', '20s', ...flags, lock, '--', 'bash', '-c', script]
  const run = start(t, args, { HOLDFAST_ENDPOINTS: wire.url })
  const pids = await Promise.all(files.map(pidIn))
  t.teardown(() => {
    for (const pid of pids) if (isAlive(pid)) process.kill(pid, 'SIGKILL')
  })
  const next = nextGrant(url, lock, () => pids)
  await until('somebody waits', async () => (await waitersOf(url, lock)) === 1)
  return { run, pids, next, wire, folder }
}

t.test(
  'if run is killed, its command and all descendants die at once, long before the lock is free',
  waiting(),
  async (t) => {
    const { run, pids, next } = await startScenario(t, 'killed', ['--ttl', '60s'])
    t.same(pids.map(isAlive), [true, true, true])
    run.signal('SIGKILL')
    // The lock stays held for almost another minute, so a watchdog that waited for its expiry would fail here.
    await deathOf(pids)
    t.equal(await waitersOf(url, 'killed'), 1)
    await call(lockUrl(url, 'killed', 'release'), { body: { token: (await holderOf('killed')).token } })
    t.same((await next).living, [])
  },
)

t.test(
  'if run is stopped, the watchdog kills the command at the deadline, and run reports that later',
  waiting(),
  async (t) => {
    const { run, next } = await startScenario(t, 'stopped')
    run.signal('SIGSTOP')
    t.same((await next).living, [])
    run.signal('SIGCONT')
    const { code, err } = await run.ended
    t.equal(code, 114)
    t.match(err, /stopped was lost/)
  },
)

/** Starts `run`, and keeps it stopped until its grant has less than the grace period left. */
async function stopUntilGrantIsOld(t: Test, lock: string): Promise<RunningProcess> {
  const { body } = await call(lockUrl(url, lock, 'acquire'), { body: { ttlMs: 60_000 } })
  const args = ['run', '--ttl', '20s', '--grace', '10s', '--wait', '1m', lock, '--', 'sleep', '0.5']
  const run = start(t, args, { HOLDFAST_ENDPOINTS: url })
  await until('run waits', async () => (await waitersOf(url, lock)) === 1)
  run.signal('SIGSTOP')
  await call(lockUrl(url, lock, 'release'), { body: { token: body['token'] } })
  await until('less than the grace period is left', async () => (await holderOf(lock)).expiresInMs < 10_000)
  return run
}

t.test('if run is stopped while its grant ages, the command starts after a renewal', waiting(), async (t) => {
  const run = await stopUntilGrantIsOld(t, 'aged')
  run.signal('SIGCONT')
  const { code, err } = await run.ended
  t.equal(code, 0, err)
})

t.test('if such a grant has been revoked, run says that the command was not started', waiting(), async (t) => {
  const run = await stopUntilGrantIsOld(t, 'revoked')
  await call(lockUrl(url, 'revoked', 'revoke'), { body: { token: (await holderOf('revoked')).token } })
  run.signal('SIGCONT')
  t.match(await run.ended, { code: 114, err: /revoked was lost.*, and the command was not started$/m })
})

t.test('if run is stopped and then killed, its command dies at once', waiting(), async (t) => {
  const { run, pids, next } = await startScenario(t, 'stopped-killed', ['--ttl', '60s'])
  run.signal('SIGSTOP')
  run.signal('SIGKILL')
  await deathOf(pids)
  await call(lockUrl(url, 'stopped-killed', 'release'), { body: { token: (await holderOf('stopped-killed')).token } })
  t.same((await next).living, [])
})

t.test(
  'if run is cut off, the command gets SIGTERM a grace period before the deadline, then SIGKILL',
  waiting(),
  async (t) => {
    const { run, pids, next, wire, folder } = await startScenario(t, 'cut-off', ['--grace', '5s'])
    await wire.close()
    const [{ code, err }, grant] = await Promise.all([run.ended, next])
    t.equal(code, 114, err)
    t.match(err, /^holdfast: cut-off was lost, and the command is no longer running\. .*$/m)
    t.same(grant.living, [])
    t.same(pids.filter(isAlive), [])
    t.equal(readFileSync(join(folder, 'terminated'), 'utf8'), 'terminated\n', 'one SIGTERM')
  },
)

t.test('if run is cut off, it kills the command itself when its watchdog hangs', waiting(), async (t) => {
  const { run, next, wire } = await startScenario(t, 'alone')
  let watchdog = 0
  t.teardown(() => isAlive(watchdog) && process.kill(watchdog, 'SIGKILL'))
  const suspendsAll = until('run has ended', async () => {
    const found = watchdogOf(run.pid) ?? watchdog
    if (found !== watchdog) process.kill((watchdog = found), 'SIGSTOP')
    return !isAlive(run.pid)
  })
  await wire.close()
  t.same((await next).living, [])
  t.equal((await run.ended).code, 114)
  await suspendsAll
  if (isAlive(watchdog)) process.kill(watchdog, 'SIGCONT')
  await deathOf([watchdog])
})

t.test(
  'a command may exit cleanly within the grace period, and run still reports the lock loss',
  waiting(),
  async (t) => {
    const wire = await proxyTo(t, node)
    const script = `trap 'echo last words; exit 0' TERM; echo started; while :; do sleep 0.05; done`
    const run = start(t, ['run', '--ttl', '12s', 'heeds', '--', 'sh', '-c', script], { HOLDFAST_ENDPOINTS: wire.url })
    await run.waitForOutput('started')
    await wire.close()
    const { code, out } = await run.ended
    t.same([code, out], [114, 'started\nlast words\n'])
  },
)

t.test('if the nodes hang, run kills the command by the local clock', waiting(), async (t) => {
  const other = await ProcessCluster.start(t, 1)
  const script = `trap '' TERM; echo started $$; while :; do sleep 0.05; done`
  const env = { HOLDFAST_ENDPOINTS: other.node('n1').url }
  const run = start(t, ['run', '--ttl', '3s', 'frozen', '--', 'sh', '-c', script], env)
  await run.waitForOutput(/started \d+/)
  other.node('n1').signal('SIGSTOP')
  t.equal((await run.ended).code, 114)
  t.notOk(isAlive(Number(/started (\d+)/.exec(run.out)?.[1])))
})

t.test('if another client releases the lock, run terminates the command at its next renewal', waiting(), async (t) => {
  const { run, pids, next } = await startScenario(t, 'overruled')
  await call(lockUrl(url, 'overruled', 'release'), { body: { token: (await holderOf('overruled')).token } })
  await next
  // The next renewal comes after a third of the TTL.
  t.equal((await run.ended).code, 114)
  t.same(pids.filter(isAlive), [])
})

t.test('elect ends its command when leadership is lost, and campaigns again', waiting(), async (t) => {
  const script = `trap '' TERM; echo in office $HOLDFAST_TOKEN $$; while :; do sleep 0.05; done`
  const env = { HOLDFAST_ENDPOINTS: url }
  const elect = start(t, ['elect', '--ttl', '6s', 'office', '--', 'sh', '-c', script], env)
  await elect.waitForOutput(/in office \d+ \d+\n/)
  const [, token, pid] = /in office (\d+) (\d+)/.exec(elect.out) ?? []
  await call(lockUrl(url, 'office', 'release'), { body: { token: Number(token) } })
  await elect.waitForOutput(/in office \d+ \d+\n[^]*in office \d+ \d+\n/)
  t.notOk(isAlive(Number(pid)))
  t.match(
    elect.err,
    /elected leader of office[^]*lost leadership of office; terminated the command and campaigning again\n[^]*elected leader of office/,
  )
  const [, again = ''] = /in office [^]*in office \d+ (\d+)/.exec(elect.out) ?? []
  process.kill(Number(again), 'SIGKILL')
  t.equal((await elect.ended).code, 137)
})

for (const [fault, signal, remark] of [
  ['dies', 'SIGKILL', 'ended (SIGKILL)'],
  ['hangs', 'SIGSTOP', 'has not responded for 5000 ms'],
] as const) {
  t.test(
    `a watchdog that ${fault} is replaced, and the new one kills the command if run is killed`,
    waiting(),
    async (t) => {
      const { run, pids, next } = await startScenario(t, fault, ['--ttl', '60s'])
      const first = watchdogOf(run.pid) ?? 0
      process.kill(first, signal)
      await until('there is another', async () => {
        const found = watchdogOf(run.pid)
        return found !== null && found !== first && isAlive(found)
      })
      await until('run reports it', async () => run.err.includes(`the watchdog process ${remark}; starting another`))
      run.signal('SIGKILL')
      await deathOf([first, ...pids])
      await call(lockUrl(url, fault, 'release'), { body: { token: (await holderOf(fault)).token } })
      t.same((await next).living, [])
    },
  )
}

t.test('Ctrl-Z stops run and its command, and both resume together', waiting(), async (t) => {
  const folder = temporaryDirectory(t)
  const stop = join(folder, 'stop')
  execFileSync('mkfifo', [stop])
  // The script starts no child: if a child is stopped before its exec, the shell waits for it without being stopped.
  const script = `echo started $$; read line < ${stop}`
  const run = start(t, ['run', '--ttl', '60s', 'suspended', '--', 'sh', '-c', script], { HOLDFAST_ENDPOINTS: url })
  await run.waitForOutput(/started \d+/)
  const command = Number(/started (\d+)/.exec(run.out)?.[1])
  run.signal('SIGTSTP')
  await until('both are stopped', async () => stateOf(run.pid) === 'T' && stateOf(command) === 'T')
  run.signal('SIGCONT')
  await until('the command goes on', async () => stateOf(command) !== 'T')
  writeFileSync(stop, 'a line\n')
  t.equal((await run.ended).code, 0)
})

t.test('if run is nested and the outer one is killed, the inner one and its command die, too', waiting(), async (t) => {
  const folder = temporaryDirectory(t)
  const [file, parent] = [join(folder, 'command'), join(folder, 'parent')]
  const inner = [process.execPath, program, 'run', '--ttl', '60s', 'inner', '--']
  const command = [
    'bash',
    '-c',
    `echo $PPID > ${parent}; echo $$ > ${file}; trap '' TERM; while :; do sleep 0.05; done`,
  ]
  const run = start(t, ['run', '--ttl', '60s', 'outer', '--', ...inner, ...command], { HOLDFAST_ENDPOINTS: url })
  const pid = await pidIn(file)
  const innerRun = await pidIn(parent)
  // Suspend the inner watchdog, so that the outer one has to find the inner command by itself.
  const watchdog = watchdogOf(innerRun) ?? 0
  process.kill(watchdog, 'SIGSTOP')
  t.teardown(() => isAlive(watchdog) && process.kill(watchdog, 'SIGKILL'))
  run.signal('SIGKILL')
  await deathOf([innerRun, pid])
  t.pass('both are dead')
})

/** Returns a proxy to the node, which the test can close to simulate a partition. */
async function proxyTo(t: Test, { place: { httpPort } }: ClusterNode): Promise<FaultProxy> {
  const wire = await FaultProxy.to({ host: '127.0.0.1', port: httpPort })
  t.teardown(() => wire.close())
  return wire
}

async function holderOf(lock: string): Promise<Holder> {
  const { body } = await call(`${url}/v1/locks/${lock}`, { method: 'GET' })
  const [holder] = body['holders'] as readonly Holder[]
  if (holder === undefined) throw new Error(`nobody holds ${lock}`)
  return holder
}
