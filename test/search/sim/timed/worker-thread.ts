// The worker thread of a timed search: it receives turns, and posts the violation of each, or null.
import { parentPort } from 'node:worker_threads'
import { assert } from '../../../../src/base/assert.ts'
import { searches } from './searches.ts'
import type { SearchName, SeedRunner } from './searches.ts'
import type { Turn } from './turns.ts'

assert(parentPort !== null, 'this module runs in a worker thread')
const port = parentPort
const runners = new Map<SearchName, SeedRunner>()

port.on('message', (turn: Turn) => void play(turn).then((violation) => port.postMessage(violation)))

async function play({ search, seed }: Turn): Promise<string | null> {
  const runSeed = runners.get(search) ?? (await searches[search]({ shrinks: true }))
  runners.set(search, runSeed)
  return runSeed(seed)
}
