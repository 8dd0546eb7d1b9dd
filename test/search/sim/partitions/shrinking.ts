// Shrinks a failing schedule. fast-check would shrink each drawn value separately, and every attempt runs a cluster.
// This arbitrary shrinks the flat list of steps instead: it removes long runs of steps first, then single steps, and then
// simplifies what is left. That takes a few hundred attempts, and also takes episodes apart.
import { fc } from '../../../support/fast-check.ts'
import type { PartitionStep, Schedule, Step } from './schedule.ts'

/** A simpler schedule. Candidates are tried in the order of their ranks. */
interface Candidate {
  readonly rank: number
  readonly schedule: Schedule
}

const runLengths = [64, 32, 16, 8, 4, 2, 1]
/** More than the number of steps in any schedule. */
const ranksPerStage = 1000

export class ShrinkingSchedules extends fc.Arbitrary<Schedule> {
  readonly #source: fc.Arbitrary<Schedule>

  constructor(source: fc.Arbitrary<Schedule>) {
    super()
    this.#source = source
  }

  override generate(random: fc.Random, biasFactor: number | undefined): fc.Value<Schedule> {
    return new fc.Value(this.#source.generate(random, biasFactor).value, 0)
  }

  override canShrinkWithoutContext(_value: unknown): _value is Schedule {
    return false
  }

  /** The context is the rank of the last candidate that failed. Lower ranks have been tried, so they come last. */
  override shrink(schedule: Schedule, context: unknown): IteratorObject<fc.Value<Schedule>> {
    const candidates = candidatesFor(schedule)
    const isNext = ({ rank }: Candidate) => rank >= Number(context)
    const inOrder = [...candidates.filter(isNext), ...candidates.filter((candidate) => !isNext(candidate))]
    return inOrder.values().map((candidate) => new fc.Value(candidate.schedule, candidate.rank))
  }
}

function candidatesFor(schedule: Schedule): readonly Candidate[] {
  const stages = [
    ...runLengths.map((length) => withoutRuns(schedule, length)),
    withSimplerCluster(schedule),
    withJoinedPasses(schedule),
    withSimplerSteps(schedule),
  ]
  return stages.flatMap((schedules, stage) =>
    schedules.map((simpler, position) => ({ rank: stage * ranksPerStage + position, schedule: simpler })),
  )
}

/** Removes runs of this length, starting at the end, where the steps after the violation are. */
function withoutRuns(schedule: Schedule, length: number): Schedule[] {
  const { steps } = schedule
  const schedules = []
  for (let end = steps.length; end >= length; end -= length)
    schedules.push({ ...schedule, steps: steps.toSpliced(end - length, length) })
  return schedules
}

function withSimplerCluster(schedule: Schedule): Schedule[] {
  const { members, conditions, withSession } = schedule
  return [
    ...(members === 5 ? [{ ...schedule, members: 3 as const }] : []),
    ...conditions.map((_, position) => ({ ...schedule, conditions: conditions.toSpliced(position, 1) })),
    ...withSession.map((_, position) => ({ ...schedule, withSession: withSession.toSpliced(position, 1) })),
  ]
}

function withJoinedPasses(schedule: Schedule): Schedule[] {
  const { steps } = schedule
  return steps.flatMap((step, position) => {
    const next = steps[position + 1]
    if (!('ms' in step) || step.kind === 'pause' || next?.kind !== 'pass') return []
    return { ...schedule, steps: steps.toSpliced(position, 2, { kind: 'pass', ms: step.ms + next.ms }) }
  })
}

function withSimplerSteps(schedule: Schedule): Schedule[] {
  const { steps } = schedule
  return steps.flatMap((step, position) =>
    simplerThan(step).map((simpler) => ({ ...schedule, steps: steps.with(position, simpler) })),
  )
}

function simplerThan(step: Step): Step[] {
  if (step.kind === 'acquire' && step.holdMs !== null) return [{ ...step, holdMs: null }]
  if (step.kind === 'acquire' && !step.polls) return [{ ...step, polls: true }]
  if (step.kind === 'heal' && step.isReset) return [{ ...step, isReset: false }]
  if (step.kind !== 'partition') return []
  const plainSplit: Step[] = step.shape === 'leaderInMinority' ? [] : [{ ...step, shape: 'leaderInMinority' }]
  return [...plainSplit, ...withFewerConfined(step)]
}

function withFewerConfined(step: PartitionStep): Step[] {
  if (step.confined === 'holdersApart') return [{ ...step, confined: {} }]
  const entries = Object.entries(step.confined)
  return entries.map((_, position) => ({ ...step, confined: Object.fromEntries(entries.toSpliced(position, 1)) }))
}
