// The worker thread of the simulator: it receives seeds, runs them and posts a verdict for each.
import { parentPort, workerData } from 'node:worker_threads'
import { assert } from '../../../../src/base/assert.ts'
import type { SeedOptions, Verdict } from './workers.ts'
import { runSeed, runTwice, SeedFailed } from './run.ts'

assert(parentPort !== null, 'this module runs in a worker thread')
const port = parentPort
const { twice, ...options }: SeedOptions = workerData

port.on('message', (seed: number) => port.postMessage(play(seed)))

function play(seed: number): Verdict {
  try {
    return { kind: 'passed', seed, result: twice ? runTwice(seed, options) : runSeed(seed, options) }
  } catch (error) {
    if (!(error instanceof SeedFailed)) throw error
    return { kind: 'failed', seed, message: error.message }
  }
}
