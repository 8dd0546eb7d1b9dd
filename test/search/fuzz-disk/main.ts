// `npm test -- fuzz-disk`: flips one bit in every byte of every file of small logs and states, and opens each in a process
// of its own, because a damaged table can abort it. Prints the outcomes for each disk. If a disk opens with contents
// that it never had, prints the damage that led to it, and exits with 1. `--every N` tries only each Nth byte.
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { whenInterrupted } from '../../support/commands/interrupted.ts'
import { checkFlag, readFlags } from '../../support/commands/flags.ts'
import { type KnownDisk, outcomeOf, smallLogs, smallStates } from '../../modules/storage/damaged-disks.ts'
import { copyOf, flip } from '../../modules/storage/corrupt-files.ts'
import { Probe } from '../../modules/storage/probe-process.ts'

interface Damage {
  readonly name: string
  readonly offset: number
  readonly bit: number
}

/** One bit of each byte, not always the same one, in all files except LevelDB's lock, which is empty. */
function damagesOf(directory: string, every: number): Damage[] {
  return readdirSync(directory)
    .filter((name) => name !== 'LOCK')
    .sort()
    .flatMap((name) => {
      const { length } = readFileSync(join(directory, name))
      const offsets = Array.from({ length }, (_, offset) => offset).filter((offset) => offset % every === 0)
      return offsets.map((offset) => ({ name, offset, bit: (offset * 5) % 8 }))
    })
}

const ended = new AbortController()

/** Returns how many corruptions had an outcome that is not allowed. */
async function fuzz(disk: KnownDisk, probe: Probe, every: number): Promise<number> {
  const counts = new Map<string, number>()
  let wrong = 0
  const damages = damagesOf(disk.directory, every)
  for (const { name, offset, bit } of damages) {
    if (ended.signal.aborted) return wrong
    const copy = copyOf(disk.directory, 'damaged')
    flip(join(copy, name), offset, bit)
    const result = await probe.ask({ directory: copy, holds: disk.holds, kind: 'open' })
    const outcome = outcomeOf(result, disk)
    counts.set(outcome ?? 'wrong', (counts.get(outcome ?? 'wrong') ?? 0) + 1)
    if (outcome !== null) continue
    wrong++
    console.log(`${disk.what}, bit ${bit} of byte ${offset} of ${name}: ${JSON.stringify(result)}`)
  }
  const summary = [...counts].map(([outcome, count]) => `${count} ${outcome}`).join(', ')
  console.log(`${disk.what}: ${damages.length} flipped bits: ${summary}`)
  return wrong
}

async function main(): Promise<void> {
  const { values } = readFlags(import.meta.url, { options: { every: { type: 'string', default: '1' } } })
  const every = Number(values.every)
  checkFlag(Number.isSafeInteger(every) && every > 0, `--every must be a positive whole number, not ${values.every}`)
  whenInterrupted(() => ended.abort())
  const directory = mkdtempSync(join(tmpdir(), 'holdfast-fuzz-'))
  const cleanups: (() => unknown)[] = []
  const probe = new Probe({ teardown: (cleanup) => void cleanups.push(cleanup) })
  let wrong = 0
  try {
    const disks = [...(await smallLogs(directory, probe)), ...(await smallStates(directory, probe))]
    for (const disk of disks) wrong += await fuzz(disk, probe, every)
  } finally {
    for (const cleanup of cleanups) await cleanup()
    rmSync(directory, { recursive: true, force: true })
  }
  if (ended.signal.aborted) console.log('stopped before everything was tried')
  process.exit(wrong === 0 && !ended.signal.aborted ? 0 : 1)
}

await main()
