// The clock of a seed, and a record of what happened when.
import { setTimeout as sleep } from 'node:timers/promises'

export interface Note {
  readonly atMs: number
  readonly text: string
}

export class Timeline {
  readonly notes: Note[] = []
  readonly #startedAt: number

  constructor(startedAt: number) {
    this.#startedAt = startedAt
  }

  get nowMs(): number {
    return performance.now() - this.#startedAt
  }

  reach(atMs: number, signal?: AbortSignal): Promise<void> {
    return sleep(Math.max(0, atMs - this.nowMs), undefined, { signal })
  }

  note(text: string): void {
    this.notes.push({ atMs: this.nowMs, text })
  }
}

export function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`
}

/** Returns one line for each note, in the order of time. */
export function formatNotes(notes: readonly Note[]): string[] {
  return notes.toSorted((a, b) => a.atMs - b.atMs).map(({ atMs, text }) => `${seconds(atMs).padStart(9)}  ${text}`)
}
