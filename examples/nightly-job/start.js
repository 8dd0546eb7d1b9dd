// Four machines schedule the same nightly job. The first to run it is killed, the next in the queue completes the run,
// and the others skip it.
import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { LockClient } from 'holdfast/client'
import { endpoints } from '../endpoints.js'
import { startProgram } from '../processes.js'

const folder = mkdtempSync(join(tmpdir(), 'holdfast-example-'))
const report = join(folder, 'reports.txt')
// Use a new job name each time, because a cluster that already completed today's run would skip it.
const job = `nightly-report/${basename(folder)}`
// Pick a time zone far from 02:30, so that no second run becomes due during the example.
const timeZone = new Date().getUTCHours() < 12 ? 'Asia/Tokyo' : 'Europe/Berlin'
const client = new LockClient({ endpoints })
// A short backoff keeps the example quick.
const retryMs = '500'
const machines = [1, 2, 3, 4].map((number) =>
  startProgram(import.meta.dirname, 'scheduler.js', `host-${number}`, job, timeZone, report, retryMs),
)
const firstToSay = (word) => Promise.any(machines.map((one) => one.heard((line) => word in line).then(() => one)))
try {
  await Promise.all(machines.map((one) => one.heard((line) => 'next' in line)))
  const first = await firstToSay('began')
  const { began } = await first.heard((line) => 'began' in line)
  first.kill('SIGKILL')
  console.log(`${first.name} is killed`)

  const second = await firstToSay('finished')
  const { run } = await client.once(job, began, () => assert.fail('a latecomer runs it again'))
  assert.deepEqual([run.state, run.attempt, run.owner], ['done', 2, second.name])
  const lines = readFileSync(report, 'utf8').trim().split('\n')
  assert.equal(lines.length, 1)
  console.log(`the job ran once to its end: ${lines[0]}`)
} finally {
  for (const machine of machines) machine.kill('SIGTERM')
  await Promise.all([client.close(), ...machines.map(({ ended }) => ended)])
  rmSync(folder, { recursive: true, force: true })
}
