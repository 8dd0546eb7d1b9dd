// Evaluates cron expressions in a process that cannot start another thread, as at a container's limit of processes.
import t from 'tap'
import { spawnSync } from 'node:child_process'
import { fromRoot } from '../../support/checkout.ts'

const program = `
const { execFileSync } = require('node:child_process')
import(process.argv[1]).then(async ({ CronThread }) => {
  const thread = new CronThread({ log: { warn() {}, error() {} } })
  const ask = async (cron) => {
    const question = { job: 'report', cron, timeZone: 'Europe/Berlin', now: 18e11, history: { runs: [], isPartial: false } }
    const answer = await thread.ask(question, { identity: cron, isWaiting: () => true })
    console.log(answer.problem?.code ?? 'answered')
  }
  const alive = setInterval(() => {}, 1000)
  await ask('@daily')
  // The limit does not apply to root.
  if (process.getuid() === 0) process.setuid(65534)
  execFileSync('prlimit', ['--pid', String(process.pid), '--nproc=1'])
  for (const cron of ['@hourly', '* * 2 * 3 SUNL', '@weekly']) await ask(cron)
  clearInterval(alive)
})`

const skip = process.platform !== 'linux' && 'prlimit needs Linux'

t.test('at a thread limit, calls are answered or rejected, and the process survives', { skip }, async (t) => {
  const args = ['-e', program, fromRoot('src/service/workers/cron-thread.ts')]
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8', timeout: 60_000 })
  t.same([status, stdout.trim().split('\n')], [0, ['answered', 'answered', 'overloaded', 'overloaded']], stderr)
})
