// Tests `holdfast run` in a private mount namespace whose /proc has `hidepid`. Without CAP_SYS_PTRACE, root cannot see the
// processes of another user there but may signal them, just like a user with a program that has file capabilities.
import { spawnSync } from 'node:child_process'
import t from 'tap'
import type { Test } from 'tap'
import { deathOf, isAlive, nextGrant } from '../../../support/processes/command-line.ts'
import { callCluster, lockUrl } from '../../../support/processes/http-client.ts'
import { ProcessCluster } from '../../../support/processes/process-cluster.ts'
import { Script } from './shell.ts'

const { url } = (await ProcessCluster.start(t, 1)).node('n1')
const canMount = spawnSync('unshare', ['--mount', 'true']).status === 0
const skip = canMount ? false : 'only root can create a mount namespace'
t.jobs = 4

const withHidepid = `unshare --mount --propagation private sh -c 'mount -t proc -o hidepid=2,gid=65534 proc /proc && exec "$@"' - \\
  setpriv --bounding-set -sys_ptrace --inh-caps -sys_ptrace`
/** It writes its pid when it is already hidden, and reports SIGWINCH. */
const hidden = `exec setpriv --reuid 65534 perl -e '
  $| = 1;
  $SIG{WINCH} = sub { print STDERR "got WINCH\\n" };
  print "$$\\n";
  sleep 1 for 1..120' >pid`

function startScript(t: Test, hasTerminal: boolean, command: string, flags = ''): Script {
  // The script outlives `run`, because the end of its terminal would also end the command.
  const text = `cat >hidden <<'END'\n${hidden}\nEND
    FLAGS='--ttl 30s ${flags}' ${withHidepid} lock a ${command} 2>&1; echo "code $?"; await finish`
  return new Script(t, { tool: 'run', shell: 'bash', hasTerminal, url }, text)
}

async function hiddenPidOf(t: Test, script: Script): Promise<number> {
  const pid = await script.pidIn('pid')
  t.teardown(() => isAlive(pid) && process.kill(pid, 'SIGKILL'))
  return pid
}

/**
 * A command can start before `run` has told its watchdog, and a hidden child before `run` has listed /proc. When `run`
 * forwards a signal, it has done both.
 */
async function seenByRun(script: Script): Promise<void> {
  process.kill(await script.pidIn('a.pid'), 'SIGWINCH')
  await script.printed('got WINCH')
}

for (const hasTerminal of [false, true]) {
  const where = hasTerminal ? 'at a terminal' : 'without a terminal'

  for (const [what, command] of [
    ['a hidden command', 'sh hidden'],
    ['the hidden child of a shell', `sh -c 'sh hidden; true'`],
  ] as const) {
    for (const signal of ['SIGTERM', 'SIGKILL'])
      t.test(`${where}, ${what} ends if run gets ${signal}`, { skip, buffered: true }, async (t) => {
        const script = startScript(t, hasTerminal, command)
        const pid = await hiddenPidOf(t, script)
        if (signal === 'SIGKILL') await seenByRun(script)
        process.kill(await script.pidIn('a.pid'), signal)
        await t.resolves(deathOf([pid]))
      })

    t.test(`${where}, ${what} ends if the lock is broken`, { skip, buffered: true }, async (t) => {
      const script = startScript(t, hasTerminal, command)
      const pid = await hiddenPidOf(t, script)
      await seenByRun(script)
      await callCluster(lockUrl(url, script.lockName('a'), 'break'), { body: {} })
      await script.printed('code 114')
      t.notOk(isAlive(pid))
      script.create('finish')
      t.equal((await script.outcome()).includes('children may still be running'), hasTerminal)
    })
  }

  t.test(`${where}, an ordinary command is not affected`, { skip, buffered: true }, async (t) => {
    const script = startScript(t, hasTerminal, `sh -c 'true 2>&- </dev/tty && echo terminal; exit 3'`)
    script.create('finish')
    t.equal(await script.outcome(), `${hasTerminal ? 'terminal, ' : ''}code 3, exit 0`)
  })
}

t.test('a hidden orphan ends before the next holder starts', { skip, buffered: true }, async (t) => {
  const script = startScript(t, false, `sh -c '(sh hidden &); await exit'`, '--linger 0')
  const pid = await hiddenPidOf(t, script)
  script.create('exit')
  t.same((await nextGrant(url, script.lockName('a'), () => [pid])).living, [])
})
