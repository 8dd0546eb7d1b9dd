// The requests and faults in the search of the Raft core. Each action plays a few steps, now or later.
import type { Member, World } from '../../../support/raft/world.ts'
import type { Random } from '../../../support/random.ts'
import type { Action, CoreScenario } from './scenario.ts'
import type { Scheduler } from './scheduler.ts'

interface Targets {
  readonly scheduler: Scheduler
  readonly random: Random
  /** A member that considers itself the leader, however outdated it is. Without one, any member. */
  readonly leader: Member
  /** Any member, but often that leader. */
  readonly member: Member
  /** All members except `member`. */
  readonly others: readonly Member[]
}

/** How long an election takes without delays. */
const electionSlots = 7

const requests: ReadonlySet<Action> = new Set(['propose', 'read', 'transfer', 'change', 'swapDisk'])

/** Sometimes performs one of the scenario's actions. Little happens without a leader, so elections are then more likely. */
export function act(scheduler: Scheduler, scenario: CoreScenario): void {
  const { random, world } = scheduler
  const leader = pickLeader(scheduler)
  const isCampaigning = world.members.some(({ isUp, state }) => isUp && state.role.kind === 'candidate')
  const needsElection = !isLeading(leader) && random.chance(isCampaigning ? 0.05 : 0.25)
  if (!needsElection && !random.chance(scenario.actionChance)) return
  const member = random.chance(0.2) ? leader : random.pick(world.members)
  const others = world.members.filter((other) => other !== member)
  const action = needsElection ? 'elect' : random.pick(scenario.actions)
  const targets = { scheduler, random, leader, member, others }
  if (requests.has(action) && isServing(leader, world) && random.chance(scenario.interruptChance))
    actions.depose(targets)
  actions[action](targets)
}

const actions: Readonly<Record<Action, (targets: Targets) => void>> = {
  elect: ({ scheduler, member }) => campaign(scheduler, member),
  /** Only a member that leads twice receives the responses of its earlier term as a leader. */
  reelect({ scheduler, random, leader }) {
    if (random.chance(0.3)) restart(scheduler, 'restart', leader)
    campaign(scheduler, leader)
  },
  /** Elects another member while the leader hears nothing of it. */
  depose({ scheduler, random, leader }) {
    const followers = scheduler.world.members.filter((member) => member !== leader)
    const slot = scheduler.drawLateSlot() + electionSlots
    const losesMessages = random.chance(0.5)
    for (const peer of followers) {
      scheduler.holdLink(peer, leader, slot)
      // Sometimes the last entries of the leader still reach a follower.
      if (random.chance(0.8)) scheduler.holdLink(leader, peer, slot)
      if (!losesMessages) continue
      scheduler.play('cut', peer, { peer: leader })
      scheduler.at(slot, () => scheduler.play('reconnect', leader, { peer }))
    }
    scheduler.soon('preVote', () => campaign(scheduler, random.pick(followers)))
  },
  heartbeat({ scheduler, leader }) {
    if (isLeading(leader)) scheduler.play('timeout', leader)
  },
  pause({ scheduler, random, member }) {
    scheduler.play('wait', member, { amount: random.whole(1, random.pick([300, 900, 900, 4000])) })
    if (random.chance(0.7)) scheduler.play('tick', member)
  },
  propose({ scheduler, random, leader, member }) {
    scheduler.play('propose', leader, { amount: random.whole(0, 99) })
    if (random.chance(0.2)) scheduler.play('awaitCommit', leader, { peer: member })
  },
  read: ({ scheduler, random, leader, member }) =>
    scheduler.play('read', random.pick([leader, member]), { amount: scheduler.steps.length }),
  transfer: ({ scheduler, leader, member }) => scheduler.play('transfer', leader, { peer: member }),
  offer({ scheduler, leader, member }) {
    if (member !== leader) scheduler.play('offer', leader, { peer: member })
  },
  change({ scheduler, random, leader, member }) {
    // A cluster with one or two voters cannot replace a leader, so it seldom shrinks that far.
    const { voters } = leader.state
    const isNeeded = voters.includes(member.id) && voters.length <= 3
    const kind = random.chance(isNeeded ? 0.3 : 0.85) ? 'change' : random.pick(['dismiss', 'move'] as const)
    scheduler.play(kind, leader, { peer: member })
  },
  suspect: ({ scheduler, leader, member }) => scheduler.play('gone', member, { peer: leader }),
  restart: ({ scheduler, member }) => restart(scheduler, 'restart', member),
  crash({ scheduler, random, member, others }) {
    scheduler.play('crash', member, { amount: random.whole(0, member.disk.queue.length) })
    // The peers notice the end of a process, but not the loss of its host.
    if (random.chance(0.5)) for (const other of others) scheduler.play('gone', other, { peer: member })
    scheduler.at(scheduler.drawLateSlot(), () => {
      if (!member.isUp) restart(scheduler, 'restart', member)
    })
  },
  stall({ scheduler, member }) {
    scheduler.play('stall', member)
    scheduler.at(scheduler.drawLateSlot(), () => scheduler.play('resume', member))
  },
  hangDisk: ({ scheduler, member }) => scheduler.holdDisk(member, scheduler.drawLateSlot()),
  reconnect: ({ scheduler, random, member, others }) =>
    scheduler.play('reconnect', member, { peer: random.pick(others) }),
  hold({ scheduler, random, member, others }) {
    const slot = scheduler.drawLateSlot()
    const direction = random.pick(['in', 'out', 'both'])
    for (const peer of random.chance(0.5) ? others : [random.pick(others)]) {
      if (direction !== 'in') scheduler.holdLink(member, peer, slot)
      if (direction !== 'out') scheduler.holdLink(peer, member, slot)
    }
  },
  partition({ scheduler, random, member, others }) {
    const slot = scheduler.drawLateSlot()
    for (const peer of others.filter(() => random.chance(0.7))) {
      scheduler.play('cut', member, { peer })
      if (random.chance(0.8)) scheduler.play('cut', peer, { peer: member })
      scheduler.at(slot, () => scheduler.play('reconnect', member, { peer }))
    }
  },
  checkpoint: ({ scheduler, random, member }) =>
    scheduler.play('checkpoint', member, { amount: random.pick([0, 0, 1, 3]) }),
  donate({ scheduler, random, member, others }) {
    const peer = random.pick(others)
    scheduler.play('donate', member, { peer })
    scheduler.soon('snapshot', () => scheduler.play('arrive', member, { peer }))
  },
  damage({ scheduler, random, member }) {
    if (random.chance(0.3)) restart(scheduler, 'damage', member)
  },
  /** Mostly concerns a member that has lost a disk before, so that the others keep a quorum and old disks return. */
  swapDisk({ scheduler, random, member }) {
    const earlier = scheduler.world.members.find(({ disk }) => disk.lost.length > 0)
    const peer = random.chance(0.8) ? (earlier ?? member) : member
    const kind = peer.disk.lost.length > 0 && random.chance(0.6) ? 'remount' : 'wipe'
    if (random.chance(0.6)) restart(scheduler, kind, peer)
    const replace = (): void => scheduler.play('replace', pickLeader(scheduler), { peer })
    replace()
    scheduler.at(scheduler.drawLateSlot(), replace)
  },
}

/** Lets a member campaign, after most followers have missed their leader too. A leader first loses its quorum. */
function campaign(scheduler: Scheduler, candidate: Member): void {
  const { world, random } = scheduler
  for (const member of world.members) {
    const { role } = member.state
    if (member !== candidate && role.kind === 'follower' && role.leader !== null && random.chance(0.85))
      scheduler.play('wait', member, { amount: world.options.electionTimeoutMinMs })
  }
  if (isLeading(candidate)) {
    scheduler.play('wait', candidate, { amount: world.options.electionTimeoutMaxMs + 1 })
    scheduler.play('tick', candidate)
  }
  scheduler.play('timeout', candidate)
}

function restart(scheduler: Scheduler, kind: 'restart' | 'damage' | 'wipe' | 'remount', member: Member): void {
  scheduler.freeDisk(member)
  scheduler.play(kind, member, { amount: scheduler.random.whole(0, member.disk.queue.length) })
}

function pickLeader({ world, random }: Scheduler): Member {
  const leaders = world.members.filter(isLeading)
  return random.pick(leaders.length > 0 ? leaders : world.members)
}

/** Whether the member leads the newest term, and has committed all its entries. */
function isServing({ state }: Member, { members }: World): boolean {
  const isNewest = members.every((other) => other.state.currentTerm <= state.currentTerm)
  return state.role.kind === 'leader' && isNewest && state.commitIndex === state.log.lastIndex
}

function isLeading({ isUp, state }: Member): boolean {
  return isUp && state.role.kind === 'leader'
}
