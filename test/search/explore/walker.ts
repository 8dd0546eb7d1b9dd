// The child process of an exploration. It receives a model, sends progress reports, and exits if its parent goes away.
import { setImmediate } from 'node:timers/promises'
import { assert } from '../../../src/base/assert.ts'
import { createRandom } from '../../support/random.ts'
import { afterRandomWalk, exploreInSteps } from './search.ts'
import type { Report } from './search.ts'
import { spaceOf } from './models.ts'
import type { Model } from './models.ts'

export interface ExplorationRequest {
  readonly world: Model
  readonly statesMax: number
  readonly secondsMax: number
  /** Starts the exploration after a random walk. */
  readonly seed?: string | undefined
}

export interface ProgressMessage {
  readonly report: Report
  readonly isLast: boolean
}

const reportEveryMs = 1000

process.once('message', (request: ExplorationRequest) => void walk(request))
process.once('disconnect', () => process.exit())

async function walk({ world, statesMax, secondsMax, seed }: ExplorationRequest): Promise<void> {
  const whole = spaceOf(world)
  const { space, script } =
    seed === undefined ? { space: whole, script: [] } : afterRandomWalk(whole, createRandom(seed))
  let saidAt = performance.now()
  for (const walk = exploreInSteps(space, statesMax); ; await setImmediate()) {
    const { done, value: report } = walk.next()
    const isLast = done === true || report.seconds > secondsMax
    if (isLast || performance.now() - saidAt > reportEveryMs) {
      saidAt = performance.now()
      const violation = report.violation && { ...report.violation, script: [...script, ...report.violation.script] }
      say({ report: { ...report, violation }, isLast })
    }
    if (isLast) return process.disconnect?.()
  }
}

function say(word: ProgressMessage): void {
  assert(process.send !== undefined, 'somebody listens')
  process.send(word)
}
