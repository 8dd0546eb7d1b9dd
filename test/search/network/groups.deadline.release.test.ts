// Members in all client libraries go through every fault of groups/faults.ts, in an order that the seed draws.
import t from 'tap'
import type { Test } from 'tap'
import { adapters } from '../../clients/conformance/adapters.ts'
import { root } from '../../support/checkout.ts'
import { propertySeed } from '../../support/fast-check.ts'
import { createRandom, shuffled } from '../../support/random.ts'
import { prepareClient } from './clients.ts'
import type { Command } from './clients.ts'
import { GroupCluster } from './groups/cluster.ts'
import { faults } from './groups/faults.ts'
import { Group, sharedName } from './groups/group.ts'
import type { History } from './groups/group.ts'
import { Judge } from './groups/judge.ts'
import { election } from './groups/member.ts'
import { formatNotes, seconds, Timeline } from './timeline.ts'

const timeout = 900_000
t.setTimeout(2 * timeout)

const commands = new Map<string, Command>([['node', adapters['Node.js']]])
for (const name of ['python', 'asyncio', 'go', 'java'] as const) commands.set(name, await prepareClient(t, name, root))

t.test(`members never overlap, and always rejoin (PROPERTY_SEED=${propertySeed})`, { timeout }, async (t) => {
  const cluster = await GroupCluster.start(t)
  const timeline = new Timeline(performance.now())
  const history = { cluster, timeline, judge: new Judge(timeline), random: createRandom(propertySeed) }
  const group = await Group.start(t, history, commands)
  await t.resolves(play(t, group, history), 'the group is whole after every fault')

  const { violations, cases } = history.judge
  t.same(violations, [], 'no check was violated')
  const unjudged = requiredCases(group).filter((name) => !cases.has(name))
  t.same(unjudged, [], 'every check had something to judge')
  if (t.passing()) return
  for (const line of formatNotes(timeline.notes)) t.comment(line)
  for (const { name, adapter } of group.members) t.comment(`the log of ${name}:\n${adapter.log()}`)
})

async function play(t: Test, group: Group, history: History): Promise<void> {
  const { cluster, random, timeline } = history
  await group.untilWhole()
  await cluster.takeBackup()
  for (const [name, fault] of shuffled(Object.entries(faults), random)) {
    const worksBefore = new Set(history.judge.runningWorks)
    timeline.note(`${name}: start`)
    const victims = await fault(group, history)
    const endedAtMs = timeline.nowMs
    timeline.note(`${name}: end`)
    await group.untilWhole()
    const survivors = victims.flatMap(({ runningWorks }) => runningWorks).filter((work) => worksBefore.has(work))
    t.same(
      survivors.map(({ title }) => title),
      [],
      `${name}: the victims have rejoined after ${seconds(timeline.nowMs - endedAtMs)}`,
    )
  }
}

function requiredCases({ pairs, members }: Group): string[] {
  return [
    ...[election, sharedName].flatMap((lock) => [`${lock}: revoked predecessor`, `${lock}: running predecessor`]),
    ...pairs.map(({ remote }) => `${remote.name}: check after its removal`),
    ...pairs.map(({ direct }) => `${direct.name}: removal of running work`),
    ...members.map(({ name }) => `${name}: view without a quorum`),
  ]
}
