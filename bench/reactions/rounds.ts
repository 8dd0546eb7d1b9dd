// Runs the rounds of reactions.ts inside the sandbox. Its argument is a `Plan` as JSON.
import { writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { exitWithParent } from '../../test/search/chaos/sandbox.ts'
import { inTurn } from '../peers/contenders.ts'
import type { Contender, ReplicatedSystem } from '../peers/system.ts'
import { Collector } from '../report.ts'
import type { Figures, Result } from '../report.ts'
import { cases, reactionMaxMs } from './cases.ts'
import type { Case } from './cases.ts'
import { Participant, stageOf } from './participant.ts'
import type { Outcome, Plan } from './reactions.ts'
import { contenders, subjects } from './subjects.ts'

const sampleSeconds = 180

exitWithParent()
process.setMaxListeners(100)
const plan: Plan = JSON.parse(process.argv[2] ?? '')
// The parent removes this directory, and with it the clusters' data, even if the sandbox is killed.
process.env['TMPDIR'] = dirname(plan.file)
const collector = new Collector()

for (let round = 0; round < plan.rounds; round++)
  for (const each of cases) {
    const wanted = contenders.filter(({ name }) => plan.loads.includes(`${each.name}, ${name}`))
    const samples = await inTurn(wanted, round, (contender) =>
      collector.sample(`${each.name}, ${contender.name}`, sampleSeconds, () => sample(each, contender)),
    )
    collector.addRound(samples.flatMap(resultsByLibrary), { figure: 'reaction', baseline: each.baseline })
  }
const outcome: Outcome = { report: collector.report(new Date()), abandoned: collector.abandoned }
writeFileSync(plan.file, JSON.stringify(outcome))
process.exit(0)

/** Returns a figure for each library of the system. */
async function sample({ measure }: Case, contender: Contender<ReplicatedSystem>): Promise<Figures> {
  await using system = await contender.start()
  using cleanup = new DisposableStack()
  const leader = await system.leaderIndex()
  const stage = stageOf(system.addresses, { leader, cleanup })
  const participants: Participant[] = []
  for (const subject of subjects.filter((each) => each.system === contender.name))
    participants.push(await Participant.start(subject, stage))
  const reactions = await measure({ system, leader, participants, cleanup })
  return Object.fromEntries([...reactions].map(([label, reactionMs]) => [label, [reactionMs, 'ms']]))
}

function resultsByLibrary({ load, figures }: Result): Result[] {
  return Object.entries(figures).map(([label, reaction]) => ({
    load: `${load}, ${label}`,
    figures: { reaction, 'timed out': [reaction[0] >= reactionMaxMs ? 1 : 0, ''] },
  }))
}
