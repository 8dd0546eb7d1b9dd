// The worker thread that runs seeds of the multiplexed-connection simulation (see runner/workers.ts).
import { parentPort, workerData } from 'node:worker_threads'
import { assert } from '../../../../src/base/assert.ts'
import type { SeedOptions, Verdict } from '../runner/workers.ts'
import { CallsSeedFailed, runCallsSeed } from './run.ts'
import type { CallsRun } from './run.ts'
import { SharedServers } from './servers.ts'

assert(parentPort !== null, 'this module runs in a worker thread')
const port = parentPort
const { twice }: SeedOptions = workerData
const servers = new SharedServers()

port.on('message', (seed: number) => void play(seed).then((verdict) => port.postMessage(verdict)))

async function play(seed: number): Promise<Verdict<CallsRun>> {
  try {
    return { kind: 'passed', seed, result: await runCallsSeed(seed, servers, { twice }) }
  } catch (error) {
    if (!(error instanceof CallsSeedFailed)) throw error
    return { kind: 'failed', seed, message: error.message }
  }
}
