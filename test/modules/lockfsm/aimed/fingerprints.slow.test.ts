// Any change to what the lock table does needs a new cluster version, or the replicas of two releases diverge during an
// upgrade. fingerprints.txt has a hash of the effects of each aimed history, as the released table computes them.
//
// To see a difference, run `node test/modules/lockfsm/aimed/print-trace.ts SEED` with and without your change, and compare
// the output. `UPDATE=1` rewrites the file. Use that only in a commit that changes the generator and nothing in `src`.
import t from 'tap'
import { readFileSync, writeFileSync } from 'node:fs'
import { root } from '../../../support/checkout.ts'
import { fingerprintOf } from './fingerprint.ts'
import { recordedVersion, traceOf } from './trace.ts'

const path = `${root}test/modules/lockfsm/aimed/fingerprints.txt`
const seeds = Array.from({ length: 2000 }, (_, seed) => seed)
const seedsPerTest = 50

function lineOf(seed: number): string {
  const effects = Array.from(traceOf(seed, { lastVersion: recordedVersion }), (step) => fingerprintOf(step.effects))
  return `${seed} ${fingerprintOf(effects).toString(16)}\n`
}

if (process.env['UPDATE'] === '1') writeFileSync(path, seeds.map(lineOf).join(''))
const recorded = readFileSync(path, 'utf8').split(/^/m)

for (let first = 0; first < seeds.length; first += seedsPerTest) {
  t.test(`S7 H39 the table applies the aimed histories from seed ${first} as its releases do`, async (t) => {
    const changedSeed = seeds.slice(first, first + seedsPerTest).find((seed) => lineOf(seed) !== recorded[seed])
    t.equal(changedSeed, undefined)
  })
}
