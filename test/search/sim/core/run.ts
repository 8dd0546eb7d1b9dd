// Runs one seed of the search of the Raft core, replays a history, and shrinks one that fails. The checks are those of the world
// of Raft cores (support/raft), and run after every step.
import { asError } from '../../../../src/base/assert.ts'
import { asNodeId, asTerm } from '../../../../src/base/ids.ts'
import { rethrowHarnessError } from '../../../support/harness-error.ts'
import { printEffect, printMessage } from '../../../support/raft/print.ts'
import { createWorld, memberOf } from '../../../support/raft/world.ts'
import type { World, WorldEvent } from '../../../support/raft/world.ts'
import { createRandom } from '../../../support/random.ts'
import { act } from './actions.ts'
import { drawCoreScenario } from './scenario.ts'
import type { CoreScenario } from './scenario.ts'
import { Scheduler } from './scheduler.ts'
import type { Situations } from './situations.ts'
import { formatHistory, playStep } from './steps.ts'
import type { Step } from './steps.ts'

export interface CoreRun {
  readonly world: World
  /** After a violation, the last step is the one that caused it. */
  readonly steps: readonly Step[]
  readonly violation: string | null
}

export function scenarioOf(seed: number): CoreScenario {
  return drawCoreScenario(createRandom(`${seed}/scenario`))
}

export function runCoreSeed(seed: number, situations?: Situations): CoreRun {
  const scenario = scenarioOf(seed)
  const world: World = worldOf(scenario, (event) => {
    scheduler.observe(event)
    situations?.observe(world, event)
  })
  const scheduler = new Scheduler(world, scenario, createRandom(`${seed}/steps`))
  try {
    scheduler.run(() => act(scheduler, scenario))
    if (scenario.keepsQuorum) scheduler.play('recover', memberOf(world, asNodeId('n1')))
    return { world, steps: scheduler.steps, violation: null }
  } catch (error) {
    rethrowHarnessError(error, `seed ${seed} of the Raft core`)
    return { world, steps: scheduler.steps, violation: asError(error).message }
  }
}

/** Plays the steps up to the first violation. `log` receives each step, followed by its effects. */
export function replay(scenario: CoreScenario, steps: readonly Step[], log?: (line: string) => void): CoreRun {
  const world = worldOf(scenario, (event) => log && logEvent(event, log))
  for (const [position, step] of steps.entries()) {
    log?.(formatHistory([step]))
    try {
      playStep(world, scenario, step)
    } catch (error) {
      rethrowHarnessError(error, `step ${position + 1} of a history`)
      return { world, steps: steps.slice(0, position + 1), violation: asError(error).message }
    }
  }
  return { world, steps, violation: null }
}

/** Delta debugging: removes steps for as long as the same check fails. */
export function shrinkHistory(failed: CoreRun, play: (steps: readonly Step[]) => CoreRun): CoreRun {
  const checkOf = ({ violation }: CoreRun): string | undefined => violation?.replaceAll(/\d+/g, '')
  let shortest = failed
  const attempt = (steps: readonly Step[]): void => {
    const run = play(steps)
    if (checkOf(run) === checkOf(failed)) shortest = run
  }
  for (let before = Infinity; shortest.steps.length < before;) {
    before = shortest.steps.length
    for (const kind of new Set(shortest.steps.map(kindOf)))
      attempt(shortest.steps.filter((step) => kindOf(step) !== kind))
    for (let size = before >> 1; size >= 1; size = Math.floor(size / 1.5)) {
      for (let from = shortest.steps.length - size; from >= 0; from -= Math.ceil(size / 2))
        attempt(shortest.steps.toSpliced(from, size))
    }
  }
  return shortest
}

function kindOf({ kind, member, peer, message }: Step): string {
  return `${kind} ${member} ${peer} ${message}`
}

function worldOf(scenario: CoreScenario, watch: (event: WorldEvent) => void): World {
  const { initialMembers, options, isThorough } = scenario
  const members = memberIds.slice(0, scenario.members).map((id) => {
    const timeouts = createRandom(id)
    return { id, random: () => timeouts.next(), stored: { term: asTerm(0), votedFor: null, entries: [] } }
  })
  return createWorld({ members, initialMembers, options, isThorough, networkMs: 1, diskMs: null, watch })
}

const memberIds = ['n1', 'n2', 'n3', 'n4', 'n5'].map(asNodeId)

function logEvent(event: WorldEvent, log: (line: string) => void): void {
  if (event.kind === 'given' && event.happening.kind === 'message')
    log(`    ${event.member.id} receives ${printMessage(event.happening.message)}`)
  if (event.kind !== 'effect') return
  const printed = printEffect(event.effect)
  if (printed !== null) log(`    ${event.member.id} ${printed.text}`)
}
