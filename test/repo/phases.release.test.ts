// Tests how the runner treats the phases: which jobs run alone, and which it stalls.
import t from 'tap'
import type { Test } from 'tap'
import { execFile, spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { root } from '../support/checkout.ts'

const { groupsOf } = await import(join(root, 'scripts/test/files.mjs'))

/** Runs one test file with each of these bodies in its phase, with frequent stalls. Returns the output. */
async function runStalled(t: Test, jobs: readonly { phase: string; body: string }[]): Promise<string> {
  const imports = "import t from 'tap'; import * as fs from 'node:fs'; import { spawn } from 'node:child_process'"
  const directory = t.testdir(Object.fromEntries(jobs.map(({ body }, at) => [`${at}.mjs`, `${imports}\n${body}`])))
  const groups = jobs.map(({ phase }, at) => ({ name: phase, phase, files: [join(directory, `${at}.mjs`)] }))
  const program = `
    import { runSuites } from './scripts/test/runner.mjs'
    await runSuites(${JSON.stringify(groups)}, { required: [], coverage: null, stalls: { seed: '1', everySeconds: 2 } })`
  return (await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], { cwd: root })).stdout
}

t.test('the name of a file decides its tier and phase, and its directory decides its suite', async (t) => {
  const placeOf = (file: string) =>
    groupsOf([`test/${file}.test.ts`]).map(({ name, tier, phase }: Record<string, string>) => [name, tier, phase])
  t.strictSame(placeOf('modules/redis/lua'), [['unit', 'quick', 'in-process']])
  t.strictSame(placeOf('modules/redis/lua.slow'), [['slow-unit', 'long', 'in-process']])
  t.strictSame(placeOf('modules/redis/lua.process'), [['redis', 'long', 'processes']])
  t.strictSame(placeOf('modules/cli/flock/loss.deadline'), [['flock', 'long', 'deadlines']])
  t.strictSame(placeOf('system/released/upgrade.release'), [['released', 'release', 'processes']])
  t.strictSame(placeOf('new/loss.lease.release'), [['processes', 'release', 'leases']])
  t.strictSame(placeOf('new/loss.deadline.release'), [['processes', 'release', 'deadlines']])
  for (const file of ['search/sim/smoke', 'search/sim/seeds.slow', 'search/sim/seeds.release'])
    t.equal(placeOf(file)[0][0], 'sim')
  t.throws(() => placeOf('modules/cli/run.proces'), { message: /unknown suffix "proces"/ })
})

t.test('a stall stops orphans too, and does not continue a process that the test has stopped', async (t) => {
  const body = `
    const stopped = spawn('sleep', ['600'])
    stopped.kill('SIGSTOP')
    // The shell ends at once. Its orphan keeps the pipe open until it has been continued.
    const orphan = "(trap 'exit' CONT; while :; do sleep 0.1; done) &"
    await new Promise((resolve) => spawn('bash', ['-c', orphan]).on('close', resolve))
    t.match(fs.readFileSync('/proc/' + stopped.pid + '/status', 'utf8'), /^State:\\s+T/m)
    stopped.kill('SIGKILL')
    t.fail('to see the report')`
  const output = await runStalled(t, [{ phase: 'processes', body }])
  t.match(output, /^With --stall 1, its process was stopped after [\d.]+(, [\d.]+)* s\.$/m)
  t.match(output, /^1 passed, 1 failed$/m)
})

t.test('a run that ends during a stall leaves no process stopped', async (t) => {
  const job = spawn('sleep', ['600'])
  t.teardown(() => job.kill('SIGKILL'))
  const program = `
    import { readFileSync } from 'node:fs'
    import { stallRepeatedly } from './scripts/test/stalls.mjs'
    stallRepeatedly({ pid: ${job.pid}, id: 'own', name: '' }, { seed: '1', everySeconds: 0.01 }, new AbortController().signal)
    setInterval(() => /^State:.T/m.test(readFileSync('/proc/${job.pid}/status', 'utf8')) && process.exit(), 10)`
  await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], { cwd: root })
  t.notMatch(readFileSync(`/proc/${job.pid}/status`, 'utf8'), /^State:\s+T/m)
})

t.test('tests of deadlines run after all others, one at a time and without stalls', async (t) => {
  const log = join(t.testdirName, 'log')
  const job = (phase: string, more = '') => ({
    phase,
    body: `
      fs.appendFileSync(${JSON.stringify(log)}, 'start ${phase}\\n')
      await new Promise((resolve) => setTimeout(resolve, 300))
      fs.appendFileSync(${JSON.stringify(log)}, 'end ${phase}\\n')
      t.pass(); ${more}`,
  })
  // A failure reports its stalls. This one outlasts the longest possible time between two of them.
  const outlastsStalls = "await new Promise((resolve) => setTimeout(resolve, 4000)); t.fail('to see the report')"
  const output = await runStalled(t, [job('deadlines', outlastsStalls), job('deadlines'), job('processes')])
  t.strictSame(
    readFileSync(log, 'utf8').trim().split('\n'),
    ['processes', 'deadlines', 'deadlines'].flatMap((phase) => [`start ${phase}`, `end ${phase}`]),
  )
  t.match(output, /^3 passed, 1 failed$/m)
  t.notMatch(output, /With --stall/)
})

t.test('tests of leases run side by side, but beside no other test and without stalls', async (t) => {
  const log = join(t.testdirName, 'log')
  const job = (phase: string, work = '') => ({
    phase,
    body: `
      const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms))
      const started = () => fs.readFileSync(${JSON.stringify(log)}, 'utf8').split('start leases').length - 1
      fs.appendFileSync(${JSON.stringify(log)}, 'start ${phase}\\n')
      ${work}
      fs.appendFileSync(${JSON.stringify(log)}, 'end ${phase}\\n')
      t.pass()`,
  })
  // Each job waits until all have started, and then outlasts the longest possible time between two stalls.
  const count = Math.min(availableParallelism(), 2)
  const meet = `while (started() < ${count}) await pause(20); await pause(4000); t.fail('to see the report')`
  const leases = Array.from({ length: count }, () => job('leases', meet))
  const output = await runStalled(t, [job('deadlines'), ...leases, job('processes')])
  t.strictSame(readFileSync(log, 'utf8').trim().split('\n'), [
    ...['start processes', 'end processes'],
    ...leases.map(() => 'start leases'),
    ...leases.map(() => 'end leases'),
    ...['start deadlines', 'end deadlines'],
  ])
  t.match(output, /to see the report/)
  t.notMatch(output, /With --stall/)
})
