// Tests the supervision of a real command, with a real watchdog and a lock that the test controls.
import { randomBytes } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import t from 'tap'
import type { Test } from 'tap'
import { ProcessTree } from '../../src/cli/supervise/process-tree.ts'
import { startSupervised } from '../../src/cli/supervise/supervised-command.ts'
import { systemClock } from '../../src/client/shared/clock.ts'
import { compiled } from '../support/compiled.ts'
import { isAlive, pidIn } from '../support/processes/command-line.ts'
import { until } from '../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'

// Only the compiled module finds the watchdog's program.
const { WatchdogLink } = await import(compiled('src/cli/supervise/watchdog-link.js'))

/** It exits with 0 on SIGUSR1. */
const idle = `trap 'exit 0' USR1; echo $$ >pid; while :; do sleep 0.05; done`

/** Starts a script that writes a pid to the file `pid`. The test decides how long the lock remains valid. */
async function supervise(t: Test, script = idle, { directory = temporaryDirectory(t), lingerMs = 0 } = {}) {
  const mark = randomBytes(16).toString('hex')
  const warnings: string[] = []
  const warn = (message: string) => void warnings.push(message)
  const watchdog = await WatchdogLink.start(mark, warn)
  const lease = { remainingMs: 60_000 }
  const lock = { name: 'job', token: 1, signal: new AbortController().signal, remainingMs: () => lease.remainingMs }
  const command = ['sh', '-c', `cd "$0" || exit; ${script}`, directory]
  const options = { command, mark, sharedSession: null, graceMs: 0, lingerMs }
  const supervised = await startSupervised({ ...options, lock, warn, watchdog })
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

/** Prints each signal that it handles. Like a runtime, it may catch further signals. */
const server = `$| = 1;
  $SIG{$_} = sub { print "$_[0]\\n" } for @ARGV, 'WINCH';
  open(my $file, '>', 'pid'); print $file "$$\\n"; close $file;
  sleep 1 while -e 'pid'`

/** gzip catches SIGHUP only to delete its output and exit. It has set its handlers by the time that it writes. */
const compressor = `{ head -c 1M /dev/urandom; exec sleep 1000; } | sh -c 'echo $$ >gzip; exec gzip' | { head -c 1 >/dev/null; cp gzip runtime; exec sleep 1000; }`

for (const [signal, runtime] of [
  ['SIGHUP', `bash -c 'trap : EXIT; echo $$ >runtime; kill -STOP $$'`],
  ['SIGHUP', compressor],
  ['SIGUSR1', `'${process.execPath}' -e 'console.log(process.pid); setTimeout(() => {}, 1e6)' >runtime`],
  ['SIGUSR2', `bash -c 'trap : EXIT; echo $$ >runtime; kill -STOP $$'`],
] as const) {
  const name = signal.slice('SIG'.length)

  t.test(`${signal} reaches a server behind a wrapper, and no worker that does not handle it`, async (t) => {
    const directory = temporaryDirectory(t)
    writeFileSync(join(directory, 'server'), server)
    const workers = `sh -c 'echo $$ >plain; exec sleep 1000' & ${runtime} &`
    const script = `trap : ${name}; ${workers} perl server ${name} >out; true`
    const { supervised, warnings } = await supervise(t, script, { directory })
    const pids = await Promise.all(['plain', 'runtime'].map((file) => pidIn(join(directory, file))))
    const sent = t.capture(process, 'kill', process.kill.bind(process))
    supervised.deliver(signal)
    t.notOk(
      sent.args().some(([target, sent]) => sent === signal && (target < 0 || pids.includes(target))),
      'the workers are spared',
    )
    supervised.deliver('SIGWINCH')
    const output = () => readFileSync(join(directory, 'out'), 'utf8')
    await until('the server has got SIGWINCH', async () => output().includes('WINCH'))
    t.equal(output(), `${name}\nWINCH\n`, 'the server reloads once')
    t.match(warnings, [new RegExp(`might harm: \\w+ \\(pid ${pids[1]}\\)\\. `)])
  })
}

for (const shell of ['sh', 'bash'])
  t.test(`a script of ${shell} that passes on a reload signal is the only one to send it`, async (t) => {
    const directory = temporaryDirectory(t)
    writeFileSync(join(directory, 'server'), server)
    const script = `trap 'kill -HUP $!' HUP; echo $$ >main; perl server HUP >out & while :; do wait; done`
    writeFileSync(join(directory, 'script'), script)
    const { supervised, warnings } = await supervise(t, `exec ${shell} script`, { directory })
    const main = await pidIn(join(directory, 'main'))
    const sent = t.capture(process, 'kill', process.kill.bind(process))
    supervised.deliver('SIGHUP')
    t.same(sent.args(), [[main, 'SIGHUP']])
    await until('the server has reloaded', async () => readFileSync(join(directory, 'out'), 'utf8') === 'HUP\n')
    t.same(warnings, [])
  })

for (const name of ['rsync', 'ssh'])
  t.test(`a script that traps SIGHUP keeps its ${name}, which catches the signal only to exit`, async (t) => {
    const directory = temporaryDirectory(t)
    writeFileSync(join(directory, 'server'), server)
    const script = `trap : HUP; cp "$(command -v perl)" ${name}; ./${name} server HUP >out; true`
    const { supervised, pid, warnings } = await supervise(t, script, { directory })
    const sent = t.capture(process, 'kill', process.kill.bind(process))
    supervised.deliver('SIGHUP')
    t.notOk(sent.args().some(([target]) => target < 0 || target === pid))
    t.match(warnings, [new RegExp(`might harm: ${name} \\(pid ${pid}\\)\\. `)])
  })

t.test('a program that handles a reload signal decides itself which of its children get it', async (t) => {
  const directory = temporaryDirectory(t)
  writeFileSync(join(directory, 'server'), server)
  const master = `$SIG{HUP} = sub {}; exec 'perl', 'server', 'HUP' unless fork; sleep 1 while 1`
  writeFileSync(join(directory, 'master'), master)
  const { supervised, pid, warnings } = await supervise(t, 'echo $$ >main; exec perl master', { directory })
  const main = await pidIn(join(directory, 'main'))
  const sent = t.capture(process, 'kill', process.kill.bind(process))
  supervised.deliver('SIGHUP')
  t.not(main, pid)
  t.same(sent.args(), [[main, 'SIGHUP']])
  t.same(warnings, [])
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
  t.test(`after one second, run names the leftover processes that keep the lock ${limit}`, async (t) => {
    const frozen = systemClock.now()
    let passedMs = 0
    t.capture(systemClock, 'now', () => ({ monotonicMs: frozen.monotonicMs + passedMs, sinceBootMs: null }))
    const script = `sh -c 'echo $$ >pid; exec sleep 1000' & until grep -qx sleep /proc/$!/comm; do :; done`
    const scans = t.capture(ProcessTree.prototype, 'scan', ProcessTree.prototype.scan)
    const { supervised, ended, pid, warnings } = await supervise(t, script, { lingerMs })
    await until('the command has exited', async () => supervised.isPastExit)
    const warningsAt = async (ms: number): Promise<readonly string[]> => {
      passedMs = ms
      scans.args()
      await until('run has looked for processes again', async () => scans.args().length > 0)
      return warnings
    }
    t.same(await warningsAt(990), [])
    const message = `waiting for leftover processes: sleep (pid ${pid}). They keep the lock ${limit}; --linger 0 stops them at once`
    t.same(await warningsAt(1010), [message])
    process.kill(pid, 'SIGKILL')
    t.same([await ended, warnings], [{ kind: 'ended', code: 0 }, [message]])
  })
