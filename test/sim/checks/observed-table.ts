// A lock table that shows every entry to the checks as it is applied, for the tests of the checks. A test changes what
// they are shown, or changes the table behind the back of its log, and only the check under test sees it.
import { asClusterTime, asIndex } from '../../../src/base/ids.ts'
import { apply } from '../../../src/lockfsm/apply.ts'
import type { NumberedCommand } from '../../../src/lockfsm/state/command.ts'
import type { Outcome, Result } from '../../../src/lockfsm/state/outcome.ts'
import { Table } from '../../lockfsm/table.ts'
import { LifetimeChecks } from './lifetimes.ts'
import type { AppliedEntry } from './lifetimes.ts'

export class ObservedTable extends Table {
  readonly lives = new LifetimeChecks()
  /** All entries so far, as they were shown. */
  readonly entries: AppliedEntry[] = []
  /** What the checks are shown of the outcomes of the next entries. */
  retell: (outcomes: readonly Outcome[]) => readonly Outcome[] = (outcomes) => outcomes
  /** Called for every entry. */
  watch: (entry: AppliedEntry) => void = () => {}

  override entry(time: number | null, commands: readonly NumberedCommand[]): readonly Outcome[] {
    const { state } = this
    const outcomes = apply(state, { time: asClusterTime(time ?? state.time), commands })
    const index = asIndex(this.entries.length + 1)
    const shown = { state, index, time: state.time, commands, outcomes: this.retell(outcomes), at: state.time }
    this.entries.push(shown)
    this.lives.applied(shown)
    this.watch(shown)
    return outcomes
  }

  /** From now on every result is shown as `change` returns it. */
  retellResults(change: (result: Result) => Result): void {
    this.retell = (outcomes) => outcomes.map(({ to, result }) => ({ to, result: change(result) }))
  }
}
