// Tests the supervision of a real command, with a real watchdog and a lock that the test controls.
import { randomBytes } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate, setTimeout } from 'node:timers/promises'
import t from 'tap'
import type { Test } from 'tap'
import { ProcessTree } from '../../../src/cli/supervise/process-tree.ts'
import { spawnDirectly } from '../../../src/cli/supervise/spawner.ts'
import { startSupervised } from '../../../src/cli/supervise/supervised-command.ts'
import { awaitTurn } from '../../../src/cli/supervise/turns.ts'
import { systemClock } from '../../../src/client/runtime/clock.ts'
import { HoldfastError } from '../../../src/client/types/errors.ts'
import { fromRoot } from '../../support/checkout.ts'
import { deathOf, isAlive, pidIn } from '../../support/processes/command-line.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

// Only the compiled module finds the watchdog's program.
const { WatchdogLink } = await import(fromRoot('src/cli/supervise/watchdog-link.ts'))

/** It exits with 0 on SIGUSR1. */
const idle = `trap 'exit 0' USR1; echo $$ >pid; while :; do sleep 0.05; done`

/** Starts a script that writes a pid to the file `pid`. The test decides how long the lock remains valid. */
async function supervise(
  t: Test,
  script = idle,
  {
    directory = temporaryDirectory(t),
    lingerMs = 0,
    forwardsReload = false,
    graceMs = 0,
    signal = new AbortController().signal,
  } = {},
) {
  const mark = randomBytes(16).toString('hex')
  const warnings: string[] = []
  const warn = (message: string) => void warnings.push(message)
  const watchdog = await WatchdogLink.start(mark, warn)
  const lease = { remainingMs: 60_000 }
  const lock = { name: 'job', token: 1, signal, remainingMs: () => lease.remainingMs }
  const command = ['sh', '-c', `cd "$0" || exit; ${script}`, directory]
  const options = { command, mark, sharedSession: null, graceMs, lingerMs, disownsAgents: true, forwardsReload }
  const supervised = await startSupervised({ ...options, spawn: spawnDirectly, lock, warn, inform: warn, watchdog })
  const passDeadline = () => watchdog.sendDeadline({ at: systemClock.now(), remainingMs: 0 })
  const ended = supervised.end()
  t.teardown(async () => void (supervised.deliver('SIGKILL'), await ended))
  return { supervised, ended, pid: await pidIn(join(directory, 'pid')), lease, passDeadline, watchdog, warnings }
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

t.test('the watchdog learns from run of a daemon that only its former parent tied to the command', async (t) => {
  const directory = temporaryDirectory(t)
  const script = `sh -c 'echo $$ >pid; env -i setsid sleep 1000 & echo $! >daemon; wait' & exec sleep 1000`
  const { ended, pid: parent, watchdog, passDeadline } = await supervise(t, script, { directory })
  const reports = t.capture(watchdog, 'sendTracked', watchdog.sendTracked)
  const daemon = await pidIn(join(directory, 'daemon'))
  await until('run has reported the daemon', async () =>
    JSON.stringify(reports.args()).includes(`"session":${daemon},`),
  )
  process.kill(parent, 'SIGKILL')
  await deathOf([parent])
  passDeadline()
  blockUntilDead(daemon)
  t.same(await ended, { kind: 'lost' })
})

/** Prints each signal that it handles. Like a runtime, it may catch further signals. */
const server = `$| = 1;
  $SIG{$_} = sub { print "$_[0]\\n" } for @ARGV, 'WINCH';
  open(my $file, '>', 'pid'); print $file "$$\\n"; close $file;
  sleep 1 while -e 'pid'`

/** Starts a wrapper script that traps the signal, with a worker that has no handler and a server in the foreground. */
async function superviseWrapper(t: Test, name: string, { forwardsReload }: { readonly forwardsReload: boolean }) {
  const directory = temporaryDirectory(t)
  writeFileSync(join(directory, 'server'), server)
  const script = `trap : ${name}; echo $$ >main; sh -c 'echo $$ >worker; exec sleep 1000' & perl server ${name} >out; true`
  const { supervised, pid, warnings } = await supervise(t, script, { directory, forwardsReload })
  const [main] = await Promise.all(['main', 'worker'].map((file) => pidIn(join(directory, file))))
  const sent = t.capture(process, 'kill', process.kill.bind(process))
  supervised.deliver(`SIG${name}` as NodeJS.Signals)
  const recipients = sent.args().map(([target]) => target)
  // The server handles its signals in order, so this one shows that it has handled any earlier one.
  supervised.deliver('SIGWINCH')
  const output = () => readFileSync(join(directory, 'out'), 'utf8')
  await until('the server has got SIGWINCH', async () => output().includes('WINCH'))
  return { main, server: pid, recipients, output: output(), warnings }
}

for (const name of ['HUP', 'USR1', 'USR2']) {
  t.test(
    `SIG${name} goes only to a script that traps it, and run names the process that has a handler too`,
    async (t) => {
      const { main, server, recipients, output, warnings } = await superviseWrapper(t, name, { forwardsReload: false })
      t.same([recipients, output], [[main], 'WINCH\n'])
      t.match(warnings, [new RegExp(`^sent SIG${name} .* might end: perl \\(pid ${server}\\)\\. Use --forward-reload`)])
    },
  )

  t.test(`with --forward-reload, SIG${name} also reaches the server, and no worker that has no handler`, async (t) => {
    const { main, server, recipients, output, warnings } = await superviseWrapper(t, name, { forwardsReload: true })
    t.same([recipients, output, warnings], [[main, server], `${name}\nWINCH\n`, []])
  })
}

t.test('a reload causes no warning if only the command has a handler', async (t) => {
  const { supervised, warnings } = await supervise(t, `trap : HUP; sh -c 'echo $$ >pid; exec sleep 1000'; true`)
  const sent = t.capture(process, 'kill', process.kill.bind(process))
  supervised.deliver('SIGHUP')
  t.same([sent.args().length, warnings], [1, []])
})

t.test('a command gets a reload signal even if its runtime catches all signals', async (t) => {
  const script = `exec bash -c 'trap : EXIT; trap "exit 7" HUP; echo $$ >pid; while :; do sleep 0.05; done'`
  const { supervised, ended } = await supervise(t, script)
  supervised.deliver('SIGHUP')
  t.same(await ended, { kind: 'ended', code: 7 })
})

t.test('a SIGHUP that the command does not handle reaches all its processes', async (t) => {
  const { supervised, ended } = await supervise(t, `sh -c 'echo $$ >pid; exec sleep 1000'; true`)
  const sent = t.capture(process, 'kill', process.kill.bind(process))
  supervised.deliver('SIGHUP')
  t.same(
    sent.args().map(([target, signal]) => [target < 0, signal]),
    [[true, 'SIGHUP']],
  )
  t.same(await ended, { kind: 'ended', code: 129 })
})

for (const [lingerMs, limit] of [
  [60_000, 'for up to 1m00s'],
  [Infinity, 'until they exit'],
] as const)
  t.test(`after ten seconds, a warning names the leftover processes that keep the lock ${limit}`, async (t) => {
    const frozen = systemClock.now()
    let passedMs = 0
    t.capture(systemClock, 'now', () => ({ monotonicMs: frozen.monotonicMs + passedMs, sinceBootMs: null }))
    const script = `sh -c 'echo $$ >pid; exec sleep 1000' & until grep -qx sleep /proc/$!/comm; do :; done`
    const scans = t.capture(ProcessTree.prototype, 'scan', ProcessTree.prototype.scan)
    const { ended, pid, warnings } = await supervise(t, script, { lingerMs })
    await until('the wait has started, which follows the scan at the exit', async () => scans.calls.length > 1)
    const warningsAt = async (ms: number): Promise<readonly string[]> => {
      passedMs = ms
      scans.args()
      await until('run has looked for processes again', async () => scans.args().length > 0)
      return warnings
    }
    t.same(await warningsAt(9990), [])
    const message = `waiting for leftover processes: sleep (pid ${pid}). They keep the lock ${limit}. If their work need not finish, end them in the command, or limit the wait with --linger`
    t.same(await warningsAt(10_010), [message])
    process.kill(pid, 'SIGKILL')
    t.same([await ended, warnings], [{ kind: 'ended', code: 0 }, [message]])
  })

t.test('a command has lost its lock if the watchdog killed its leftover while run was suspended', async (t) => {
  const directory = temporaryDirectory(t)
  const script = `sleep 1000 & echo $! >leftover; ${idle}`
  const { ended, pid, passDeadline } = await supervise(t, script, { directory, lingerMs: Infinity })
  const leftover = await pidIn(join(directory, 'leftover'))
  process.kill(pid, 'SIGUSR1')
  blockUntilDead(pid)
  passDeadline()
  blockUntilDead(leftover)
  t.same(await ended, { kind: 'lost' })
})

t.test('a loss after the limit on lingering leaves the result of the command', async (t) => {
  const stop = new AbortController()
  const script = `trap '' TERM; sleep 1000 & echo $! >pid`
  const { ended, warnings } = await supervise(t, script, { graceMs: 30_000, signal: stop.signal })
  await until('the leftover has got SIGTERM', async () => warnings.length > 0)
  stop.abort(new HoldfastError('lock_lost', 'the lock was broken'))
  t.same(await ended, { kind: 'ended', code: 0 })
})

t.test('a reload signal does not end the leftover processes', async (t) => {
  const { supervised, ended, pid } = await supervise(t, 'sleep 1000 & echo $! >pid', { lingerMs: Infinity })
  await until('the command has exited', async () => supervised.isPastExit)
  const sent = t.capture(process, 'kill', process.kill.bind(process))
  supervised.deliver('SIGUSR1')
  t.notOk(sent.args().some(([, signal]) => signal === 'SIGUSR1'))
  process.kill(pid, 'SIGKILL')
  t.same(await ended, { kind: 'ended', code: 0 })
})

t.test('commands that wait for leftover processes let the event loop turn between their scans', async (t) => {
  const script = 'sleep 1000 & echo $$ >pid'
  const commands = await Promise.all([1, 2, 3].map(() => supervise(t, script, { lingerMs: Infinity })))
  await until('all commands have exited', async () => commands.every(({ supervised }) => supervised.isPastExit))
  const scans = t.capture(ProcessTree.prototype, 'scan', ProcessTree.prototype.scan)
  const scansPerTurn: number[] = []
  while (scansPerTurn.length < commands.length) {
    // A slow turn makes the next scan of every command due.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200)
    await setImmediate()
    const { length } = scans()
    if (length > 0) scansPerTurn.push(length)
  }
  t.same(scansPerTurn, [1, 1, 1])
})

for (const [code, expected] of [
  ['aborted', 'SIGTERM'],
  ['lock_lost', 'SIGKILL'],
] as const)
  t.test(`commands that must stop together get ${expected} at once, and scan in separate turns`, async (t) => {
    const stop = new AbortController()
    const options = { graceMs: 30_000, signal: stop.signal }
    const commands = await Promise.all([1, 2].map(() => supervise(t, 'echo $$ >pid; exec sleep 1000', options)))
    const scanned = new Set<ProcessTree>()
    const { scan } = ProcessTree.prototype
    t.capture(ProcessTree.prototype, 'scan', function (this: ProcessTree) {
      scanned.add(this)
      return scan.call(this)
    })
    const sent = t.capture(process, 'kill', process.kill.bind(process))
    stop.abort(new HoldfastError(code, 'the partition moves'))
    const targets = new Set(sent.args().flatMap(([target, signal]) => (signal === expected ? target : [])))
    t.same(
      [...targets].sort((a, b) => a - b),
      commands.map(({ pid }) => -pid).sort((a, b) => a - b),
    )
    // Node.js then reports both exits in one turn.
    for (const { pid } of commands) blockUntilDead(pid)
    const ended = Promise.all(commands.map((command) => command.ended))
    const treesPerTurn = new Set<number>()
    for (let hasEnded = false; !hasEnded;) {
      hasEnded = await Promise.race([ended.then(() => true), setImmediate(false)])
      treesPerTurn.add(scanned.size)
      scanned.clear()
    }
    t.equal(Math.max(...treesPerTurn), 1)
  })

for (const [what, script, isKilled] of [
  ['that has left nothing is not', 'echo $$ >pid; exec sleep 1000', false],
  ['whose leftover the watchdog has killed is', 'sleep 1000 & echo $! >pid; wait', true],
] as const)
  t.test(`if the deadline passes before its scan, a command ${what} reported as killed`, async (t) => {
    const stop = new AbortController()
    const directory = temporaryDirectory(t)
    const options = { directory, signal: stop.signal }
    const { supervised, ended, pid, passDeadline } = await supervise(t, `echo $$ >main; ${script}`, options)
    process.kill(await pidIn(join(directory, 'main')), 'SIGTERM')
    // The step of another command is ahead of the scan.
    while (!supervised.isPastExit) await awaitTurn()
    passDeadline()
    blockUntilDead(pid)
    stop.abort(new HoldfastError('lock_lost', 'the session was lost'))
    await ended
    t.same([supervised.isLosingLock, supervised.isKilled], [true, isKilled])
  })
