// Encodes Raft messages. The entries of an AppendEntries are consecutive, so their indexes are derived from
// `prevLogIndex` and a decoded message cannot have gaps.
import { asClusterTime, asIndex, asTerm } from '../base/ids.ts'
import type { Entry, EntryNote } from '../raft/entry.ts'
import type { AppendEntries, Message } from '../raft/message.ts'
import { membersChanged } from './configuration.ts'
import { clusterVersion, count, disk, flag, index, node, term } from './fields.ts'
import { layoutOfKinds, orNull, rowOf } from './layout.ts'
import type { DependentField } from './layout.ts'
import type { Reader } from './msgpack.ts'

/** More entries than any leader puts into one append. */
const entriesMax = 1_000_000

const note = rowOf(
  layoutOfKinds<EntryNote>('note', {
    checkpoint: [1, {}],
    memberReplaced: [2, { member: node, diskId: disk }],
    versionRaised: [3, { version: clusterVersion }],
    membersChanged: [9, membersChanged],
  }),
)

const entries: DependentField<readonly Entry[], Pick<AppendEntries, 'prevLogIndex'>> = {
  put: (list, row) => void row.push(list.map(entryRow)),
  take: (reader, { prevLogIndex }) =>
    reader.rows(entriesMax).map((row, position) => takeEntry(row, asIndex(prevLogIndex + 1 + position))),
}

export const message = rowOf(
  layoutOfKinds<Message>('message', {
    preVote: [1, { term, preVoteRound: count, lastLogIndex: index, lastLogTerm: term }],
    preVoteResponse: [2, { term, preVoteRound: count, granted: flag }],
    requestVote: [3, { term, lastLogIndex: index, lastLogTerm: term, transfer: flag }],
    requestVoteResponse: [4, { term, granted: flag }],
    appendEntries: [5, { term, prevLogIndex: index, prevLogTerm: term, leaderCommit: index, round: count, entries }],
    appendAccepted: [6, { term, round: count, matchIndex: index }],
    appendRejected: [7, { term, round: count, rejectedIndex: index, hintIndex: index, hintTerm: term }],
    timeoutNow: [8, { term, lastLogIndex: index }],
    readIndex: [9, { term, id: count }],
    readIndexResponse: [10, { term, id: count, index: orNull(index) }],
  }),
)

/** Encodes an entry. Most entries have no note, and then the field is omitted. */
function entryRow(entry: Entry): readonly unknown[] {
  const row: unknown[] = [entry.term, entry.time, entry.payload]
  if (entry.note !== undefined) note.put(entry.note, row)
  return row
}

function takeEntry(row: Reader, at: Entry['index']): Entry {
  const ofTerm = asTerm(row.count())
  const time = asClusterTime(row.count())
  // Copy the payload: the entry outlives the frame and must not retain the whole read buffer.
  const payload = new Uint8Array(row.bytes())
  if (row.remaining === 0) return { index: at, term: ofTerm, time, payload }
  const noted = { index: at, term: ofTerm, time, payload, note: note.take(row) }
  row.end()
  return noted
}
