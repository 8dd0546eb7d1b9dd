// Three workers share six partitions. One is killed, and another is paused for longer than its TTL and then resumed. The
// partitions are rebalanced each time, and every item is processed exactly once, in order.
import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startProgram } from '../processes.js'

const partitions = 6
const directory = mkdtempSync(join(tmpdir(), 'holdfast-example-'))
const workers = ['anna', 'berta', 'clara'].map((name) =>
  startProgram(import.meta.dirname, 'worker.js', name, directory, String(partitions)),
)

/** Waits until the worker runs this many partitions. */
function runs(worker, count) {
  const times = (key) => worker.said.filter((line) => key in line).length
  return worker.heard(() => times('started') - times('stopped') === count)
}

try {
  const [victim, sleeper, last] = workers
  await Promise.all(workers.map((worker) => runs(worker, 2)))
  console.log(`killing ${victim.name}`)
  victim.kill('SIGKILL')
  await Promise.all([runs(sleeper, 3), runs(last, 3)])
  console.log(`pausing ${sleeper.name} until ${last.name} has taken over`)
  sleeper.kill('SIGSTOP')
  await runs(last, 6)
  sleeper.kill('SIGCONT')
  await runs(last, 3)
  await runs(sleeper, 3)
  for (const worker of workers) worker.kill('SIGTERM')
  await Promise.all(workers.map(({ ended }) => ended))
  for (let number = 0; number < partitions; number++) {
    const items = JSON.parse(readFileSync(join(directory, `partition-${number}.json`), 'utf8'))
    assert.ok(items.every(({ item }, index) => item === index))
    const turns = items.map(({ by }) => by).filter((by, index, all) => by !== all[index - 1])
    console.log(`partition-${number}: ${turns.join(', then ')}`)
  }
} finally {
  for (const worker of workers) worker.kill('SIGKILL')
  rmSync(directory, { recursive: true, force: true })
}
