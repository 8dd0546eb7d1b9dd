// A lock table for testing the checks: it passes every applied entry to them. A test injects a violation by altering
// the outcomes that the checks see, or by modifying the table outside its log.
import { asClusterTime, asIndex } from '../../../../src/base/ids.ts'
import { apply } from '../../../../src/lockfsm/apply.ts'
import type { NumberedCommand } from '../../../../src/lockfsm/state/command.ts'
import type { Outcome, Result } from '../../../../src/lockfsm/state/outcome.ts'
import { Table } from '../../../modules/lockfsm/table.ts'
import { LifetimeChecks } from './lifetimes.ts'
import type { AppliedEntry } from './lifetimes.ts'

export class ObservedTable extends Table {
  readonly lifetimes = new LifetimeChecks()
  /** All entries so far, as the checks saw them. */
  readonly entries: AppliedEntry[] = []
  /** Transforms the outcomes of later entries before the checks see them. */
  alterOutcomes: (outcomes: readonly Outcome[]) => readonly Outcome[] = (outcomes) => outcomes
  /** Called for every entry. */
  watch: (entry: AppliedEntry) => void = () => {}

  override entry(time: number | null, commands: readonly NumberedCommand[]): readonly Outcome[] {
    const { state } = this
    const outcomes = apply(state, { time: asClusterTime(time ?? state.time), commands })
    const index = asIndex(this.entries.length + 1)
    const shown = { state, index, time: state.time, commands, outcomes: this.alterOutcomes(outcomes), at: state.time }
    this.entries.push(shown)
    this.lifetimes.applied(shown)
    this.watch(shown)
    return outcomes
  }

  /** Transforms every later result with `change` before the checks see it. */
  alterResults(change: (result: Result) => Result): void {
    this.alterOutcomes = (outcomes) => outcomes.map(({ to, result }) => ({ to, result: change(result) }))
  }
}
