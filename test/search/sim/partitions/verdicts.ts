// Adds up what the schedules of a search have shown, and gives each property its own verdict: it holds, it is violated, or
// it is skipped because no schedule had a case for it.
import type { Test } from 'tap'
import { properties } from './checker.ts'
import type { PropertyName } from './checker.ts'
import type { Criteria, Run } from './run.ts'

const internalStatement = "The simulator's internal checks of Raft, the disks and the lock table hold."

export class Verdicts {
  readonly #criteria: Criteria
  readonly #cases = new Map<PropertyName, number>()
  readonly #violated = new Set<PropertyName>()
  #hasInternalError = false

  constructor(criteria: Criteria) {
    this.#criteria = criteria
  }

  add({ judgments, internalError }: Run): void {
    for (const { property, cases, violation } of judgments) {
      this.#cases.set(property, (this.#cases.get(property) ?? 0) + cases)
      if (violation !== null) this.#violated.add(property)
    }
    if (internalError !== null) this.#hasInternalError = true
  }

  get violated(): readonly PropertyName[] {
    return [...this.#violated]
  }

  /** The properties for which no schedule has had a case. */
  get unjudged(): readonly PropertyName[] {
    return this.#criteria.properties.filter((property) => (this.#cases.get(property) ?? 0) === 0)
  }

  report(t: Test): void {
    for (const property of this.#criteria.properties) {
      const { statement } = properties[property]
      const cases = this.#cases.get(property) ?? 0
      if (this.#violated.has(property)) t.fail(statement, { diagnostic: false })
      else if (cases === 0) t.pass(statement, { skip: 'no schedule had a case for it' })
      else t.pass(`${statement} Cases: ${cases}`)
    }
    if (this.#hasInternalError) t.fail(internalStatement, { diagnostic: false })
    else if (this.#criteria.isClientsOnly) t.pass(internalStatement, { skip: '--clients-only turns them off' })
    else t.pass(internalStatement)
  }
}
