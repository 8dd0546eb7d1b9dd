// Tests the coverage counter for received Raft messages: it lists every possible situation and rejects impossible ones.
import t from 'tap'
import { asNodeId } from '../../../../src/base/ids.ts'
import { MessageCounter, messageCases, describeMessageCases } from './message-cases.ts'
import { Script } from '../world/script.ts'

t.test('the summary of a run counts the situations that occurred and lists the others', async (t) => {
  const { world } = new Script().bootstrap()
  const { counts } = world.messageCounts
  t.ok((counts['follower appendEntries replicate'] ?? 0) > 0)
  t.ok((counts['leader appendAccepted replicate'] ?? 0) > 0)
  const seen = Object.keys(counts)
  t.ok(
    seen.every((situation) => messageCases.includes(situation)),
    'every situation that occurred is listed as possible',
  )
  const summary = describeMessageCases([counts, counts])
  t.match(summary, new RegExp(`^${seen.length} of ${messageCases.length} situations .*; not seen: `))
  t.match(summary, /leader timeoutNow probe/)
  t.notMatch(summary, /follower appendEntries replicate/)
  t.notMatch(describeMessageCases([Object.fromEntries(messageCases.map((situation) => [situation, 1]))]), /not seen/)
})

t.test('a message in an impossible situation fails the run, and the error says why it is impossible', async (t) => {
  const script = new Script().bootstrap()
  const { leader, follower } = script
  const count = new MessageCounter()
  const from = asNodeId('n9')
  t.throws(
    () => count.received(leader, { from, kind: 'appendAccepted', senderMode: 'none' }),
    /in mode none, but a leader tracks the progress of every other member/,
  )
  t.throws(
    () => count.received(follower, { from: leader.id, kind: 'appendEntries', senderMode: 'none' }),
    /in mode none, but only leaders send it/,
  )
  count.received(follower, { from: leader.id, kind: 'appendEntries', senderMode: 'snapshot' })
  t.same(count.counts, { 'follower appendEntries snapshot': 1 })
})
