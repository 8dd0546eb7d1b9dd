// Counts how many schedules have reached each shape and situation, on three and on five nodes.
import type { Schedule } from './schedule.ts'
import { shapeLabels, situationLabels } from './situations.ts'
import type { Situation } from './situations.ts'

const labels = Object.entries({ ...shapeLabels, ...situationLabels }) as [Situation, string][]
const clusterSizes = [3, 5] as const

export class Coverage {
  readonly #runs: { readonly members: number; readonly situations: ReadonlySet<Situation> }[] = []

  add({ members }: Schedule, situations: ReadonlySet<Situation>): void {
    this.#runs.push({ members, situations })
  }

  get schedules(): number {
    return this.#runs.length
  }

  /** The fraction of all schedules that have reached a situation. */
  shareOf(situation: Situation): number {
    return this.#runs.filter(({ situations }) => situations.has(situation)).length / this.#runs.length
  }

  /** The cells of the table that no schedule has reached. */
  get unreached(): readonly string[] {
    return labels.flatMap(([situation, label]) =>
      clusterSizes
        .filter((size) => isPossible(size, situation) && this.#count(size, situation) === 0)
        .map((size) => `${label}, on ${size} nodes`),
    )
  }

  get table(): readonly string[] {
    const labelWidth = Math.max(...labels.map(([, label]) => label.length))
    const row = (label: string, cellOf: (size: number) => string | number) =>
      label.padEnd(labelWidth) + clusterSizes.map((size) => `${cellOf(size)}`.padStart(9)).join('')
    return [
      row('Schedules', (size) => `${size} nodes`),
      row('All', (size) => this.#count(size)),
      ...labels.map(([situation, label]) =>
        row(label, (size) => (isPossible(size, situation) ? this.#count(size, situation) : '-')),
      ),
    ]
  }

  #count(size: number, situation?: Situation): number {
    const ofSize = this.#runs.filter(({ members }) => members === size)
    return ofSize.filter(({ situations }) => situation === undefined || situations.has(situation)).length
  }
}

function isPossible(size: number, situation: Situation): boolean {
  return situation !== 'twoAndThree' || size === 5
}
