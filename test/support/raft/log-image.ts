// A log as tests see it: all entries, including trimmed ones, and a name for every prefix. If two prefixes have the
// same name, they are equal entry by entry, so comparing two logs means comparing two numbers (C03; like a rolling
// hash, but exact).
import { assert } from '../../../src/base/assert.ts'
import { asClusterTime, asIndex, asTerm } from '../../../src/base/ids.ts'
import type { Index, NodeId, Term } from '../../../src/base/ids.ts'
import type { Configuration, Entry, LogStart, SnapshotMeta } from '../../../src/raft/entry.ts'
import type { StoredLog, TermSpan } from '../../../src/raft/log.ts'
import { isSameBytes, isSameData } from '../same-data.ts'

/** For each named prefix, the entries that have followed it, with the names of the longer prefixes. 0 is the empty log. */
export type PrefixNames = Map<number, { readonly entry: Entry; readonly name: number }[]>

export const emptyPrefix = 0

export interface LogImage {
  readonly entries: Entry[]
  /** The name of the prefix that ends with the entry at the same position. */
  readonly prefixes: number[]
  /** Entries up to here are trimmed; only tests may look at them. */
  start: Index
}

export function namePrefix(names: PrefixNames, prefix: number, entry: Entry): number {
  const successors = names.get(prefix) ?? []
  const known = successors.find((successor) => isSameEntry(successor.entry, entry))
  if (known !== undefined) return known.name
  names.set(prefix, successors)
  const name = names.size
  names.set(name, [])
  successors.push({ entry, name })
  return name
}

export function isSameEntry(a: Entry, b: Entry): boolean {
  if (a === b) return true
  const isSamePlace = a.index === b.index && a.term === b.term && a.time === b.time
  return isSamePlace && isSameData(a.note, b.note) && isSameBytes(a.payload, b.payload)
}

/** Payloads in tests are Latin-1 text. */
export function payloadText(entry: Entry): string {
  return String.fromCharCode(...entry.payload)
}

export function createImage(names: PrefixNames, entries: readonly Entry[]): LogImage {
  const image: LogImage = { entries: [], prefixes: [], start: asIndex(0) }
  writeImage(image, names, { truncateFrom: null, entries, trimTo: null })
  return image
}

/** Truncates, appends and trims, in the order in which a write to disk does it. */
export function writeImage(
  image: LogImage,
  names: PrefixNames,
  write: { truncateFrom: Index | null; entries: readonly Entry[]; trimTo: Index | null },
): void {
  if (write.truncateFrom !== null) {
    assert(
      write.truncateFrom <= image.entries.length,
      () => `truncation at ${write.truncateFrom} behind the end of the log`,
    )
    image.entries.length = write.truncateFrom - 1
    image.prefixes.length = write.truncateFrom - 1
  }
  for (const entry of write.entries) {
    assert(
      entry.index === image.entries.length + 1,
      () => `entry ${entry.index} written behind ${image.entries.length}`,
    )
    image.prefixes.push(namePrefix(names, prefixAt(image, asIndex(entry.index - 1)) ?? emptyPrefix, entry))
    image.entries.push(entry)
  }
  if (write.trimTo !== null) {
    assert(
      write.trimTo > image.start && write.trimTo <= image.entries.length,
      () => `trim to ${write.trimTo} in the log`,
    )
    image.start = write.trimTo
  }
}

/** The log after installing a snapshot of `committed`, with or without the entries of `image` after it. */
export function installedImage(
  image: LogImage,
  committed: LogImage,
  { index, keepsTail }: { index: Index; keepsTail: boolean },
): LogImage {
  const same = prefixAt(image, index) === prefixAt(committed, index)
  assert(
    same === keepsTail,
    () => `the log ${same ? 'holds' : 'does not hold'} the last entry of the snapshot, ${index}`,
  )
  const tail = keepsTail ? index : Infinity
  return {
    entries: [...committed.entries.slice(0, index), ...image.entries.slice(tail)],
    prefixes: [...committed.prefixes.slice(0, index), ...image.prefixes.slice(tail)],
    start: index,
  }
}

export function copyImage(image: LogImage): LogImage {
  return { entries: [...image.entries], prefixes: [...image.prefixes], start: image.start }
}

/** The name of the prefix up to `index`; null if the log is shorter. */
export function prefixAt(image: LogImage, index: Index): number | null {
  return index === 0 ? emptyPrefix : (image.prefixes[index - 1] ?? null)
}

export function imageTermAt(image: LogImage, index: Index): Term | null {
  return index === 0 ? asTerm(0) : (image.entries[index - 1]?.term ?? null)
}

/** What a log store would report when it opens this log. */
export function storedLogOf(image: LogImage): StoredLog {
  const spans: TermSpan[] = []
  for (const entry of image.entries.slice(image.start)) {
    if (spans.at(-1)?.term !== entry.term) spans.push({ term: entry.term, firstIndex: entry.index })
  }
  return {
    start: startAt(image, image.start),
    notes: image.entries.slice(image.start).flatMap(({ index, note }) => (note === undefined ? [] : [{ index, note }])),
    lastIndex: asIndex(image.entries.length),
    lastTime: image.entries.at(-1)?.time ?? asClusterTime(0),
    spans,
  }
}

export function startAt(image: LogImage, index: Index): LogStart {
  const entry = image.entries[index - 1]
  return { index, term: entry?.term ?? asTerm(0), time: entry?.time ?? asClusterTime(0) }
}

/** The snapshot metadata after the entry at `index`, given the cluster's initial configuration. */
export function snapshotAt(image: LogImage, index: Index, initial: Configuration): SnapshotMeta {
  return { ...startAt(image, index), configuration: membersAfter(image.entries.slice(0, index), initial) }
}

/** The configuration after these entries, computed independently of the core. */
export function membersAfter(entries: readonly Entry[], before: Configuration): Configuration {
  return entries.reduce((members, { note }) => {
    if (note?.kind === 'membersChanged') return note.configuration
    if (note?.kind !== 'memberReplaced') return members
    return members.map((member) => (member.id === note.member ? { ...member, diskId: note.diskId } : member))
  }, before)
}

/** The voters after these entries. */
export function votersAfter(entries: readonly Entry[], before: Configuration): Configuration {
  return membersAfter(entries, before).filter(({ isLearner }) => !isLearner)
}

/** The newest of these entries that gives `member` a disk; 0 if there is none. */
export function namingIn({ entries }: { readonly entries: readonly Entry[] }, member: NodeId): Index {
  const names = ({ note }: Entry): boolean =>
    (note?.kind === 'memberReplaced' || (note?.kind === 'membersChanged' && note.change === 'add')) &&
    note.member === member
  return entries.findLast(names)?.index ?? asIndex(0)
}
