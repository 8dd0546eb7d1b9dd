// Two Python workers share four shards and a job that runs every two seconds. One is stopped, and the other takes over.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { startProgram } from '../processes.js'

// An application would install the package instead.
process.env.PYTHONPATH = join(import.meta.dirname, '../../clients/python/src')
const workers = ['anna', 'berta'].map((name) => startProgram(import.meta.dirname, 'worker.py', name))

const messagesOf = (worker, key) => worker.said.filter((message) => key in message)
/** Waits until the worker runs this many shards. */
const runs = (worker, count) =>
  worker.heard(() => messagesOf(worker, 'started').length - messagesOf(worker, 'stopped').length === count)

const [leaving, staying] = workers
await Promise.all(workers.map((worker) => runs(worker, 2)))
console.log(`stopping ${leaving.name}`)
leaving.kill('SIGTERM')
await runs(staying, 4)
await staying.heard(() => messagesOf(staying, 'run').length >= 2)
staying.kill('SIGTERM')
assert.deepEqual(await Promise.all(workers.map(({ ended }) => ended)), [0, 0])

const names = workers.flatMap((worker) => messagesOf(worker, 'run').map(({ run }) => run))
console.log(`${staying.name} took over all 4 shards, and the job ran for ${new Set(names).size} scheduled times`)
