// The names of the files in a fence directory. fence-directory.ts and nfs-protocol.ts explain what each one is for.
//
//   token-TOKEN                                       a mark
//   write-TOKEN-RANDOM-PROCESS[-pins-SEQUENCE]        an attempt, which pins versions on NFS
//   write-TOKEN-version-SEQUENCE-RANDOM[-HISTORY]     a version
//   write-TOKEN-original-RANDOM-FINGERPRINT           an original
//   nfs                                               the NFS marker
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
}

/** The position of a write among all writes of a file. The sequence numbers of each token start at 1. */
export interface Position {
  readonly token: number
  readonly sequence: number
}

export interface Version extends Position {
  readonly name: string
  /** The last position of each earlier token that wrote, newest first, as far as they fit into the name. */
  readonly history: readonly Position[]
}

export interface Original {
  readonly name: string
  readonly fingerprint: string
}

export interface FenceEntries {
  readonly usesNfs: boolean
  readonly marks: readonly Mark[]
  /** The highest token that has a mark. */
  readonly highest: number | null
  readonly attempts: readonly Attempt[]
  /** Sorted from the oldest to the latest. */
  readonly versions: readonly Version[]
  readonly originals: readonly Original[]
}

/** Ends a history that reaches back to the first write. */
const beforeFirstWrite: Position = { token: 0, sequence: 0 }
/** Most file systems allow 255 bytes. This leaves room for at least five tokens, and usually for more than ten. */
const nameLengthMax = 200

/** Sorts a directory listing by kind, and ignores the files of other programs. */
export function parseEntries(names: readonly string[]): FenceEntries {
  const marks = names.flatMap((name) => parseMark(name) ?? [])
  return {
    usesNfs: names.includes(nfsMarker),
    marks,
    highest: marks.length === 0 ? null : Math.max(...marks.map(({ token }) => token)),
    attempts: names.flatMap((name) => parseAttempt(name) ?? []),
    versions: names.flatMap((name) => parseVersion(name) ?? []).toSorted(compareVersions),
    originals: names.flatMap((name) => parseOriginal(name) ?? []),
  }
}

export function comparePositions(one: Position, other: Position): number {
  return one.token - other.token || one.sequence - other.sequence
}

/** Overlapping writes with one token can have the same position. The random parts of their names break the tie. */
export function compareVersions(one: Version, other: Version): number {
  return comparePositions(one, other) || Number(one.name > other.name) - Number(one.name < other.name)
}

export function markName(token: number): string {
  return `token-${digits(token)}`
}

export function newAttemptName({ token, pins }: Pick<Attempt, 'token' | 'pins'>): string {
  const name = `write-${digits(token)}-${randomPart()}-${processIdentity()}`
  return pins === null ? name : `${name}-pins-${pins}`
}

export function newOriginalName(token: number, fingerprint: string): string {
  return `write-${digits(token)}-original-${randomPart()}-${fingerprint}`
}

/** Returns the version that follows `latest`, or the first version. */
export function newVersion(token: number, latest: Version | undefined): Version {
  const sequence = latest?.token === token ? latest.sequence + 1 : 1
  const earlier = latest === undefined ? [beforeFirstWrite] : [latest, ...latest.history]
  const history: Position[] = []
  let name = `write-${digits(token)}-version-${sequence}-${randomPart()}`
  for (const position of earlier.filter((one) => one.token < token)) {
    const longer = `${name}-${position.token}.${position.sequence}`
    if (longer.length > nameLengthMax) break
    name = longer
    history.push(position)
  }
  return { name, token, sequence, history }
}

export function randomPart(): string {
  return randomBytes(8).toString('hex')
}

function digits(token: number): string {
  return String(token).padStart(16, '0')
}

function parseMark(name: string): Mark | null {
  const [, token] = /^token-(\d{16})$/.exec(name) ?? []
  return token === undefined ? null : { name, token: Number(token) }
}

function parseAttempt(name: string): Attempt | null {
  const [, token] = /^write-(\d{16})(?:-(?!version-|original-)|$)/.exec(name) ?? []
  if (token === undefined) return null
  const [, process = null, pins] = /-([0-9a-f]+\.\d+)(?:-pins-(\d+))?$/.exec(name) ?? []
  return { name, token: Number(token), process, pins: pins === undefined ? null : Number(pins) }
}

function parseVersion(name: string): Version | null {
  const [, token, sequence, history = ''] = /^write-(\d{16})-version-(\d+)-[0-9a-f]+((?:-\d+\.\d+)*)$/.exec(name) ?? []
  if (token === undefined) return null
  return { name, token: Number(token), sequence: Number(sequence), history: parseHistory(history) }
}

function parseHistory(text: string): Position[] {
  const matches = [...text.matchAll(/(\d+)\.(\d+)/g)]
  return matches.map(([, token, sequence]) => ({ token: Number(token), sequence: Number(sequence) }))
}

function parseOriginal(name: string): Original | null {
  const [, fingerprint] = /^write-\d{16}-original-[0-9a-f]+-(.+)$/.exec(name) ?? []
  return fingerprint === undefined ? null : { name, fingerprint }
}
