import t from 'tap'
import { assert } from '../../../../src/base/assert.ts'
import { asIndex, asNodeId } from '../../../../src/base/ids.ts'
import { appendOwn } from '../../../../src/raft/propose.ts'
import { Script } from '../world/script.ts'
import { VoterDisks } from './voter-disks.ts'

/**
 * Forces the leader of five members to append removals that leave `counts` members each. Returns a function that runs
 * the check.
 */
function shrunkTo(counts: readonly number[], isTakingOver = false): () => void {
  const script = new Script({ members: 5 }).bootstrap()
  const { leader } = script
  const { raft } = script.replicaOf(leader).core
  const {
    role,
    configuration,
    log: { lastIndex },
  } = raft
  assert(role.kind === 'leader', 'it leads')
  if (isTakingOver) raft.commitIndex = asIndex(0)
  for (const count of counts) {
    const note = {
      kind: 'membersChanged',
      change: 'remove',
      member: asNodeId(`n${count + 1}`),
      configuration: configuration.slice(0, count),
    } as const
    appendOwn(raft, role, { payload: new Uint8Array(0), note }, [])
  }
  return () => new VoterDisks().checkAppended(leader, raft, lastIndex)
}

t.test('16 a membership change that comes too early, or changes two voters, is detected', async (t) => {
  t.doesNotThrow(shrunkTo([4]))
  t.throws(shrunkTo([4], true), /before a commit in its term/)
  t.throws(shrunkTo([4, 3]), /before entry \d+ is committed/)
  t.throws(shrunkTo([3]), /2 voters at once/)
})
