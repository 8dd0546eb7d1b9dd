// Tests when a member listens to a peer that its log does not list. H65 shows why it sometimes must.
import t from 'tap'
import { asIndex, asNodeId, asTerm } from '../../../../src/base/ids.ts'
import type { Frame } from '../../../../src/codec/frame.ts'
import { GuestFilter } from '../../../../src/node/membership/guest-filter.ts'
import type { Machine } from '../machines/machine.ts'
import { fixture } from './fixture.ts'

const position = { prevLogIndex: asIndex(0), prevLogTerm: asTerm(0), leaderCommit: asIndex(0) }
const heartbeat: Frame = {
  kind: 'raft',
  voter: null,
  message: { kind: 'appendEntries', term: asTerm(99), entries: [], round: 1, ...position },
}

t.test('a member takes Raft messages from a guest only while it has no leader, and requests never', async (t) => {
  const { script, a, b, c } = fixture()
  const admits = (at: Machine, frame: Frame): boolean => {
    const { raft } = script.replicaOf(at).core
    const filter = new GuestFilter({ linked: () => raft.members.filter((id) => id !== at.id) }, { report: () => {} })
    return filter.admits(raft, asNodeId('guest'), frame)
  }
  t.same([admits(a, heartbeat), admits(b, heartbeat)], [false, false])
  for (const machine of [a, c]) machine.crash(true)
  script.until(() => script.replicaOf(b).leader === null, 'b has no leader')
  t.equal(admits(b, heartbeat), true)
  t.equal(admits(b, { kind: 'forward', batch: 1, commands: [] }), false)
})
