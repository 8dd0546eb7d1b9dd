// Runs the seeds after those of smoke.test.ts, and scenarios tailored to events that seeds seldom draw. The tests also
// require enough load and faults, because checks on a quiet cluster prove nothing.
import t from 'tap'
import { lateEventKinds, rareEventKinds } from './coverage/rare-events.ts'
import { missingCommands, whyNotSimulated } from './coverage/commands.ts'
import { describeMessageCases } from './coverage/message-cases.ts'
import { runSeed } from './runner/run.ts'
import type { HistoryCounts, RunResult } from './runner/run.ts'
import { tailored } from './tailored-scenarios.ts'

// The file takes a minute on one core, which may be shared with other processes.
t.setTimeout(600_000)

const seeds = [4, 5, 6, 7, 8]

/** Log lines of which each must appear in at least one run. */
const wanted = {
  'a disk is replaced at the founding': /founding: \S+ gets an empty disk/,
  'a node with an unknown disk ends': /ends: stranger/,
  'a process is killed': /^ *\S+ \S+ ends$/,
  'a leader is elected in a later term': /is the leader in term [2-9]/,
  'a cluster is founded from a backup': /site 1: /,
  'a machine goes back in time': /rolled back without a restart/,
  'a link closes': /link to \S+ closed/,
}

const runs: RunResult[] = []
const logged = new Set<string>()

function listen(line: string): void {
  for (const [what, pattern] of Object.entries(wanted)) if (pattern.test(line)) logged.add(what)
}

t.test('further seeds violate no guarantee', async (t) => {
  for (const seed of seeds) t.doesNotThrow(() => runs.push(runSeed(seed, { log: listen })), `seed ${seed}`)
})

t.test('H27 scenarios tailored to rare events, such as replaced disks, violate no guarantee', async (t) => {
  for (const [seed, change] of tailored) t.doesNotThrow(() => runs.push(runSeed(seed, { log: listen, change })), seed)
})

t.test('coverage: there are enough operations, messages, faults and leader changes', async (t) => {
  const sum = (of: (result: RunResult) => number) => runs.reduce((total, result) => total + of(result), 0)
  const seconds = sum(({ simulatedMs }) => simulatedMs) / 1000
  const rates = {
    operations: sum(({ operations }) => operations) / seconds,
    messages: sum(({ frames }) => frames) / seconds,
    grants: sum(({ grants }) => grants) / seconds,
    faults: sum(({ faults }) => faults) / runs.length,
    leaderChanges: sum(({ leaderChanges }) => leaderChanges - 1) / runs.length,
  }
  t.comment(`${seconds.toFixed(0)} s simulated, per second or world: ${JSON.stringify(rates)}`)
  t.ok(rates.operations >= 10, 'at least 10 operations per simulated second')
  t.ok(rates.messages >= 50, 'at least 50 messages per simulated second')
  t.ok(rates.grants >= 0.3, 'at least 0.3 grants per simulated second')
  t.ok(rates.faults >= 8, 'on average at least 8 faults per world')
  t.ok(rates.leaderChanges >= 2, 'on average at least 2 leader changes per world')
  t.same(
    Object.keys(wanted).filter((what) => !logged.has(what)),
    [],
    'everything that should happen in some run did',
  )
})

t.test('coverage: every rare event occurs, such as an interrupted snapshot or a damaged disk', async (t) => {
  // Random clients almost never cause these. histories/backlogs.slow.test.ts scripts the first two, and
  // dense.slow.test.ts requires the late events.
  const elsewhere = ['unfinished breaks', 'unserved multi-locks', ...lateEventKinds]
  for (const kind of rareEventKinds.filter((each) => !elsewhere.includes(each))) {
    const times = runs.reduce((total, { rareEvents }) => total + rareEvents[kind], 0)
    t.ok(times > 0, `${times} ${kind}`)
  }
})

t.test('S6 the linearizability search reaches a verdict for at least 9 of 10 locks', async (t) => {
  const sum = (of: keyof HistoryCounts) => runs.reduce((total, { histories }) => total + histories[of], 0)
  t.comment(`${sum('undecided')} of ${sum('checked')} are undecided`)
  t.ok(sum('checked') >= runs.length, 'every world has locks')
  t.ok(sum('undecided') <= sum('checked') / 10)
})

t.test('every kind of command is applied in some simulation, unless it is exempt', async (t) => {
  const applied = new Set(runs.flatMap(({ commandKinds }) => commandKinds))
  t.same(missingCommands(applied, whyNotSimulated), [])
})

t.test('coverage: nodes receive Raft messages in at least 50 different situations', async (t) => {
  const summary = describeMessageCases(runs.map(({ messageCounts }) => messageCounts))
  t.comment(summary)
  t.ok(Number.parseInt(summary, 10) >= 50)
})
