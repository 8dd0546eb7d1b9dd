// Names and numbers that must not be mixed up. A brand exists only at compile time. The functions below are the only
// casts in the code base. Call them where foreign values have been validated (codec, HTTP schema, storage load), or
// where arithmetic on a branded number gives a number of the same kind.

declare const brand: unique symbol
type Brand<Base, Name extends string> = Base & { readonly [brand]: Name }

/** A member of the cluster, `n1`, `n2`, ...: 1-32 characters of `[A-Za-z0-9._-]`. */
export type NodeId = Brand<string, 'NodeId'>
/** The cluster as founded: 32 hexadecimal digits. */
export type ClusterId = Brand<string, 'ClusterId'>
/** One life of a node's disk: 32 hexadecimal digits, drawn when its folder was empty. */
export type DiskId = Brand<string, 'DiskId'>
/**
 * One life of a node's process. It grows with every start. A new disk begins again, so in commands each disk has a
 * range of its own, above that of the disk before (lockfsm/rules/epochs.ts).
 */
export type ProcessEpoch = Brand<number, 'ProcessEpoch'>

/** Raft's term; 0 before the first election. */
export type Term = Brand<number, 'Term'>
/** Position in the log, from 1; 0 is the place before the first entry. */
export type Index = Brand<number, 'Index'>
/** Number of a disk write that the core requested. It only grows while the process lives. */
export type WriteNumber = Brand<number, 'WriteNumber'>
/** Sum of the hashes of all records of a state, modulo 2^48. Equal states have equal digests. */
export type Digest = Brand<number, 'Digest'>
/** Whole milliseconds of replicated time, 0 at the founding of the cluster. */
export type ClusterTime = Brand<number, 'ClusterTime'>

/**
 * Which rules the replicas follow: what `apply` does with a command, and which commands, notes and fields there are. It
 * starts at 1 and is raised by an entry of the log, so that all replicas change at the same place.
 */
export type ClusterVersion = Brand<number, 'ClusterVersion'>

/** Fencing token: one store-wide counter from 1, never given twice. */
export type Token = Brand<number, 'Token'>
/** Place in line: one store-wide counter from 1. */
export type Sequence = Brand<number, 'Sequence'>
/** 1-512 bytes of UTF-8 without control characters and byte order marks; compared byte by byte. */
export type LockName = Brand<string, 'LockName'>
/** `s-` and, in decimal, the sequence number at which the session was opened. */
export type SessionId = Brand<string, 'SessionId'>
/** 1-128 characters of `[A-Za-z0-9._:-]`, chosen by the client. */
export type RequestId = Brand<string, 'RequestId'>

export const asNodeId = (value: string): NodeId => value as NodeId
export const asClusterId = (value: string): ClusterId => value as ClusterId
export const asDiskId = (value: string): DiskId => value as DiskId
export const asProcessEpoch = (value: number): ProcessEpoch => value as ProcessEpoch
export const asTerm = (value: number): Term => value as Term
export const asIndex = (value: number): Index => value as Index
export const asWriteNumber = (value: number): WriteNumber => value as WriteNumber
export const asDigest = (value: number): Digest => value as Digest
export const asClusterTime = (value: number): ClusterTime => value as ClusterTime
export const asClusterVersion = (value: number): ClusterVersion => value as ClusterVersion
/** The rules of Holdfast 0.1.0, with which every cluster begins. */
export const firstClusterVersion = asClusterVersion(1)
export const asToken = (value: number): Token => value as Token
export const asSequence = (value: number): Sequence => value as Sequence
export const asLockName = (value: string): LockName => value as LockName
export const asSessionId = (value: string): SessionId => value as SessionId
export const asRequestId = (value: string): RequestId => value as RequestId
