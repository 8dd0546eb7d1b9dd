// Crashes at every step of a short write history, with every possible outcome, on the in-memory disk and on LevelDB.
import { statSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { openLevelLogStore } from '../../../src/storage/level-log-store.ts'
import { openLevelStateStore } from '../../../src/storage/level-state-store.ts'
import { MemoryDisk } from '../../../src/testing/memory-disk.ts'
import { copyOf, newest } from './corrupt-files.ts'
import {
  type CrashPoint,
  history,
  imageOf,
  type Images,
  newProcessState,
  type OpenDisk,
  recover,
} from './write-history.ts'
import { someRules } from './state-builders.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

/** A memory disk that can hold its writes, so that they never complete. */
class HeldDisk {
  /**
   * Random numbers for the next crash: one for the log, then one for the state, each only if it has a write in flight.
   */
  chances: number[] = []
  #isHeld = false
  #writesIssued = 0
  #whenIssued: (() => void) | null = null
  readonly #disk = new MemoryDisk({
    schedule: (delayMs, run) => {
      if (delayMs === 0 || !this.#isHeld) setImmediate(run)
      else {
        this.#writesIssued++
        this.#whenIssued?.()
      }
    },
    random: () => this.chances.shift() ?? 0,
    writeMs: [1, 1],
    rules: someRules,
  })

  readonly open = (): Promise<OpenDisk> => Promise.resolve({ log: this.#disk.openLog(), state: this.#disk.openState() })

  /** Calls `begin` and holds its writes. Resolves once `writes` of them have started, or if `begin` completes first. */
  async hold(writes: number, begin: () => Promise<unknown>): Promise<void> {
    this.#isHeld = true
    this.#writesIssued = 0
    const issued = new Promise<void>((resolve) => {
      this.#whenIssued = () => {
        if (this.#writesIssued === writes) resolve()
      }
    })
    await Promise.race([issued, begin()])
    this.#isHeld = false
  }

  crash(chances: readonly number[]): Promise<OpenDisk> {
    this.chances = [...chances]
    this.#disk.crash()
    this.chances = []
    return this.open()
  }
}

async function runSteps(disk: OpenDisk, steps: typeof history): Promise<ReturnType<typeof newProcessState>> {
  const life = newProcessState()
  for (const step of steps) await step.run(disk, life)
  return life
}

async function undisturbed(): Promise<Images> {
  const images = []
  for (let steps = 0; steps <= history.length; steps++) {
    const held = new HeldDisk()
    const disk = await held.open()
    await runSteps(disk, history.slice(0, steps))
    images.push(await imageOf(await held.crash([])))
  }
  return images
}

/** Lists the crash points: each step in flight alone, and together with the next step if the two overlap. */
function cutOffs(): CrashPoint[] {
  return history.flatMap((_, begun) => {
    const alone = { begun, to: begun + 1 }
    return history[begun + 1]?.isTogether ? [alone, { begun, to: begun + 2 }] : [alone]
  })
}

const outcomes = [
  [0, 0],
  [0, 0.99],
  [0.99, 0],
  [0.99, 0.99],
]

/** Crashes a disk during the steps of `cut`, and opens it again. */
async function crashed(cut: CrashPoint, chances: readonly number[]): Promise<{ held: HeldDisk; disk: OpenDisk }> {
  const held = new HeldDisk()
  const disk = await held.open()
  const life = await runSteps(disk, history.slice(0, cut.begun))
  const inFlight = history.slice(cut.begun, cut.to)
  await held.hold(inFlight.length, () => Promise.all(inFlight.map((step) => step.run(disk, life))))
  return { held, disk: await held.crash(chances) }
}

t.test('H30 memory disk: after a crash at any step, it continues from what was confirmed', async (t) => {
  const images = await undisturbed()
  for (const cut of cutOffs()) {
    const names = history.slice(cut.begun, cut.to).map(({ name }) => name)
    for (const chances of outcomes) {
      const { held, disk } = await crashed(cut, chances)
      const again = await recover(disk, held.open, images, cut)
      await runSteps(again.disk, again.left)
      t.same(await imageOf(await held.crash([])), images.at(-1), `${names.join(' and ')}, ${chances.join(' ')}`)
    }
  }
})

t.test('memory disk: if the start after a crash crashes as well, the next start completes the recovery', async (t) => {
  const images = await undisturbed()
  let recovered = 0
  for (const cut of cutOffs()) {
    for (const chance of [0, 0.99]) {
      for (const chanceAgain of [0, 0.99]) {
        const { held, disk } = await crashed(cut, [chance, chance])
        let hasEnded = false
        await held.hold(1, () => recover(disk, held.open, images, cut).then(() => (hasEnded = true)))
        if (hasEnded) continue
        recovered++
        const again = await recover(await held.crash([chanceAgain]), held.open, images, cut)
        await runSteps(again.disk, again.left)
        t.same(await imageOf(await held.crash([])), images.at(-1))
      }
    }
  }
  t.ok(recovered >= 16, `${recovered} starts had to finish or discard an install`)
})

async function openLevel(directory: string): Promise<OpenDisk> {
  return {
    log: await openLevelLogStore(join(directory, 'log')),
    state: await openLevelStateStore(join(directory, 'state'), { rules: someRules }),
  }
}

async function closeLevel({ log, state }: OpenDisk): Promise<void> {
  await Promise.all([log.close(), state.close()])
}

t.test(
  'H30 LevelDB: after a crash at any step, even within a record, it continues from what was confirmed',
  async (t) => {
    const images = await undisturbed()
    const directory = join(temporaryDirectory(t), 'n1')
    const disk = await openLevel(directory)
    const life = newProcessState()
    for (const [at, step] of history.entries()) {
      const file = newest(join(directory, step.lane), '.log')
      const before = statSync(file).size
      await step.run(disk, life)
      t.equal(newest(join(directory, step.lane), '.log'), file, 'the short history fits into one log file')
      const after = statSync(file).size
      for (const size of [before, (before + after) >> 1, after]) {
        const copy = copyOf(directory, 'crashed')
        truncateSync(newest(join(copy, step.lane), '.log'), size)
        const again = await recover(await openLevel(copy), () => openLevel(copy), images, { begun: at, to: at + 1 })
        if (size !== before) {
          await closeLevel(again.disk)
          continue
        }
        await runSteps(again.disk, again.left)
        await closeLevel(again.disk)
        const ended = await openLevel(copy)
        t.same(await imageOf(ended), images.at(-1), step.name)
        await closeLevel(ended)
      }
    }
    await closeLevel(disk)
  },
)
