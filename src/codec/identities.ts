import { asClusterId, asDiskId, asNodeId } from '../base/ids.ts'
import type { ClusterId, DiskId, NodeId } from '../base/ids.ts'
import { FormatError } from './packr.ts'
import type { Reader } from './packr.ts'

const nodeIdMax = 32
/**
 * Node IDs are interned, because millions of records contain one. This limit exceeds any cluster size, and keeps a peer
 * from exhausting memory with new IDs.
 */
const internedMax = 32
const internedIds = new Map<string, NodeId>()
const hexDigits = 32

/** IDs are validated here because they get stored on disk, where a malformed one would later look like damage. */
export function takeNodeId(reader: Reader): NodeId {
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

export function takeClusterId(reader: Reader): ClusterId {
  return asClusterId(takeHex(reader))
}

/** Decodes 32 hexadecimal digits: a random ID or a log's chain hash. */
export function takeHex(reader: Reader): string {
  const text = reader.text(hexDigits)
  if (!/^[0-9a-f]{32}$/.test(text)) throw new FormatError('not 32 hexadecimal digits')
  return text
}
