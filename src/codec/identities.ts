// Decodes names of nodes, disks and clusters. They end up on our disk, which would later take a malformed one for
// damage, so a malformed one from a peer must not get that far. Node ids are few, but every attempt in millions of
// records holds one, so an id that was met before is returned as the same string, not as a copy.
import { asClusterId, asDiskId, asNodeId } from '../base/ids.ts'
import type { ClusterId, DiskId, NodeId } from '../base/ids.ts'
import { FormatError } from './packr.ts'
import type { Reader } from './packr.ts'

const nodeIdMax = 32
/** More than a cluster has members. Further names are not kept, so that a peer cannot fill our memory with them. */
const knownMax = 32
const known = new Map<string, NodeId>()
const hexDigits = 32

export function takeNodeId(reader: Reader): NodeId {
  const text = reader.text(nodeIdMax)
  const met = known.get(text)
  if (met !== undefined) return met
  if (!/^[A-Za-z0-9._-]+$/.test(text)) throw new FormatError('not a node id')
  const id = asNodeId(text)
  if (known.size < knownMax) known.set(text, id)
  return id
}

export function takeDiskId(reader: Reader): DiskId {
  return asDiskId(takeHex(reader))
}

export function takeClusterId(reader: Reader): ClusterId {
  return asClusterId(takeHex(reader))
}

/** 32 hexadecimal digits: a random id, or the hash of a log. */
export function takeHex(reader: Reader): string {
  const text = reader.text(hexDigits)
  if (!/^[0-9a-f]{32}$/.test(text)) throw new FormatError('not 32 hexadecimal digits')
  return text
}
