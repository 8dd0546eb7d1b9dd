// Tests what `holdfast run` does beyond flock(1): it stops every descendant, once, and no other process. At a terminal,
// the command shares its process group with the calling script, so each test runs with and without one.
import { existsSync } from 'node:fs'
import t from 'tap'
import { callCluster, lockUrl } from '../../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../../support/processes/process-cluster.ts'
import { deathOf, isAlive, isFree, nextGrant, start, watchdogOf } from '../../../support/processes/command-line.ts'
import { finishAfter, scenarios, startWithBystanders } from './scenarios.ts'
import { Script } from './shell.ts'

const { url } = (await ProcessCluster.start(t, 1)).node('n1')
const here = { HOLDFAST_ENDPOINTS: url }
// `run` learns of a revocation at its next renewal, so half of the tests are idle for ten seconds.
t.jobs = 6

async function revoke(lock: string): Promise<void> {
  const { status, text } = await callCluster(lockUrl(url, lock, 'revoke'), { body: {} })
  if (status !== 200) throw new Error(text)
}

// differential.release.test.ts compares all scenarios with flock. These two concern mutual exclusion.
t.test(
  'the processes that a command leaves behind finish before the next holder starts',
  { buffered: true },
  async (t) => {
    const chosen = scenarios.filter(({ title }) => title.endsWith('before the next holder starts'))
    t.equal(chosen.length, 2)
    for (const { title, script, outcome } of chosen)
      t.equal(
        await new Script(t, { tool: 'run', shell: 'bash', hasTerminal: false, url }, script).outcome(),
        outcome,
        title,
      )
  },
)

const asRoot = {
  skip: process.getuid?.() === 0 ? false : 'only root can start a process as another user',
  buffered: true,
}

t.test(
  'run names a process that it may not signal, and keeps a revoked lock until that process ends',
  asRoot,
  async (t) => {
    // Without CAP_KILL, root cannot signal the processes of other users, just as a user cannot signal those of sudo.
    const text = `FLAGS='--ttl 1m --grace 0' setpriv --bounding-set -kill lock a sh -c 'setpriv --reuid 65534 sh -c "echo \\$\\$; exec sleep 120" >job; true' 2>&1`
    const script = new Script(t, { tool: 'run', shell: 'bash', hasTerminal: false, url }, text)
    const job = await script.pidIn('job')
    t.teardown(() => isAlive(job) && process.kill(job, 'SIGKILL'))
    await revoke(script.lockName('a'))
    await script.printed(`cannot stop sleep (pid ${job})`)
    t.notOk(await isFree(url, script.lockName('a')))
    process.kill(job, 'SIGKILL')
    t.match(await script.outcome(), /no longer running.*exit 114$/)
    t.ok(await isFree(url, script.lockName('a')))
  },
)

const losses: Record<string, { flags: string; cause: (lock: string, run: number) => unknown }> = {
  'the lock is revoked': { flags: '--ttl 30s', cause: revoke },
  'run gets SIGTERM': { flags: '--ttl 10m', cause: (_, run) => process.kill(run, 'SIGTERM') },
}

for (const hasTerminal of [false, true]) {
  const setting = { tool: 'run', shell: 'bash', hasTerminal, url } as const
  const where = hasTerminal ? 'at a terminal' : 'without a terminal'

  for (const [loss, { flags, cause }] of Object.entries(losses))
    t.test(
      `if ${loss} ${where}, orphans and jobs under su end in time, and bystanders survive`,
      { buffered: true },
      async (t) => {
        const { script, run, bystanders, descendants } = await startWithBystanders(t, setting, `${flags} --grace 200ms`)
        await cause(script.lockName('a'), run)
        t.same((await nextGrant(url, script.lockName('a'), () => [...bystanders, ...descendants])).living, bystanders)
        script.create('finish')
        t.equal(await script.outcome(), 'continued, exit 0')
      },
    )

  t.test(
    `if run is killed ${where}, orphans and jobs under su end in time, and bystanders survive`,
    { buffered: true },
    async (t) => {
      const { script, run, bystanders, descendants } = await startWithBystanders(t, setting, '--ttl 10m')
      const watchdog = await until('run has a watchdog', async () => watchdogOf(run))
      process.kill(run, 'SIGKILL')
      await deathOf([watchdog, ...descendants])
      t.same(bystanders.filter(isAlive), bystanders)
      script.create('finish')
      t.equal(await script.outcome(), 'continued, exit 0')
    },
  )

  for (const [what, command] of [
    ['the command of a nested run', 'lock b signals'],
    ['a process that outlives its shell', `sh -c 'signals; true'`],
  ])
    for (const [loss, { flags, cause }] of Object.entries(losses))
      t.test(`if ${loss} ${where}, ${what} gets SIGTERM once`, { buffered: true }, async (t) => {
        const script = new Script(t, setting, `FLAGS='${flags} --grace 15s' lock a ${command}; true`)
        await script.ready()
        await cause(script.lockName('a'), await script.pidIn('a.pid'))
        await finishAfter(script, 'TERM')
        t.equal(await script.outcome(), 'got TERM, got WINCH, exit 0')
      })

  t.test(
    `Ctrl-C ${where} ends the wait for leftover processes, and stops the script`,
    { buffered: true },
    async (t) => {
      const text = `lock a sh -c 'trap "" INT; await finish & echo $$ >command'; echo continued`
      const script = new Script(t, setting, text)
      const command = await script.pidIn('command')
      await until('run has reaped the command', async () => !existsSync(`/proc/${command}`))
      // At a terminal, a Ctrl-C in the first milliseconds after the exit may have caused it, and counts as the command's.
      if (hasTerminal) await script.process.waitForOutput('for leftover processes')
      script.interrupt()
      t.equal(await script.outcome(), 'exit 130')
      t.match(
        script.process.out + script.process.err,
        /sent SIGTERM to leftover processes.*SIGINT stopped its leftover/s,
      )
    },
  )

  t.test(`Ctrl-C ${where} reaches a command that has created its own process group`, { buffered: true }, async (t) => {
    const script = new Script(t, setting, `lock a perl -e 'setpgrp; exec "signals"'`)
    await script.ready()
    script.interrupt()
    await finishAfter(script, 'INT')
    t.equal(await script.outcome(), 'got INT, got WINCH, exit 0')
  })
}

for (const order of [
  ['revoke', 'SIGTERM'],
  ['SIGTERM', 'revoke'],
  ['SIGHUP', 'revoke'],
] as const) {
  const isReload = order[0] === 'SIGHUP'
  t.test(
    `after ${order.join(' and ')}, elect ${isReload ? 'campaigns again' : 'exits'}`,
    { buffered: true },
    async (t) => {
      const name = order.join('-')
      const service = `trap 'n=$((n + 1)); echo signal $n' TERM HUP; echo started; until [ "$n" = 2 ]; do sleep 0.2; done`
      const elect = start(t, ['elect', '--grace', '15s', name, '--', 'sh', '-c', service], here)
      await elect.waitForOutput('started')
      for (const [index, step] of order.entries()) {
        if (step === 'revoke') await revoke(name)
        else elect.signal(step)
        await elect.waitForOutput(`signal ${index + 1}`)
      }
      if (isReload) await t.resolves(elect.waitForOutput('signal 2\nstarted'))
      else t.has(await elect.ended, { signal: 'SIGTERM', out: 'started\nsignal 1\nsignal 2\n' })
    },
  )
}
