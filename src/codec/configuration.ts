// Encodes the cluster membership for log entries, snapshots and backups. Until the first membership change there are no
// addresses and no learners, so the bytes equal those of Holdfast 0.1.0.
import { readAddress } from '../base/address.ts'
import type { Member, MembersChanged } from '../raft/entry.ts'
import { disk, flag, node } from './fields.ts'
import { addedLater, layoutOf, orNull, rowsOf, enumAsNumber } from './layout.ts'
import type { Field, Fields } from './layout.ts'
import { FormatError } from './msgpack.ts'

/** A peer address is validated on decoding, because the node will dial it. */
export const address: Field<string> = {
  take: (reader) => {
    const text = reader.text(1100)
    if (readAddress(text) === null) throw new FormatError('not host:port')
    return text
  },
}

export const configuration = rowsOf(
  layoutOf<Member>({
    id: node,
    diskId: disk,
    address: addedLater(orNull(address), null),
    isLearner: addedLater(flag, false),
  }),
  100,
)

export const membersChanged: Fields<MembersChanged> = {
  change: enumAsNumber({ add: 0, promote: 1, remove: 2, move: 3 }),
  member: node,
  configuration,
}
