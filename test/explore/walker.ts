// The child process of an exploration. It receives a model, sends progress reports, and exits if its parent goes away.
import { setImmediate } from 'node:timers/promises'
import { assert } from '../../src/base/assert.ts'
import { walkThrough } from './search.ts'
import type { Report } from './search.ts'
import { spaceOf } from './worlds.ts'
import type { World } from './worlds.ts'

export interface WalkRequest {
  readonly world: World
  readonly statesMax: number
  readonly secondsMax: number
}

export interface Word {
  readonly report: Report
  readonly isLast: boolean
}

const wordEveryMs = 1000

process.once('message', (request: WalkRequest) => void walk(request))
process.once('disconnect', () => process.exit())

async function walk({ world, statesMax, secondsMax }: WalkRequest): Promise<void> {
  let saidAt = performance.now()
  for (const walk = walkThrough(spaceOf(world), statesMax); ; await setImmediate()) {
    const { done, value: report } = walk.next()
    const isLast = done === true || report.seconds > secondsMax
    if (isLast || performance.now() - saidAt > wordEveryMs) {
      saidAt = performance.now()
      say({ report, isLast })
    }
    if (isLast) return process.disconnect()
  }
}

function say(word: Word): void {
  assert(process.send !== undefined, 'somebody listens')
  process.send(word)
}
