// The optional behaviors of simulated clients, each with its usual probability. A dense scenario turns some of them off and makes
// others frequent, because a bug that needs three of them at once would otherwise hardly ever meet them.
import type { Random } from '../../../support/random.ts'

export const usualHabits = {
  /** A client reads at any node as soon as an entry is committed, when most nodes do not have it yet. */
  readAfterCommit: 0.1,
  // ---- of a job
  multiLock: 0.1,
  redisKey: 0.12,
  break: 0.03,
  revoke: 0.06,
  pause: 0.02,
  misuseToken: 0.02,
  operate: 0.02,
  // ---- of a request
  sharedMode: 0.5,
  minHold: 0.2,
  maxHold: 0.05,
  lockDelay: 0.03,
  jobRun: 0.25,
  /** The client disconnects while its request is on its way to the log. */
  hangUp: 0.05,
  /** The request is sent again long after its response. */
  lateRetry: 0.08,
  // ---- of a holder
  secondLock: 0.3,
  proclaim: 0.1,
  downgrade: 0.1,
  /** It renews at once, with a longer or a shorter TTL. */
  changeTtl: 0.1,
  idle: 0.15,
  hang: 0.15,
  die: 0.05,
} as const

export type Habit = keyof typeof usualHabits
export type Habits = Readonly<Record<Habit, number>>

export function drawHabits(random: Random): Habits {
  const habits: Record<Habit, number> = { ...usualHabits }
  for (const habit of Object.keys(habits) as Habit[]) {
    const usual = usualHabits[habit]
    habits[habit] = random.pick([0, 0, usual, Math.min(0.6, 4 * usual)])
  }
  // One kind of work may dominate, so that its jobs compete with each other.
  if (random.chance(0.5))
    habits[random.pick(['redisKey', 'redisKey', 'multiLock', 'sharedMode', 'jobRun'] as const)] = 0.85
  return habits
}
