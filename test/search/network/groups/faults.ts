// The faults of a group's history. Each starts with a whole group, ends its own cause, and returns the members that
// must have lost their grants. No fault helps a member to rejoin.
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { Operator } from '../../../clients/conformance/cluster/operator.ts'
import { until } from '../../../support/processes/process-cluster.ts'
import type { Random } from '../../../support/random.ts'
import { sharedName } from './group.ts'
import type { Group, History } from './group.ts'
import { election, ttlMs } from './member.ts'
import type { Member } from './member.ts'
import type { Work } from './work.ts'

type Fault = (group: Group, history: History) => Promise<readonly Member[]>

/** How long revoked work takes to return. Its lease has at least half of the TTL left. */
const stoppingMs = 2000

export const faults = {
  async outage(group, history) {
    const { cluster, random, timeline } = history
    const endsAtMs = timeline.nowMs + random.between(65_000, 75_000)
    const assertViewsKept = await rememberViews(group.members, history)
    await cluster.deployment.loseQuorum()
    await timeline.reach(endsAtMs)
    await assertViewsKept()
    await cluster.deployment.recover()
    return group.members
  },

  async split(group, history) {
    const { cluster, timeline } = history
    const confined = group.pairs.map(({ remote }) => remote)
    const works = confined.flatMap(({ runningWorks }) => runningWorks)
    const leader = await cluster.deployment.leader()
    const assertViewsKept = await rememberViews(confined, history)
    for (const work of works) work.hang()
    cluster.isolate(leader)
    group.moveGateway(leader)
    timeline.note(`${leader.id} is cut off`)
    await untilRemoved(group, confined)
    await assertViewsKept()
    cluster.heal()
    for (const work of works) work.resume()
    return confined
  },

  async revocations(group, { cluster, random, timeline }) {
    const operator = new Operator(cluster.deployment)
    const victims = drawVictims(group, random)
    const works = victims.flatMap(({ runningWorks }) => runningWorks)
    for (const work of works) {
      work.isRevoked = true
      work.hang()
    }
    const revoke = ({ name, lock, work, session }: Member): Promise<void> => {
      const target = random.pick(['member lock', 'session'])
      timeline.note(`the ${target} of ${name} is revoked`)
      if (target === 'session') return operator.endSession(session, 'revoke')
      return operator.send('revoke', lock, { token: work?.grant.token })
    }
    await Promise.all(victims.map(revoke))
    await Promise.all(works.map(stopSlowly))
    return victims
  },

  async pauses(group, { random, timeline }) {
    const victims = drawVictims(group, random)
    const works = victims.flatMap(({ runningWorks }) => runningWorks)
    const endsAtMs = timeline.nowMs + ttlMs + random.between(1000, 5000)
    timeline.note(`these processes are paused: ${victims.map(({ name }) => name).join(', ')}`)
    for (const { adapter } of victims) adapter.signal('SIGSTOP')
    await timeline.reach(endsAtMs)
    await untilRemoved(group, victims)
    const hasSuccessor = (lock: string): boolean =>
      group.members.some(({ runningWorks }) =>
        runningWorks.some((work) => work.grant.lock === lock && !works.includes(work)),
      )
    await until('the leader and the namesake have successors', async () => [election, sharedName].every(hasSuccessor))
    for (const { adapter } of victims) adapter.signal('SIGCONT')
    return victims
  },

  async restore(group, { cluster, judge }) {
    judge.onRestore()
    await cluster.restore()
    return group.members
  },
} satisfies Record<string, Fault>

/** Returns one member of each library, the leader, and the namesake that has joined. */
function drawVictims(group: Group, random: Random): Member[] {
  const drawn = group.pairs.map(({ direct, remote }) => random.pick([direct, remote]))
  return [...new Set([...drawn, group.holderOf(election), group.holderOf(sharedName)])]
}

async function stopSlowly(work: Work): Promise<void> {
  await until(`${work.title} is told to stop`, async () => work.state === 'stopping')
  await sleep(stoppingMs)
  work.resume()
}

/** Waits until the views of all other members have removed these. */
async function untilRemoved(group: Group, absent: readonly Member[]): Promise<void> {
  const tokens = absent.map(({ work }) => work?.grant.token ?? 0)
  const others = group.members.filter((member) => !absent.includes(member))
  const isRemoved = (token: number): boolean => others.every(({ mirror }) => !mirror.has(token))
  await until('the other views have removed the absent members', async () => tokens.every(isRemoved))
}

/** Returns a function which checks that these views have become stale, and have kept their holders all along. */
async function rememberViews(members: readonly Member[], { judge }: History): Promise<() => Promise<void>> {
  const before = await Promise.all(members.map((member) => member.readView()))
  const changeCounts = members.map(({ changeCount }) => changeCount)
  return async () => {
    for (const [index, member] of members.entries()) {
      const view = await member.readView()
      const isKept =
        isDeepStrictEqual(view.holders, before[index]?.holders) && member.changeCount === changeCounts[index]
      if (!isKept) judge.fail(`the view of ${member.name} has changed without a quorum: ${JSON.stringify(view)}`)
      if (view.synced) judge.fail(`the view of ${member.name} claims to be up to date without a quorum`)
      if (view.holders.length > 0) judge.count(`${member.name}: view without a quorum`)
    }
  }
}
