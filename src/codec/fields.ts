// Field codecs shared by many layouts. Decoding checks the type and range of every value.
import {
  asClusterId,
  asClusterTime,
  asClusterVersion,
  asDigest,
  asDiskId,
  asIndex,
  asLockName,
  asNodeId,
  asProcessEpoch,
  asRequestId,
  asSequence,
  asSessionId,
  asTerm,
  asToken,
} from '../base/ids.ts'
import type {
  ClusterId,
  ClusterTime,
  ClusterVersion,
  Digest,
  DiskId,
  Index,
  LockName,
  NodeId,
  ProcessEpoch,
  RequestId,
  Sequence,
  SessionId,
  Term,
  Token,
} from '../base/ids.ts'
import type { ScheduleExpression } from '../base/schedule-expression.ts'
import { FormatError } from './msgpack.ts'
import type { Reader } from './msgpack.ts'
import type { Actor, CommandId } from '../lockfsm/state/command.ts'
import type { RunOptions } from '../lockfsm/state/lock-options.ts'
import { addedLater, layoutOf, listOf, noneOrOne, orNull, takeWhole } from './layout.ts'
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
/** The fields of a `NameScope`. */
export const nameScope = { name: text(512), isPrefix: flag }
export const otherLocks = orNull(listOf(lock))
export const session: Field<SessionId> = { take: (reader) => asSessionId(reader.text(idMax)) }
export const requestId: Field<RequestId> = { take: (reader) => asRequestId(reader.text(idMax)) }
/** A stored request ID may have an identity as its prefix, and a suffix that numbers the locks of a multi-lock. */
export const storedRequestId: Field<RequestId> = { take: (reader) => asRequestId(reader.text(2 * idMax + 4)) }
export const token: Field<Token> = { take: (reader) => asToken(reader.count()) }
export const sequence: Field<Sequence> = { take: (reader) => asSequence(reader.count()) }
/** Free text supplied by a client, such as an owner or session name. */
export const label = text(512)
export const identity = text(idMax)
export const scheduleExpression = layoutOf<ScheduleExpression>({ cron: text(2048), timeZone: label })
/** The replicated identities as JSON text. The service sets a lower limit. */
export const identitiesDocument = text(1024 * 1024)
export const keyId = text(idMax)
/** JSON text. */
export const metadata = text(4096)
/** The value of a Redis key: bytes on disk, and one character per byte in memory. */
export const keyValue: Field<string> = {
  put: (value, row) => void row.push(Buffer.from(value, 'latin1')),
  take: (reader) => {
    const bytes = reader.bytes()
    if (bytes.length > 4096) throw new FormatError('a value that is too long')
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1')
  },
}

export const commandId = layoutOf<CommandId>({ node, epoch, number: count })
export const actor = layoutOf<Actor>({ identity: orNull(identity), mayOperate: flag, limit: orNull(count) })
export const once = noneOrOne(
  layoutOf<RunOptions>({
    run: label,
    maxAttempts: count,
    attempt: count,
    at: count,
    retryMs: addedLater(count, 0),
    mustConfirm: addedLater(flag, false),
    keep: addedLater(flag, false),
  }),
)

const nodeIdMax = 32
/**
 * Node IDs are interned, because millions of records contain one. This limit exceeds any cluster size, and keeps a peer
 * from exhausting memory with new IDs.
 */
const internedMax = 32
const internedIds = new Map<string, NodeId>()
const hexDigits = 32

/** IDs are validated here because they get stored on disk, where a malformed one would later look like damage. */
function takeNodeId(reader: Reader): NodeId {
  const text = reader.text(nodeIdMax)
  const interned = internedIds.get(text)
  if (interned !== undefined) return interned
  if (!/^[A-Za-z0-9._-]+$/.test(text)) throw new FormatError('not a node id')
  const id = asNodeId(text)
  if (internedIds.size < internedMax) internedIds.set(text, id)
  return id
}

export function takeDiskId(reader: Reader): DiskId {
  return asDiskId(takeHex(reader))
}

function takeClusterId(reader: Reader): ClusterId {
  return asClusterId(takeHex(reader))
}

/** Decodes 32 hexadecimal digits: a random ID or a log's chain hash. */
export function takeHex(reader: Reader): string {
  const text = reader.text(hexDigits)
  if (!/^[0-9a-f]{32}$/.test(text)) throw new FormatError('not 32 hexadecimal digits')
  return text
}
