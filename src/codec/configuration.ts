// The members of a cluster, as entries, snapshots and backups have them. Until the members first change they have no
// addresses and none is a learner, and their bytes are those of Holdfast 0.1.0.
import { readAddress } from '../base/address.ts'
import type { Member, MembersChanged } from '../raft/entry.ts'
import { disk, flag, node } from './fields.ts'
import { addedLater, layoutOf, orNull, rowsOf, wordOf } from './layout.ts'
import type { Field, Fields } from './layout.ts'
import { FormatError } from './packr.ts'

/** Checked here, because it will be dialled. */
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
  change: wordOf({ add: 0, promote: 1, remove: 2, move: 3 }),
  member: node,
  configuration,
}
