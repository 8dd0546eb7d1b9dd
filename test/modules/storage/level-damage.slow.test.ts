// Deliberately corrupts LevelDB log and state databases. A cleanly closed one must either open with exactly its old
// contents or fail to open. `npm test -- fuzz-disk` tries every byte of small ones.
import { readdirSync, rmSync, statSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { type KnownDisk, largeLog, largeState, outcomeOf, smallLogs, smallStates } from './damaged-disks.ts'
import { copyOf, flip, overwrite } from './corrupt-files.ts'
import { Probe } from './probe-process.ts'
import { runCount } from '../../support/run-count.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

type Corruption = readonly [what: string, damage: (copy: string) => void]

/** CI tries every third corruption. */
const stride = 3 / runCount(3)
const sample = (ways: Iterable<Corruption>): Corruption[] => [...ways].filter((_, at) => at % stride === 0)

/** Flips bits in some bytes of each file, more of them at both ends, where lengths and lists are. */
function* flips(directory: string): Generator<Corruption> {
  for (const name of readdirSync(directory).sort()) {
    const { size } = statSync(join(directory, name))
    const samples = Array.from({ length: 8 }, (_, step) => Math.floor((size * step) / 8))
    const ends = [1, 4, 5, 6, 8, 12].flatMap((offset) => [offset, size - offset])
    for (const offset of new Set([...samples, ...ends].filter((offset) => offset >= 0 && offset < size))) {
      yield [`bit ${offset % 8} of byte ${offset} of ${name}`, (copy) => flip(join(copy, name), offset, offset % 8)]
    }
  }
}

function* cuts(directory: string): Generator<Corruption> {
  for (const name of readdirSync(directory).sort()) {
    if (name.startsWith('LO')) continue
    const { size } = statSync(join(directory, name))
    for (const left of new Set([size - 1, size - 40, size >> 1, 1, 0].filter((left) => left >= 0 && left < size))) {
      yield [`${name} cut to ${left} of ${size} bytes`, (copy) => truncateSync(join(copy, name), left)]
    }
  }
}

function* losses(directory: string): Generator<Corruption> {
  for (const name of readdirSync(directory).sort()) {
    if (name.startsWith('LO')) continue
    yield [`${name} deleted`, (copy) => rmSync(join(copy, name))]
    const { size } = statSync(join(directory, name))
    for (let page = 0; page < size; page += 16 * 4096) {
      yield [
        `page ${page / 4096} of ${name} zeroed`,
        (copy) => overwrite(join(copy, name), (bytes) => bytes.fill(0, page, Math.min(page + 4096, size))),
      ]
    }
  }
  yield ['everything deleted', (copy) => readdirSync(copy).forEach((name) => rmSync(join(copy, name)))]
}

/** Simulates misdirected writes, whose data has valid checksums. LevelDB's log has blocks of 32 KiB. */
function* misdirectedWrites(directory: string): Generator<Corruption> {
  for (const name of readdirSync(directory).sort()) {
    if (name.startsWith('LO')) continue
    const { size } = statSync(join(directory, name))
    for (const length of [512, 4096, 32_768]) {
      const places = Math.floor(size / length)
      for (let place = 0; place < places; place += Math.ceil(places / 8)) {
        for (const from of new Set([place + 1, place - 1, places - 1 - place])) {
          if (from < 0 || from >= places || from === place) continue
          yield [
            `${length} bytes at ${from * length} of ${name} written at ${place * length}, too`,
            (copy) =>
              overwrite(join(copy, name), (bytes) =>
                bytes.copy(bytes, place * length, from * length, (from + 1) * length),
              ),
          ]
        }
      }
    }
  }
}

for (const [what, waysOf] of [
  ['B119 a flipped bit in', flips],
  ['a cut at the end of', cuts],
  ['a missing or zeroed part of', losses],
  ['a write that went to another place in', misdirectedWrites],
] as const) {
  for (const build of [largeLog, largeState]) {
    const holds = build === largeLog ? 'log' : 'state'
    t.test(`${what} any file of a closed ${holds} is detected, or does not change the contents`, async (t) => {
      const probe = new Probe(t)
      const disk = await build(temporaryDirectory(t), probe)
      let refused = 0
      for (const [way, damage] of sample(waysOf(disk.directory))) {
        const copy = copyOf(disk.directory, 'damaged')
        damage(copy)
        const result = await probe.ask({ directory: copy, holds, kind: 'open' })
        const outcome = outcomeOf(result, disk)
        if (outcome === null) t.fail(`${way}: ${JSON.stringify(result)}`)
        if (outcome === 'refused') refused++
      }
      t.ok(refused * stride > 10, `${refused} damages were detected`)
    })
  }
}

t.test(
  'a flipped bit never gives a small log or state contents that it never had (a sample of fuzz:disk)',
  async (t) => {
    const probe = new Probe(t)
    const directory = temporaryDirectory(t)
    const disks: KnownDisk[] = [...(await smallLogs(directory, probe)), ...(await smallStates(directory, probe))]
    for (const disk of disks) {
      const outcomes: unknown[] = []
      for (const [way, damage] of sample([...flips(disk.directory)].filter((_, at) => at % 3 === 0))) {
        const copy = copyOf(disk.directory, 'damaged')
        damage(copy)
        const result = await probe.ask({ directory: copy, holds: disk.holds, kind: 'open' })
        const outcome = outcomeOf(result, disk)
        if (outcome === null) t.fail(`${disk.what}, ${way}: ${JSON.stringify(result)}`)
        outcomes.push(outcome)
      }
      t.ok(outcomes.includes('refused'), disk.what)
    }
  },
)
