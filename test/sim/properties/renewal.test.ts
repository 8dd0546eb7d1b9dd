// Under any partition, pause, blocked event loop or suspension, a holder is notified that its lock is lost before
// another client is granted it. The client's real renewal code runs against a simulated cluster on virtual time, with
// the clock drift of 1/1000 that S5 allows. RENEWALS=2000 runs more seeds than the default; RENEWALS_FROM sets the
// first seed.
import t from 'tap'
import { runRenewalSeed } from '../renewal/run.ts'

const count = Number(process.env['RENEWALS'] ?? 24)
// The default seeds include holders that are blocked while partitioned, which most seeds lack.
const from = Number(process.env['RENEWALS_FROM'] ?? 20)
// A long run exceeds tap's time limit for a test.
t.setTimeout(process.env['RENEWALS'] === undefined ? 240_000 : 0)

t.test(
  `S5: in ${count} simulations every holder is notified of a lost lock before another client has it`,
  async (t) => {
    const sums = { grants: 0, lost: 0, blocked: 0, killed: 0 }
    const failed: string[] = []
    for (let seed = from; seed < from + count; seed++) {
      try {
        const { grants, lost, blocked, killed } = runRenewalSeed(seed)
        sums.grants += grants
        sums.lost += lost
        sums.blocked += blocked
        sums.killed += killed
      } catch (error) {
        failed.push(`RENEWALS=1 RENEWALS_FROM=${seed}: ${error instanceof Error ? error.message : String(error)}`)
      }
    }
    t.comment(JSON.stringify(sums))
    t.same(failed, [])
    t.ok(sums.grants > 4 * count, 'locks were held')
    t.ok(sums.lost > count / 2, 'and lost')
    t.ok(sums.blocked > 0, 'also by a holder that was blocked')
  },
)
