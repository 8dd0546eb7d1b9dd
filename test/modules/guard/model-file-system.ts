// A model file system in which simulated processes take atomic steps in a random order. A directory listing may or may
// not include a concurrent change. A process may die before any step. A power failure keeps or loses each unsynced
// change.
import { basename, dirname, join } from 'node:path'
import type { Content, FileSystem } from '../../../src/guard/file-system.ts'

/** Returns the test's next random non-negative integer, or 0 once they are used up. */
export type Draws = () => number

interface Change {
  readonly folders: readonly string[]
  readonly apply: (files: Map<string, string>) => void
}

interface Listing {
  readonly folder: string
  readonly uncertain: Set<string>
}

interface Step {
  readonly process: string
  readonly take: () => void
}

export class ModelDisk {
  #files = new Map<string, string>()
  #durable = new Map<string, string>()
  #unsynced: Change[] = []
  readonly #listings = new Set<Listing>()
  #waiting: Step[] = []
  readonly #draws: Draws
  /** The contents that were renamed into place, in order. */
  readonly landed: string[] = []

  constructor(draws: Draws) {
    this.#draws = draws
  }

  content(path: string): string | undefined {
    return this.#files.get(path)
  }

  names(folder: string): string[] {
    return [...this.#files.keys()].filter((path) => dirname(path) === folder).map((path) => basename(path))
  }

  /** Returns the file system as one process sees it. Each operation waits until `run` schedules it. */
  folder(process: string): FileSystem {
    const step = <Result>(take: () => Result): Promise<Result> =>
      new Promise((resolve) => this.#waiting.push({ process, take: () => resolve(take()) }))
    return {
      list: async (folder) => {
        const reading = { folder, uncertain: new Set<string>() }
        await step(() => this.#listings.add(reading))
        return step(() => this.#finishListing(reading))
      },
      touch: (path) => step(() => this.#touch(path)),
      create: (path, content) => step(() => this.#set(path, textOf(content))),
      remove: (path) => step(() => this.#remove(path)),
      rename: (names) => step(() => this.#rename(names)),
      sync: (folder) => step(() => this.#sync(folder)),
    }
  }

  /** Takes steps in random order until none is left. `fate` may kill a process before its step, or end the run. */
  async run(fate: () => 'go' | 'die' | 'stop'): Promise<void> {
    for (let last = ''; ;) {
      await new Promise((resolve) => setImmediate(resolve))
      const step = this.#next(last)
      if (step === undefined) return
      last = step.process
      const decided = fate()
      if (decided === 'stop') return
      this.#waiting = this.#waiting.filter((one) => one !== step)
      // Dropping the step kills the process, because it waits for this step forever.
      if (decided === 'go') step.take()
    }
  }

  /** Runs this many steps of one process, or all of them. */
  async take(process: string, steps = Infinity): Promise<void> {
    for (let taken = 0; taken < steps; taken++) {
      await new Promise((resolve) => setImmediate(resolve))
      const step = this.#waiting.find((one) => one.process === process)
      if (step === undefined) return
      this.#waiting = this.#waiting.filter((one) => one !== step)
      step.take()
    }
  }

  /** Usually picks the same process again: a few well-placed context switches find more bugs than many random ones. */
  #next(last: string): Step | undefined {
    const again = this.#waiting.find(({ process }) => process === last)
    const draw = this.#draws()
    if (again !== undefined && draw % 4 !== 0) return again
    return this.#waiting[Math.floor(draw / 4) % Math.max(1, this.#waiting.length)]
  }

  cutPower(): void {
    for (const change of this.#unsynced) if (this.#draws() % 2 === 0) change.apply(this.#durable)
    this.#unsynced = []
    this.#waiting = []
    this.#listings.clear()
    this.#files = new Map(this.#durable)
  }

  #set(path: string, content: string): void {
    this.#change([path], (files) => files.set(path, content))
  }

  #touch(path: string): boolean {
    if (this.#files.has(path)) return false
    this.#set(path, '')
    return true
  }

  #remove(path: string): boolean {
    if (!this.#files.has(path)) return false
    this.#change([path], (files) => files.delete(path))
    return true
  }

  #rename({ from, to }: { from: string; to: string }): boolean {
    const content = this.#files.get(from)
    if (content === undefined) return false
    // The content is durable, so it may appear under the new name although the old name was never synced.
    this.#change([from, to], (files) => {
      files.delete(from)
      files.set(to, content)
    })
    this.landed.push(content)
    return true
  }

  #change(paths: readonly string[], apply: (files: Map<string, string>) => unknown): void {
    apply(this.#files)
    this.#unsynced.push({ folders: paths.map((path) => dirname(path)), apply })
    for (const reading of this.#listings) {
      for (const path of paths) if (dirname(path) === reading.folder) reading.uncertain.add(basename(path))
    }
  }

  #sync(folder: string): void {
    for (const change of this.#unsynced) if (change.folders.includes(folder)) change.apply(this.#durable)
    this.#unsynced = this.#unsynced.filter((change) => !change.folders.includes(folder))
  }

  #finishListing(reading: Listing): string[] {
    this.#listings.delete(reading)
    const there = new Set(this.names(reading.folder))
    for (const name of reading.uncertain) {
      if (this.#draws() % 2 === 0) there.add(name)
      else there.delete(name)
    }
    return [...there]
  }
}

export function textOf(content: Content): string {
  if (typeof content !== 'string') throw new Error('the models store only strings')
  return content
}

export const guardedPath = join('/', 'etc', 'file')
export const fencePath = `${guardedPath}.fence`
