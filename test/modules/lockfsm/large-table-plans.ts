// Draws the plans of large tables. They are apart from the tables, because fast-check would slow down the step counter.
import { fc } from '../../support/fast-check.ts'
import { partNames } from './large-tables.ts'
import type { Plan } from './large-tables.ts'

export const anyPlan: fc.Arbitrary<Plan> = fc.record({
  parts: fc.shuffledSubarray(partNames, { minLength: 1 }),
  nameOrder: fc.shuffledSubarray(partNames, { minLength: partNames.length }),
})

/** Has every part. The many withheld scopes come first by name, so every backlog lies behind them. */
export const fullPlan: Plan = { parts: partNames, nameOrder: partNames }

/** The backoffs end while the indexes that each of them must search are large, and no other trigger is as costly. */
export const backoffsPlan: Plan = { parts: ['backoffs', 'pauses', 'sessions'], nameOrder: partNames }
