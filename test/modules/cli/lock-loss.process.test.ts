// Tests `holdfast run` when it or its watchdog is killed, or when another client ends its grant. The command and all its
// descendants must die. No lock expires here; lock-loss.deadline.test.ts has those tests.
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import {
  deathOf,
  isAlive,
  pidIn,
  program,
  start,
  stateOf,
  waitersOf,
  watchdogOf,
} from '../../support/processes/command-line.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { concurrent, endGrant, startScenario } from './lock-loss.ts'

const node = (await ProcessCluster.start(t, 1)).node('n1')
const { url } = node
const longTtl = ['--ttl', '10m']
// `run` learns of a loss at its next renewal, so three of the tests are idle for ten seconds.
t.jobs = 5

t.test(
  'if run is killed, its command and all descendants die at once, long before the lock is free',
  concurrent(),
  async (t) => {
    const { run, pids, next } = await startScenario(t, node, 'killed', longTtl)
    t.same(pids.map(isAlive), [true, true, true])
    run.signal('SIGKILL')
    // The lock stays held for minutes, so a watchdog that waited for its expiry would fail here.
    await deathOf(pids)
    t.equal(await waitersOf(url, 'killed'), 1)
    await endGrant(url, 'killed', 'release')
    t.same((await next).living, [])
  },
)

t.test('if run is stopped and then killed, its command dies at once', concurrent(), async (t) => {
  const { run, pids, next } = await startScenario(t, node, 'stopped-killed', longTtl)
  run.signal('SIGSTOP')
  run.signal('SIGKILL')
  await deathOf(pids)
  await endGrant(url, 'stopped-killed', 'release')
  t.same((await next).living, [])
})

t.test(
  'a command may exit cleanly within the grace period, and run still reports the lock loss',
  concurrent(),
  async (t) => {
    const script = `trap 'echo last words; exit 0' TERM; sleep 600 & echo started; wait`
    const run = start(t, ['run', '--grace', '15s', 'heeds', '--', 'sh', '-c', script], { HOLDFAST_ENDPOINTS: url })
    await run.waitForOutput('started')
    await endGrant(url, 'heeds', 'revoke')
    const { code, out } = await run.ended
    t.same([code, out], [114, 'started\nlast words\n'])
  },
)

t.test(
  'if another client releases the lock, run terminates the command at its next renewal',
  concurrent(),
  async (t) => {
    const { run, pids, next } = await startScenario(t, node, 'overruled', [])
    await endGrant(url, 'overruled', 'release')
    await next
    t.equal((await run.ended).code, 114)
    t.same(pids.filter(isAlive), [])
  },
)

t.test('elect ends its command when leadership is lost, and campaigns again', concurrent(), async (t) => {
  const script = `trap '' TERM; echo in office $HOLDFAST_TOKEN $$; exec sleep 600`
  const env = { HOLDFAST_ENDPOINTS: url }
  const elect = start(t, ['elect', 'office', '--', 'sh', '-c', script], env)
  await elect.waitForOutput(/in office \d+ \d+\n/)
  const [, pid] = /in office \d+ (\d+)/.exec(elect.out) ?? []
  await endGrant(url, 'office', 'release')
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
    concurrent(),
    async (t) => {
      const { run, pids, next } = await startScenario(t, node, fault, longTtl)
      const first = await until('run has a watchdog', async () => watchdogOf(run.pid))
      process.kill(first, signal)
      await until('there is another', async () => {
        const found = watchdogOf(run.pid)
        return found !== null && found !== first && isAlive(found)
      })
      await until('run reports it', async () => run.err.includes(`the watchdog process ${remark}; starting another`))
      run.signal('SIGKILL')
      await deathOf([first, ...pids])
      await endGrant(url, fault, 'release')
      t.same((await next).living, [])
    },
  )
}

t.test('Ctrl-Z stops run and its command, and both resume together', concurrent(), async (t) => {
  const directory = temporaryDirectory(t)
  const stop = join(directory, 'stop')
  execFileSync('mkfifo', [stop])
  // The script starts no child: if a child is stopped before its exec, the shell waits for it without being stopped.
  const script = `echo started $$; read line < ${stop}`
  const run = start(t, ['run', ...longTtl, 'suspended', '--', 'sh', '-c', script], { HOLDFAST_ENDPOINTS: url })
  await run.waitForOutput(/started \d+/)
  const command = Number(/started (\d+)/.exec(run.out)?.[1])
  run.signal('SIGTSTP')
  await until('both are stopped', async () => stateOf(run.pid) === 'T' && stateOf(command) === 'T')
  run.signal('SIGCONT')
  await until('the command goes on', async () => stateOf(command) !== 'T')
  writeFileSync(stop, 'a line\n')
  t.equal((await run.ended).code, 0)
})

t.test(
  'if run is nested and the outer one is killed, the inner one and its command die, too',
  concurrent(),
  async (t) => {
    const directory = temporaryDirectory(t)
    const file = join(directory, 'command')
    const parent = join(directory, 'parent')
    const inner = [process.execPath, program, 'run', ...longTtl, 'inner', '--']
    const command = ['bash', '-c', `echo $PPID > ${parent}; echo $$ > ${file}; trap '' TERM; exec sleep 600`]
    const run = start(t, ['run', ...longTtl, 'outer', '--', ...inner, ...command], { HOLDFAST_ENDPOINTS: url })
    const pid = await pidIn(file)
    const innerRun = await pidIn(parent)
    // Suspend the inner watchdog, so that the outer one has to find the inner command by itself.
    const watchdog = await until('it has a watchdog', async () => watchdogOf(innerRun))
    process.kill(watchdog, 'SIGSTOP')
    t.teardown(() => isAlive(watchdog) && process.kill(watchdog, 'SIGKILL'))
    run.signal('SIGKILL')
    await deathOf([innerRun, pid])
    t.pass('both are dead')
  },
)
