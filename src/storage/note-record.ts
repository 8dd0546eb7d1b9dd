// Encodes an entry's note, which is stored between the entry's header and its payload. A one-byte tag is followed by
// strings with one-byte length prefixes, or by a two-byte cluster version. A membership change is stored in its wire
// encoding, with a two-byte length prefix.
import { membersChanged } from '../codec/configuration.ts'
import { layoutOfKinds, takeWhole } from '../codec/layout.ts'
import { FormatError, pack, unpack } from '../codec/msgpack.ts'
import type { EntryNote, MembersChanged } from '../raft/entry.ts'
import { unreachable } from '../base/assert.ts'
import { toDiskId, toNodeId } from './checksummed-json.ts'
import { asClusterVersion } from '../base/ids.ts'

/** These tags stay on disk: a tag is never reused for another kind. */
const tags = { none: 0, checkpoint: 1, memberReplaced: 2, versionRaised: 3, membersChanged: 9 } as const

const changeLayout = layoutOfKinds<MembersChanged>('note', { membersChanged: [tags.membersChanged, membersChanged] })
const none = Buffer.of(tags.none)
const checkpoint = Buffer.of(tags.checkpoint)

export function encodeNote(note: EntryNote | undefined): Buffer {
  if (note === undefined) return none
  switch (note.kind) {
    case 'checkpoint':
      return checkpoint
    case 'memberReplaced':
      return Buffer.concat([Buffer.of(tags.memberReplaced), textBytes(note.member), textBytes(note.diskId)])
    case 'versionRaised':
      return Buffer.of(tags.versionRaised, note.version >> 8, note.version & 0xff)
    case 'membersChanged':
      return changeBytes(note)
    default:
      return unreachable(note)
  }
}

export interface DecodedNote {
  /** Null if the entry has no note. */
  readonly note: EntryNote | null
  /** Where the payload begins. */
  readonly end: number
}

/** Null if there is no valid note at `start`. */
export function decodeNote(value: Buffer, start: number): DecodedNote | null {
  switch (value[start]) {
    case tags.none:
      return { note: null, end: start + 1 }
    case tags.checkpoint:
      return { note: { kind: 'checkpoint' }, end: start + 1 }
    case tags.memberReplaced: {
      const first = readText(value, start + 1)
      const second = first === null ? null : readText(value, first.end)
      if (first === null || second === null) return null
      const member = toNodeId(first.text)
      const diskId = toDiskId(second.text)
      if (member === null || diskId === null) return null
      return { note: { kind: 'memberReplaced', member, diskId }, end: second.end }
    }
    case tags.versionRaised:
      if (value.length < start + 3) return null
      return {
        note: { kind: 'versionRaised', version: asClusterVersion(value.readUInt16BE(start + 1)) },
        end: start + 3,
      }
    case tags.membersChanged:
      return readChange(value, start + 1)
    default:
      return null
  }
}

function changeBytes(note: MembersChanged): Buffer {
  const row: unknown[] = []
  changeLayout.put(note, row)
  const bytes = pack(row)
  return Buffer.concat([Buffer.of(tags.membersChanged, bytes.length >> 8, bytes.length & 0xff), bytes])
}

function readChange(value: Buffer, start: number): DecodedNote | null {
  if (value.length < start + 2) return null
  const end = start + 2 + value.readUInt16BE(start)
  if (end > value.length) return null
  try {
    return { note: takeWhole(unpack(value.subarray(start + 2, end)), changeLayout.take), end }
  } catch (error) {
    if (error instanceof FormatError) return null
    throw error
  }
}

function textBytes(text: string): Buffer {
  return Buffer.concat([Buffer.of(Buffer.byteLength(text)), Buffer.from(text)])
}

function readText(value: Buffer, start: number): { text: string; end: number } | null {
  const length = value[start]
  if (length === undefined) return null
  const end = start + 1 + length
  return end > value.length ? null : { text: value.toString('utf8', start + 1, end), end }
}
