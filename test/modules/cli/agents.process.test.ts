// Tests which detached processes a command may leave behind without keeping its lock, and which still keep it.
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { TestCluster } from '../../../src/testing/index.ts'
import { deathOf, environmentFor, isAlive, isFree, pidIn, start } from '../../support/processes/command-line.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { concurrent, endGrant } from './lock-loss.ts'

const cluster = await TestCluster.start({ nodes: 1 })
t.teardown(() => cluster.stop())
const here = environmentFor(...cluster.endpoints)
const url = here.HOLDFAST_ENDPOINTS
// Most tests wait ten seconds for the same message.
t.jobs = 6

/** Leaves an agent behind, whose pid is in the file `agent`. */
const agent = `setsid sh -c 'echo $$ >agent; exec sleep 600' >/dev/null 2>&1 & until [ -s agent ]; do sleep 0.05; done`
const untilFinished = 'until [ -e finish ]; do sleep 0.1; done'
const disowned = (pid: number) => new RegExp(`detached processes that keep running without the lock: .*pid ${pid}\\b`)

function runScript(t: Test, args: readonly string[], script: string) {
  const directory = temporaryDirectory(t)
  const cli = start(t, [...args, '--', 'sh', '-c', `cd "$0"; ${script}`, directory], here)
  async function pidOf(file: string) {
    const pid = await pidIn(join(directory, file))
    t.teardown(() => void (isAlive(pid) && process.kill(pid, 'SIGKILL')))
    return pid
  }
  return { cli, directory, pidOf, finish: () => writeFileSync(join(directory, 'finish'), '') }
}

t.test('an agent keeps no lock, is named once, and keeps running', concurrent(), async (t) => {
  const { cli, pidOf } = runScript(t, ['run', '--once', 'today', 'plain'], agent)
  const pid = await pidOf('agent')
  const { code, err } = await cli.ended
  const mentions = err.match(/detached|leftover/g)
  t.same([code, mentions, isAlive(pid), await isFree(url, 'plain')], [0, ['detached'], true, true])
  t.match(err, disowned(pid))
})

t.test('the agent of a failed command keeps no lock either', concurrent(), async (t) => {
  const { cli, pidOf } = runScript(t, ['run', 'failed'], `${agent}; exit 3`)
  const pid = await pidOf('agent')
  t.match(await cli.ended, { code: 3, err: disowned(pid) })
  t.ok(isAlive(pid))
})

t.test('a scheduled run that leaves an ssh-agent behind is done', concurrent(), async (t) => {
  const script = 'eval "$(ssh-agent -s)" >/dev/null; echo $SSH_AGENT_PID >agent'
  const { cli, pidOf } = runScript(t, ['schedule', 'ssh', '@daily', '--catch-up', '48h'], script)
  const pid = await pidOf('agent')
  await cli.waitForError('attempt 1: done')
  t.ok(isAlive(pid))
})

t.test('a job that calls gpg ends, and leaves gpg-agent running', concurrent(), async (t) => {
  const encrypt = 'echo dump | gpg --homedir . --batch --quiet --passphrase secret --pinentry-mode loopback -c -o dump'
  const ask = `gpg-connect-agent --homedir . 'getinfo pid' /bye | sed -n 's/^D //p' >agent`
  const { cli, directory, pidOf } = runScript(t, ['run', '--once', 'today', 'gpg'], `${encrypt} && ${ask}`)
  const pid = await pidOf('agent')
  t.match(await cli.ended, { code: 0 })
  t.same([existsSync(join(directory, 'dump')), isAlive(pid)], [true, true])
  execFileSync('gpgconf', ['--homedir', directory, '--kill', 'gpg-agent'])
})

t.test('a child that serves an agent through pipes, as scdaemon does, is disowned with it', concurrent(), async (t) => {
  const daemon = [
    'from subprocess import Popen, PIPE',
    'child = Popen(["cat"], stdin=PIPE, stdout=PIPE)',
    'print(child.pid, file=open("child", "w"), flush=True)',
    'child.wait()',
  ].join('; ')
  const script = `setsid python3 -c '${daemon}' >/dev/null 2>&1 & echo $! >agent; until [ -s child ]; do sleep 0.05; done`
  const { cli, pidOf } = runScript(t, ['run', 'coprocess'], script)
  const [child] = await Promise.all([pidOf('child'), pidOf('agent')])
  t.match(await cli.ended, { code: 0, err: disowned(child) })
  t.ok(isAlive(child))
})

t.test('a process that gives up its streams later is disowned then', concurrent(), async (t) => {
  const script = `setsid sh -c 'echo $$ >agent; ${untilFinished}; exec sleep 600 >/dev/null 2>&1' &`
  const { cli, pidOf, finish } = runScript(t, ['run', 'later'], script)
  const pid = await pidOf('agent')
  await cli.waitForError('waiting for leftover processes')
  finish()
  t.match(await cli.ended, { code: 0, err: disowned(pid) })
})

const work = `echo $$ >worker; ${untilFinished}`
for (const [index, [what, script]] of (
  [
    ['writes to a log', `setsid sh -c '${work}' >log 2>/dev/null &`],
    ['writes only errors', `setsid sh -c '${work}' >/dev/null &`],
    ['reads a file', `setsid -f sh -c '${work}' </etc/passwd >/dev/null 2>&1`],
    ['has stayed in the session', `sh -c '${work}' >/dev/null 2>&1 &`],
    ['has an awaited parent', `(setsid --wait sh -c '${work}' >/dev/null 2>&1; true) &`],
    ['is a script that silences one long step', `setsid sh -c '{ ${work}; } >/dev/null 2>&1; true' >log 2>&1 &`],
    [
      'is a script that silences many short steps',
      `setsid sh -c 'echo $$ >worker; until [ -e finish ]; do sleep 0.01 >/dev/null 2>&1; done' >log 2>&1 &`,
    ],
    [
      'has a log, below a parent without one',
      `setsid sh -c 'sh -c "$0" >log & exec sleep 600' '${work}' >/dev/null 2>&1 & echo $! >agent`,
    ],
  ] as const
).entries())
  t.test(`a worker that ${what} keeps the lock`, concurrent(), async (t) => {
    const { cli, pidOf, finish } = runScript(t, ['run', `worker-${index}`], script)
    const pid = await pidOf('worker')
    if (script.includes('>agent')) await pidOf('agent')
    await cli.waitForError(`waiting for leftover processes: .*pid ${pid}\\b`)
    t.notOk(await isFree(url, `worker-${index}`))
    finish()
    t.match(await cli.ended, { code: 0 })
    t.notMatch(cli.err, disowned(pid))
  })

for (const [args, lock] of [
  [['elect', 'elect'], 'elect'],
  [['work', 'work', '-n', '1'], 'work/partitions/0'],
] as const)
  t.test(`${args[0]} keeps the lock for a daemon`, concurrent(), async (t) => {
    const { cli, pidOf } = runScript(t, args, agent)
    await cli.waitForError(`waiting for leftover processes: .*pid ${await pidOf('agent')}\\b`)
    t.notOk(await isFree(url, lock))
  })

t.test('a loss while the command runs stops its agent too', concurrent(), async (t) => {
  const { cli, pidOf } = runScript(t, ['run', '--ttl', '10m', 'running'], `${agent}; exec sleep 600`)
  const pid = await pidOf('agent')
  await endGrant(url, 'running', 'revoke')
  t.match(await cli.ended, { code: 114 })
  t.notOk(isAlive(pid))
})

/** The worker is in the agent's process group, and has a log. */
const agentWithWorker = `setsid sh -c 'sleep 600 >log & echo $! >worker; echo $$ >agent; exec sleep 600' >/dev/null 2>&1 &`

for (const stop of ['a revocation', 'the watchdog'] as const)
  t.test(`a disowned agent survives when ${stop} stops the other leftovers`, concurrent(), async (t) => {
    const lock = stop.replace(' ', '-')
    const script = `${agentWithWorker} until [ -s agent ]; do sleep 0.05; done`
    const { cli, pidOf } = runScript(t, ['run', '--ttl', '10m', lock], script)
    const [pid, worker] = await Promise.all([pidOf('agent'), pidOf('worker')])
    await cli.waitForError(disowned(pid))
    const children = readFileSync(`/proc/${cli.pid}/task/${cli.pid}/children`, 'utf8').match(/\d+/g) ?? []
    if (stop === 'the watchdog') cli.signal('SIGKILL')
    else await endGrant(url, lock, 'revoke')
    await deathOf([worker, ...children.map(Number)])
    await until('run has ended', async () => cli.hasEnded)
    t.ok(isAlive(pid))
  })
