// The names of the files in a fence directory. fence-directory.ts, nfs-protocol.ts and file-turns.ts explain them.
//
//   token-TOKEN                                       a mark
//   write-TOKEN-RANDOM-PROCESS                        an attempt on a local disk
//   write-TOKEN-LABEL-RANDOM-PROCESS-pins-SEQUENCE    an attempt on NFS, which pins versions
//   write-TOKEN-version-SEQUENCE-RANDOM[-HISTORY]     a version
//   write-TOKEN-original-RANDOM-FINGERPRINT           an original
//   write-receipt-VERSION-FINGERPRINT                 a receipt
//   turn-TOKEN-RANDOM-PROCESS                         a turn
//   nfs                                               the NFS marker
//
// VERSION is the TOKEN-SEQUENCE-RANDOM of a version. LABEL is `link-VERSION` if the attempt publishes that version, and
// otherwise `call`. Release 1.1.0 writes no labels, and ignores both labels and receipts. The manual tells operators to
// remove `write-*`, so every entry that describes the content must have that prefix.
//
// Release 1.0.0 takes versions and originals for attempts, and removes them when it sees a higher token. After a
// rollback, the guarded file itself therefore counts again, and a later upgrade cannot revive an old version.
import { randomBytes } from 'node:crypto'
import { processIdentity } from './process-identity.ts'

export const nfsMarker = 'nfs'

export interface Mark {
  readonly name: string
  readonly token: number
}

export interface Attempt {
  readonly name: string
  readonly token: number
  /** The identity of the process that created it. Release 1.0.0 records none. */
  readonly process: string | null
  /** The lowest sequence number of this token that must be kept, or 0 for all versions. Null on a local disk. */
  readonly pins: number | null
  /** The version that this attempt publishes. It is `unknown` for the attempts of release 1.1.0 on NFS. */
  readonly publishes: VersionId | 'unknown' | null
}

/** The position of a write among all writes of a file. The sequence numbers of each token start at 1. */
export interface Position {
  readonly token: number
  readonly sequence: number
}

export interface VersionId extends Position {
  readonly random: string
}

export interface Version extends VersionId {
  readonly name: string
  /** The last position of each earlier token that wrote, newest first, as far as they fit into the name. */
  readonly history: readonly Position[]
}

export interface Original {
  readonly name: string
  readonly fingerprint: string
}

export interface Receipt {
  readonly name: string
  readonly version: VersionId
  readonly fingerprint: string
}

export interface Turn {
  readonly name: string
  readonly token: number
  readonly process: string
}

export interface FenceEntries {
  readonly usesNfs: boolean
  readonly marks: readonly Mark[]
  /** The highest token that has a mark, a version or a pin. The last two matter only if marks were deleted by hand. */
  readonly highest: number | null
  readonly attempts: readonly Attempt[]
  /** Sorted from the oldest to the latest. */
  readonly versions: readonly Version[]
  readonly originals: readonly Original[]
  readonly receipts: readonly Receipt[]
  readonly turns: readonly Turn[]
}

/** Ends a history that reaches back to the first write. */
const beforeFirstWrite: Position = { token: 0, sequence: 0 }
/** Most file systems allow 255 bytes. This leaves room for at least five tokens, and usually for more than ten. */
const nameLengthMax = 200

/** Sorts a directory listing by kind, and ignores the files of other programs. */
export function parseEntries(names: readonly string[]): FenceEntries {
  const marks = names.flatMap((name) => parseMark(name) ?? [])
  const attempts = names.flatMap((name) => parseAttempt(name) ?? [])
  const versions = names.flatMap((name) => parseVersion(name) ?? []).toSorted(compareVersions)
  const pinning = attempts.filter(({ pins }) => pins !== null)
  const tokens = [...marks, ...versions.slice(-1), ...pinning].map(({ token }) => token)
  return {
    usesNfs: names.includes(nfsMarker),
    marks,
    highest: tokens.length === 0 ? null : Math.max(...tokens),
    attempts,
    versions,
    originals: names.flatMap((name) => parseOriginal(name) ?? []),
    receipts: names.flatMap((name) => parseReceipt(name) ?? []),
    turns: names.flatMap((name) => parseTurn(name) ?? []),
  }
}

export function comparePositions(one: Position, other: Position): number {
  return one.token - other.token || one.sequence - other.sequence
}

/** Overlapping writes with one token can have the same position. The random parts of their names break the tie. */
export function compareVersions(one: VersionId, other: VersionId): number {
  return comparePositions(one, other) || Number(one.random > other.random) - Number(one.random < other.random)
}

export function markName(token: number): string {
  return `token-${digits(token)}`
}

export function newAttemptName({ token, pins }: Pick<Attempt, 'token' | 'pins'>, publishes?: VersionId): string {
  const unique = `${randomPart()}-${processIdentity()}`
  if (pins === null) return `write-${digits(token)}-${unique}`
  const label = publishes === undefined ? 'call' : `link-${formatVersionId(publishes)}`
  return `write-${digits(token)}-${label}-${unique}-pins-${pins}`
}

export function newTurnName(token: number): string {
  return `turn-${digits(token)}-${randomPart()}-${processIdentity()}`
}

export function receiptName(version: VersionId, fingerprint: string): string {
  return `write-receipt-${formatVersionId(version)}-${fingerprint}`
}

export function newOriginalName(token: number, fingerprint: string): string {
  return `write-${digits(token)}-original-${randomPart()}-${fingerprint}`
}

/** Returns the version that follows `latest`, or the first version. */
export function newVersion(token: number, latest: Version | undefined): Version {
  const sequence = latest?.token === token ? latest.sequence + 1 : 1
  const earlier = latest === undefined ? [beforeFirstWrite] : [latest, ...latest.history]
  const history: Position[] = []
  const random = randomPart()
  let name = `write-${digits(token)}-version-${sequence}-${random}`
  for (const position of earlier.filter((one) => one.token < token)) {
    const longer = `${name}-${position.token}.${position.sequence}`
    if (longer.length > nameLengthMax) break
    name = longer
    history.push(position)
  }
  return { name, token, sequence, random, history }
}

export function randomPart(): string {
  return randomBytes(8).toString('hex')
}

function digits(token: number): string {
  return String(token).padStart(16, '0')
}

function formatVersionId({ token, sequence, random }: VersionId): string {
  return `${digits(token)}-${sequence}-${random}`
}

function parseVersionId(text: string): VersionId {
  const [token, sequence, random = ''] = text.split('-')
  return { token: Number(token), sequence: Number(sequence), random }
}

function parseMark(name: string): Mark | null {
  const [, token] = /^token-(\d{16})$/.exec(name) ?? []
  return token === undefined ? null : { name, token: Number(token) }
}

function parseAttempt(name: string): Attempt | null {
  const [, token] = /^write-(\d{16})(?:-(?!version-|original-)|$)/.exec(name) ?? []
  if (token === undefined) return null
  const [, process = null, pins] = /-([0-9a-f]+\.\d+)(?:-pins-(\d+))?$/.exec(name) ?? []
  if (pins === undefined) return { name, token: Number(token), process, pins: null, publishes: null }
  return { name, token: Number(token), process, pins: Number(pins), publishes: parseLabel(name) }
}

function parseLabel(name: string): Attempt['publishes'] {
  const [, version] = /-link-(\d{16}-\d+-[0-9a-f]+)-/.exec(name) ?? []
  if (version !== undefined) return parseVersionId(version)
  return name.includes('-call-') ? null : 'unknown'
}

function parseVersion(name: string): Version | null {
  const [, token, sequence, random = '', history = ''] =
    /^write-(\d{16})-version-(\d+)-([0-9a-f]+)((?:-\d+\.\d+)*)$/.exec(name) ?? []
  if (token === undefined) return null
  return { name, token: Number(token), sequence: Number(sequence), random, history: parseHistory(history) }
}

function parseHistory(text: string): Position[] {
  const matches = [...text.matchAll(/(\d+)\.(\d+)/g)]
  return matches.map(([, token, sequence]) => ({ token: Number(token), sequence: Number(sequence) }))
}

function parseOriginal(name: string): Original | null {
  const [, fingerprint] = /^write-\d{16}-original-[0-9a-f]+-(.+)$/.exec(name) ?? []
  return fingerprint === undefined ? null : { name, fingerprint }
}

function parseTurn(name: string): Turn | null {
  const [, token, process = ''] = /^turn-(\d{16})-[0-9a-f]+-([0-9a-f]+\.\d+)$/.exec(name) ?? []
  return token === undefined ? null : { name, token: Number(token), process }
}

function parseReceipt(name: string): Receipt | null {
  const [, version, fingerprint = ''] = /^write-receipt-(\d{16}-\d+-[0-9a-f]+)-(.+)$/.exec(name) ?? []
  return version === undefined ? null : { name, version: parseVersionId(version), fingerprint }
}
