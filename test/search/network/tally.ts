// Counts what the histories of one client have really reached, so that a passing search shows what it has tested.
import { faults } from './plan.ts'
import type { ClientName } from './plan.ts'

const counts = [
  'histories',
  'histories with a session',
  'failed histories',
  'bursts',
  'calls in bursts',
  'verified releases',
  'waiting acquires',
  'forced reconnections',
  'losses after a cut-off',
  'expiries during a release',
  ...faults,
] as const
const maximums = [
  'slowest acquire, ms',
  'slowest release, ms',
  'descriptors, % of limit',
  'threads, % of limit',
  'latest network change, ms',
] as const

export type Count = (typeof counts)[number]
export type Maximum = (typeof maximums)[number]

export class Tally {
  readonly #values = new Map<Count | Maximum, number>()

  add(count: Count, amount = 1): void {
    this.#values.set(count, this.get(count) + amount)
  }

  recordMax(maximum: Maximum, value: number): void {
    this.#values.set(maximum, Math.max(this.get(maximum), Math.round(value)))
  }

  get(row: Count | Maximum): number {
    return this.#values.get(row) ?? 0
  }
}

/** Returns the lines of a table with one column for each client. */
export function formatTallies(tallies: ReadonlyMap<ClientName, Tally>): string[] {
  const line = (title: string, cells: readonly (string | number)[]): string =>
    title.padEnd(28) + cells.map((cell) => String(cell).padStart(9)).join('')
  const rows = [...counts, ...maximums].map((row) => {
    const title = faults.some((fault) => fault === row) ? `tried ${row} endpoints` : row
    const cells = [...tallies.values()].map((tally) => tally.get(row))
    return line(title, cells)
  })
  return [line('clients', [...tallies.keys()]), ...rows]
}
