// Tests `holdfast run` from its start to the exit of its command, in the cases where the lock is not lost.
import { randomBytes } from 'node:crypto'
import { chmodSync, constants, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { problemBody } from '../../../src/api/problem.ts'
import { ProcessTree } from '../../../src/cli/supervise/process-tree.ts'
import { startHostileServer } from '../../support/client/hostile-server.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { callCluster, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import { freePort, ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { spawnOnTerminal } from '../../support/processes/terminal.ts'
import {
  deathOf,
  environmentFor,
  helperOf,
  holdfast,
  isAlive,
  isFree,
  pidIn,
  program,
  RunningProcess,
  start,
  waitersOf,
  watchdogOf,
} from '../../support/processes/command-line.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import type { ExitResult } from '../../support/processes/command-line.ts'

const cluster = await ProcessCluster.start(t, 1)
const { url } = cluster.node('n1')
const here = environmentFor(url)
const nowhere = environmentFor(`127.0.0.1:${await freePort()}`)
const folder = temporaryDirectory(t)

t.test('run tells the command its token and deadline, and exits with the code of the command', async (t) => {
  const script = 'echo "$HOLDFAST_LOCK $HOLDFAST_TOKEN $HOLDFAST_DEADLINE_MS"; cat /proc/uptime; exit 7'
  const { code, out, err } = await holdfast(t, ['run', '--ttl', '10m', 'jobs/a b', '--', 'sh', '-c', script], here)
  t.equal(code, 7, err)
  const [named = '', uptime = ''] = out.split('\n')
  const [, token, deadline] = /^jobs\/a b (\d+) (\d+)$/.exec(named) ?? []
  t.ok(Number(token) > 0, out)
  const leftMs = Number(deadline) - Number(uptime.split(' ')[0]) * 1000
  t.ok(leftMs > 0 && leftMs <= 600_000, `${leftMs}`)
  t.ok(await isFree(url, 'jobs/a b'))
  t.equal(err, '')
})

t.test('run passes on the flags after --, and shares its input and output with the command', async (t) => {
  const { code, out } = await holdfast(t, ['run', 'io', '--', 'echo', '--ttl', '-n', '--', '--json'], here)
  t.same([code, out], [0, '--ttl -n -- --json\n'])
})

t.test('if a signal ends the command, run exits with 128 plus its number, as shells do', async (t) => {
  const { code } = await holdfast(t, ['run', 'signalled', '--', 'sh', '-c', 'kill -KILL $$'], here)
  t.equal(code, 137)
  t.ok(await isFree(url, 'signalled'))
})

t.test('run takes no lock for a command that does not exist or is not executable', async (t) => {
  const plain = join(folder, 'plain')
  writeFileSync(plain, 'echo no')
  const before = tokenIn(await callCluster(lockUrl(url, 'count', 'acquire'), { body: {} }))
  t.match(await holdfast(t, ['run', 'missing', '--', 'frobnicate-the-widget'], here), {
    code: 127,
    err: /command not found/,
  })
  t.match(await holdfast(t, ['run', 'missing', '--', join(folder, 'none')], here), { code: 127 })
  t.match(await holdfast(t, ['run', 'missing', '--', plain], here), { code: 126, err: /cannot be executed/ })
  t.match(await holdfast(t, ['run', 'missing', '--', folder], here), { code: 126 })
  t.equal(tokenIn(await callCluster(lockUrl(url, 'count-again', 'acquire'), { body: {} })), before + 1)
})

t.test('if the command cannot be spawned, run releases the lock', async (t) => {
  const odd = join(folder, 'odd')
  // The script's interpreter exists, but is not executable.
  writeFileSync(odd, `#!${join(folder, 'plain')}\n`)
  chmodSync(odd, 0o755)
  t.match(await holdfast(t, ['run', 'odd', '--', odd], here), { code: 126, err: /was released/ })
  t.ok(await isFree(url, 'odd'))
})

t.test('run names the missing interpreter of a script, as with Windows line endings', async (t) => {
  const script = join(folder, 'windows')
  writeFileSync(script, '#!/bin/sh\r\necho hello\r\n')
  chmodSync(script, 0o755)
  t.match(await holdfast(t, ['run', 'crlf', '--', script], here), {
    code: 127,
    err: /interpreter \/bin\/sh\\x0d of .* does not exist \(the file has Windows line endings\)\. The lock was not acquired/,
  })
})

t.test('a nested run on the same lock reports that it would wait for itself', async (t) => {
  const again = [process.execPath, program, 'run', '--wait', '100ms', 'twice', '--', 'echo', 'no']
  t.match(await holdfast(t, ['run', 'twice', '--', ...again], here), { code: 113, out: '', err: /wait for itself/ })
})

t.test('a nested run also recognizes the locks of outer runs and multi-locks', async (t) => {
  const nested = (lock: string) => [process.execPath, program, 'run', '--wait', '0', lock, '--']
  const args = ['run', 'outer', '--also', 'a b', '--', ...nested('middle'), ...nested('a b'), 'true']
  t.match(await holdfast(t, args, here), { code: 113, err: /wait for itself/ })
})

t.test('a nested command that is denied says that run has removed the access key', async (t) => {
  const body = JSON.stringify(problemBody({ code: 'unauthenticated', detail: 'no key' }))
  const head = `HTTP/1.1 401 Unauthorized\r\ncontent-type: application/problem+json\r\ncontent-length: ${body.length}`
  const server = await startHostileServer(t, (socket) => void socket.end(`${head}\r\nconnection: close\r\n\r\n${body}`))
  const ls = ['ls', '--endpoints', server.url]
  t.match(await holdfast(t, ls), { code: 117, err: /Set HOLDFAST_KEY/ })
  t.match(await holdfast(t, ['run', 'key', '--', process.execPath, program, ...ls], here), {
    code: 117,
    err: /remove HOLDFAST_KEY/,
  })
})

function nonBlockingOutputs({ pid }: RunningProcess): number[] {
  return [1, 2].filter((file) => {
    const [, flags = ''] = /^flags:\s+(\d+)$/m.exec(readFileSync(`/proc/${pid}/fdinfo/${file}`, 'utf8')) ?? []
    return (Number.parseInt(flags, 8) & constants.O_NONBLOCK) !== 0
  })
}

t.test('a pipe that run shares with other programs stays blocking for them', async (t) => {
  const token = tokenIn(await callCluster(lockUrl(url, 'pipe', 'acquire'), { body: { ttlMs: 600_000 } }))
  const run = start(t, ['run', '--wait', 'forever', 'pipe', '--', 'sh', '-c', 'echo started; read line'], here)
  await until('it waits', async () => (await waitersOf(url, 'pipe')) === 1)
  t.same(nonBlockingOutputs(run), [])
  await callCluster(lockUrl(url, 'pipe', 'release'), { body: { token } })
  await run.ended
})

t.test('such a pipe also stays blocking when a connection closes', async (t) => {
  const server = await startHostileServer(t, (socket) => void socket.destroy())
  const run = start(t, ['run', '--wait', 'forever', 'pipe', '--', 'true'], { HOLDFAST_ENDPOINTS: server.url })
  await until('it has reconnected', async () => server.connections() > 2)
  t.same(nonBlockingOutputs(run), [])
})

t.test('run rejects a command without --, since its flags could be parsed as those of run', async (t) => {
  t.match(await holdfast(t, ['run', 'dashes', 'echo', 'hello'], here), { code: 112, out: '', err: /follow --/ })
})

t.test('if the lock stays held during the whole wait, run exits with 113 or the --conflict-code', async (t) => {
  const token = tokenIn(
    await callCluster(lockUrl(url, 'taken', 'acquire'), { body: { ttlMs: 600_000, owner: 'some\u001bbody' } }),
  )
  const { code, err } = await holdfast(t, ['run', '--wait', '200ms', 'taken', '--', 'echo', 'no'], here)
  t.equal(code, 113)
  t.match(err, new RegExp(`^holdfast: taken is held by some.x1bbody \\(token ${token}, for .*\\)\\. .*--wait`))
  const asked = ['run', '--wait', '0', '--conflict-code', '0', 'taken', '--', 'echo', 'no']
  t.match(await holdfast(t, asked, here), { code: 0, out: '', err: '' }, 'cron would send what it prints')
  const other = asked.map((word, index) => (asked[index - 1] === '--conflict-code' ? '9' : word))
  t.match(await holdfast(t, other, here), { code: 9, out: '', err: /nothing was started/ })
})

t.test('--min-hold keeps the lock after a short command, but not after a longer one', async (t) => {
  t.match(await holdfast(t, ['run', '--min-hold', '1h', 'hourly', '--', 'sh', '-c', 'exit 3'], here), {
    code: 3,
    err: '',
  })
  const { holders } = (await callCluster(`${url}/v1/locks/hourly`, { method: 'GET' })).body as {
    holders: { expiresInMs: number }[]
  }
  t.ok((holders[0]?.expiresInMs ?? 0) > 3_500_000)
  const again = ['run', '--wait', '0', '--min-hold', '1h', '--conflict-code', '0', 'hourly', '--', 'echo', 'twice']
  t.match(await holdfast(t, again, here), { code: 0, out: '' })

  t.match(await holdfast(t, ['run', '--min-hold', '1ms', 'brief', '--', 'sleep', '0.1'], here), { code: 0, err: '' })
  t.ok(await isFree(url, 'brief'))
  const missing = join(folder, 'no-interpreter')
  writeFileSync(missing, '#!/does/not/exist\n')
  chmodSync(missing, 0o755)
  t.match(await holdfast(t, ['run', '--min-hold', '1h', 'not-run', '--', missing], here), { code: 127 })
  t.ok(await isFree(url, 'not-run'), 'a command that did not run may run elsewhere')
})

t.test('run forwards signals to the command, which decides how to react', async (t) => {
  const names = ['INT', 'TERM', 'HUP', 'QUIT', 'USR1', 'USR2', 'WINCH']
  const traps = names.map((name) => `trap 'echo got-${name}' ${name}`).join('; ')
  // A trap interrupts `wait`, so the script calls it in a loop.
  const script = `${traps}; trap 'exit 3' ALRM; sleep 1000 & echo ready $$; while :; do wait; done`
  const run = start(t, ['run', '--ttl', '10m', 'signals', '--', 'bash', '-c', script], here)
  await run.waitForOutput('ready')
  for (const name of names) {
    run.signal(`SIG${name}` as NodeJS.Signals)
    await run.waitForOutput(`got-${name}`)
  }
  process.kill(Number(/ready (\d+)/.exec(run.out)?.[1]), 'SIGALRM')
  t.equal((await run.ended).code, 3)
  t.ok(await isFree(url, 'signals'))
})

function onTerminal(t: Test, args: readonly string[], environment = here) {
  const terminal = spawnOnTerminal([process.execPath, program, ...args], { env: { ...process.env, ...environment } })
  t.teardown(() => terminal.kill('SIGKILL'))
  return { terminal, typist: new RunningProcess(terminal) }
}

t.test('on a terminal, the command reads the keyboard and gets Ctrl-C', async (t) => {
  const script = `trap 'echo got it; exit 9' INT; echo ready; read line; echo "read: $line"; while :; do sleep 0.05; done`
  const { terminal, typist } = onTerminal(t, ['run', '--ttl', '10m', 'terminal', '--', 'sh', '-c', script])
  await typist.waitForOutput('ready')
  terminal.stdin.write('hello\n')
  await typist.waitForOutput('read: hello')
  terminal.stdin.write('\u0003')
  t.match(await typist.ended, { code: 9, out: /got it/ })
})

t.test('a Ctrl-C that ended the command counts as such, even if run learns of the exit first', async (t) => {
  const script = `trap 'exit 0' INT; echo "pids $$ $PPID."; while :; do sleep 0.05; done`
  const { typist } = onTerminal(t, ['run', '--once', 'today', 'late signal', '--', 'sh', '-c', script])
  await typist.waitForOutput(/pids \d+ \d+\./)
  const [, command = 0, run = 0] = /pids (\d+) (\d+)/.exec(typist.out)?.map(Number) ?? []
  await until('the signal probe runs', async () => helperOf(run, 'holdfast signal probe') !== null)
  for (const pid of [helperOf(run, 'holdfast signal probe') ?? command, command]) process.kill(pid, 'SIGINT')
  await until('run has reaped the command', async () => !existsSync(`/proc/${command}`))
  process.kill(run, 'SIGINT')
  t.match(await typist.ended, { code: 130, out: /exited with 0 after SIGINT, so its run does not count as done/ })
})

t.test('on a terminal, run reports who holds the lock that it waits for, or that no node responds', async (t) => {
  const token = tokenIn(
    await callCluster(lockUrl(url, 'news', 'acquire'), { body: { ttlMs: 600_000, owner: 'the other' } }),
  )
  const { typist } = onTerminal(t, ['run', '--wait', 'forever', 'news', '--', 'echo', 'my turn'])
  await typist.waitForOutput(`waiting: news is held by the other \\(token ${token}\\)`)
  await callCluster(lockUrl(url, 'news', 'release'), { body: { token } })
  t.match(await typist.ended, { code: 0, out: /my turn/ })

  const lost = onTerminal(t, ['run', '--timeout', '1h', 'news', '--', 'echo', 'no'], nowhere)
  await lost.typist.waitForOutput('still trying: .*no endpoint responded')
  lost.terminal.stdin.write('\u0003')
  t.match(await lost.typist.ended, { code: 130 })
})

t.test('if run is interrupted while it waits, it leaves the queue and starts nothing', async (t) => {
  const token = tokenIn(await callCluster(lockUrl(url, 'line', 'acquire'), { body: { ttlMs: 600_000 } }))
  const run = start(t, ['run', '--wait', 'forever', 'line', '--', 'echo', 'no'], here)
  await until('it waits', async () => (await waitersOf(url, 'line')) === 1)
  run.signal('SIGTERM')
  t.match(await run.ended, { signal: 'SIGTERM', out: '' })
  t.equal(await waitersOf(url, 'line'), 0)
  await callCluster(lockUrl(url, 'line', 'release'), { body: { token } })
  t.ok(await isFree(url, 'line'))
})

t.test('processes that a command leaves behind are ended before the lock is free', async (t) => {
  const [group, job, daemon] = ['group', 'job', 'daemon'].map((name) => join(folder, name))
  const script = `
    sh -c 'echo $$ > ${group}; exec sleep 1000' &
    set -m; sh -c 'echo $$ > ${job}; exec sleep 1001' & set +m
    setsid sh -c 'trap "" TERM HUP; (echo $BASHPID > ${daemon}; exec sleep 1002) >${daemon}.log 2>&1 &' &
    while [ ! -s ${group} ] || [ ! -s ${job} ] || [ ! -s ${daemon} ]; do sleep 0.02; done; exit 5`
  const asked = [
    'run',
    '--ttl',
    '10m',
    '--grace',
    '300ms',
    '--linger',
    '100ms',
    'left',
    '--',
    'bash',
    '-c',
    script.replaceAll('sh -c', 'bash -c'),
  ]
  const run = start(t, asked, here)
  const pids = await Promise.all([group, job, daemon].map((file) => pidIn(file ?? '')))
  const { code, err } = await run.ended
  t.equal(code, 5, err)
  for (const pid of pids) t.match(err, new RegExp(`sent SIGTERM to leftover processes.*pid ${pid}\\b`))
  t.match(err, new RegExp(`sent SIGKILL to leftover processes.*pid ${pids[2]}\\b`))
  t.same(pids.filter(isAlive), [])
  t.ok(await isFree(url, 'left'))
})

t.test('a daemon that is still starting when its command ends is ended before the lock is free', async (t) => {
  // Each process of this chain forks the next one and exits, so a single scan of /proc easily misses the chain.
  const script = `hop() { if (($1 > 0)); then hop $(($1 - 1)) & else exec sleep 1000; fi; }; hop 60`
  const mark = randomBytes(16).toString('hex')
  const command = ['bash', '-c', `setsid bash -c '${script}' >${folder}/chain.log 2>&1 &`]
  const { code, err } = await holdfast(t, ['run', '--linger', '0', 'chain', '--', ...command], { ...here, CHAIN: mark })
  const chain = new ProcessTree(mark)
  const left: number[] = []
  while (!chain.isGone && left.length === 0) left.push(...chain.scan().map(({ pid }) => pid))
  for (const pid of left) if (isAlive(pid)) process.kill(pid, 'SIGKILL')
  t.same([code, left], [0, []])
  t.match(err, /^(holdfast: sent SIG\w+ to leftover processes.*\n)+$/)
})

t.test('the watchdog ends together with run', async (t) => {
  const stop = join(temporaryDirectory(t), 'stop')
  const script = `echo started; while [ ! -e ${stop} ]; do sleep 0.05; done`
  const run = start(t, ['run', 'clean', '--', 'sh', '-c', script], here)
  await run.waitForOutput('started')
  const watchdog = watchdogOf(run.pid)
  t.ok(watchdog)
  writeFileSync(stop, '')
  await run.ended
  await deathOf([watchdog ?? 0])
})

/** Returns an environment in which the function `first` handles the first `spawn`, which is that of the early watchdog. */
function withFirstSpawn(t: Test, first: string): Record<string, string> {
  const preload = join(temporaryDirectory(t), 'spawn.cjs')
  writeFileSync(
    preload,
    `const children = require('node:child_process')
    const { spawn } = children
    const use = (spawn) => (Object.assign(children, { spawn }), require('node:module').syncBuiltinESMExports())
    use((...args) => (use(spawn), (${first})(...args)))`,
  )
  return { ...here, NODE_OPTIONS: `${here.NODE_OPTIONS} --require="${preload}"` }
}

t.test('after a usage error, run leaves no watchdog behind, even one that hangs', async (t) => {
  const hang = `(...args) => { const child = spawn(...args); child.kill('SIGSTOP'); console.log(child.pid); return child }`
  const { code, out } = await holdfast(t, ['run', '--ttl', 'soon', 'early', '--', 'true'], withFirstSpawn(t, hang))
  t.match({ code, out }, { code: 112, out: /^\d+\n$/ })
  await deathOf([Number(out)])
})

t.test('if the early watchdog cannot be spawned, run spawns another', async (t) => {
  for (const fail of [`() => { throw new Error('ENOMEM') }`, `(_, ...rest) => spawn('/no/such/node', ...rest)`]) {
    const { code, out, err } = await holdfast(t, ['run', 'early', '--', 'echo', 'ran'], withFirstSpawn(t, fail))
    t.same([code, out, err], [0, 'ran\n', ''])
  }
})

t.test('if no node responds, run fails after --timeout and starts nothing', async (t) => {
  const { code, out, err } = await holdfast(
    t,
    ['run', '--timeout', '3s', '--wait', '0', 'x', '--', 'echo', 'no'],
    nowhere,
  )
  t.same([code, out], [115, ''])
  t.match(err, /^holdfast: .*ECONNREFUSED.*\n$/)
})

function inShell(script: string): Promise<ExitResult> {
  const holdfast = `holdfast() { '${process.execPath}' '${program}' "$@"; }`
  return new RunningProcess(
    spawnForTest('bash', ['-c', `${holdfast}; ${script}`], { env: { ...process.env, ...here } }),
  ).ended
}

t.test('if acquire cannot print the token, it releases its locks and completes no run', async (t) => {
  const failure = { code: 118, err: /^holdfast: cannot write to stdout \(ENOSPC.*was released\n$/ }
  t.match(await inShell('holdfast acquire full --also fuller >/dev/full'), failure)
  t.same([await isFree(url, 'full'), await isFree(url, 'fuller')], [true, true])
  t.match(await inShell('holdfast acquire --once today full >/dev/full'), failure)
  t.match(await inShell('holdfast run --once today full -- echo ran'), { code: 0, out: 'ran\n' })
})

t.test("the command's arguments keep all their bytes, even if they are not UTF-8", async (t) => {
  const everyByte = Array.from({ length: 255 }, (_, byte) => `\\${(byte + 1).toString(8)}`).join('')
  const print = `printf '[%s]' $'${everyByte}\\n' '' $'\\351\\'$(echo no)' '$HOME *' é`
  t.has(await inShell(`cmp <(${print}) <(holdfast run bytes -- ${print})`), { code: 0, out: '', err: '' })
})

t.test('a name that is not UTF-8 is rejected, because it could not be told from another', async (t) => {
  const commands = {
    [`holdfast run $'caf\\351' -- echo ran`]: 'argument 2',
    [`holdfast run --once $'caf\\351' latin -- echo ran`]: 'argument 3',
    [`holdfast acquire -- $'caf\\351'`]: 'argument 3',
    [`holdfast file read -- $'caf\\351'`]: 'argument 4',
    [`HOLDFAST_LOCK=$'caf\\351' holdfast file read a`]: 'the environment variable HOLDFAST_LOCK',
  }
  for (const [command, input] of Object.entries(commands))
    t.has(await inShell(command), {
      code: 112,
      out: '',
      err: `holdfast: ${input} is not valid UTF-8. Nothing was done\n`,
    })
})

t.test('a variable of the command that is not UTF-8 gets a warning, but a real U+FFFD does not', async (t) => {
  const { code, err } = await inShell(`A=$'\\351' B=\ufffd holdfast run caf\ufffd --owner \ufffd -- true`)
  t.equal(code, 0)
  t.same(err.match(/(?<=holdfast: ).*(?= is not valid UTF-8)/g), ['the environment variable A'])
})
