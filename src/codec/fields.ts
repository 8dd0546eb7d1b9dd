// Field codecs shared by many layouts. Decoding checks the type and range of every value.
import { asClusterTime, asDigest, asIndex, asLockName, asProcessEpoch, asRequestId } from '../base/ids.ts'
import { asClusterVersion, asSequence, asSessionId, asTerm, asToken } from '../base/ids.ts'
import type { ClusterTime, Digest, DiskId, Index, LockName, NodeId, ProcessEpoch } from '../base/ids.ts'
import type { ClusterId, ClusterVersion, RequestId, Sequence, SessionId, Term, Token } from '../base/ids.ts'
import type { Actor, CommandId } from '../lockfsm/state/command.ts'
import type { RunOptions } from '../lockfsm/state/terms.ts'
import { takeClusterId, takeDiskId, takeNodeId } from './identities.ts'
import { layoutOf, listOf, noneOrOne, orNull, takeWhole } from './layout.ts'
import type { Field } from './layout.ts'

const idMax = 128

/** A non-negative integer. */
export const count: Field<number> = { take: (reader) => reader.count() }
export const flag: Field<boolean> = { take: (reader) => reader.flag() }
export const text = (lengthMax: number): Field<string> => ({ take: (reader) => reader.text(lengthMax) })

export const node: Field<NodeId> = { take: takeNodeId }
export const nodes: Field<readonly NodeId[]> = {
  put: (ids, row) => void row.push(ids.map((id) => [id])),
  take: (reader) => reader.rows(100).map((row) => takeWhole(row, node.take)),
}
export const disk: Field<DiskId> = { take: takeDiskId }
export const clusterId: Field<ClusterId> = { take: takeClusterId }
export const epoch: Field<ProcessEpoch> = { take: (reader) => asProcessEpoch(reader.count()) }
export const clusterVersion: Field<ClusterVersion> = { take: (reader) => asClusterVersion(reader.count()) }
export const term: Field<Term> = { take: (reader) => asTerm(reader.count()) }
export const index: Field<Index> = { take: (reader) => asIndex(reader.count()) }
export const digest: Field<Digest> = { take: (reader) => asDigest(reader.count()) }
export const time: Field<ClusterTime> = { take: (reader) => asClusterTime(reader.count()) }

export const lock: Field<LockName> = { take: (reader) => asLockName(reader.text(512)) }
export const otherLocks = orNull(listOf(lock))
export const session: Field<SessionId> = { take: (reader) => asSessionId(reader.text(idMax)) }
export const requestId: Field<RequestId> = { take: (reader) => asRequestId(reader.text(idMax)) }
/** In stored records, the request ID of a multi-lock may have a suffix that numbers its additional locks. */
export const storedRequestId: Field<RequestId> = { take: (reader) => asRequestId(reader.text(idMax + 3)) }
export const token: Field<Token> = { take: (reader) => asToken(reader.count()) }
export const sequence: Field<Sequence> = { take: (reader) => asSequence(reader.count()) }
/** Free text supplied by a client, such as an owner or session name. */
export const label = text(512)
export const identity = text(idMax)
/** JSON text. */
export const metadata = text(4096)

export const commandId = layoutOf<CommandId>({ node, epoch, number: count })
export const actor = layoutOf<Actor>({ identity: orNull(identity), mayOperate: flag, limit: orNull(count) })
export const once = noneOrOne(layoutOf<RunOptions>({ run: label, maxAttempts: count, attempt: count, at: count }))
