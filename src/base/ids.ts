// Branded types for ids and counters, so that the compiler keeps them apart. A brand exists only at compile time. The
// functions below are the only casts in the codebase. Call them where external input has been validated (codec, HTTP
// schema, storage load), or on the result of arithmetic on a branded number.

declare const brand: unique symbol
type Brand<Base, Name extends string> = Base & { readonly [brand]: Name }

/** A member of the cluster, `n1`, `n2`, ...: 1-32 characters of `[A-Za-z0-9._-]`. */
export type NodeId = Brand<string, 'NodeId'>
/** Identifies a cluster from its bootstrap on: 32 hexadecimal digits. */
export type ClusterId = Brand<string, 'ClusterId'>
/** One incarnation of a node's disk: 32 random hexadecimal digits, generated when the data directory is empty. */
export type DiskId = Brand<string, 'DiskId'>
/**
 * Identifies one run of a node's process, and increases with every start. The count restarts on a new disk, so in
 * commands each disk has its own range of epochs, above that of the previous disk (lockfsm/rules/admission.ts).
 */
export type ProcessEpoch = Brand<number, 'ProcessEpoch'>

/** Raft's term; 0 before the first election. */
export type Term = Brand<number, 'Term'>
/** Position in the Raft log, from 1. Index 0 comes before the first entry. */
export type Index = Brand<number, 'Index'>
/** Serial number of a disk write that the Raft core requested. It increases for the life of the process. */
export type WriteNumber = Brand<number, 'WriteNumber'>
/** Sum of the hashes of all records of a state, modulo 2^48. Equal states have equal digests. */
export type Digest = Brand<number, 'Digest'>
/** Identifies a log up to one entry: the first 16 bytes, in hexadecimal, of a SHA-256 over it and the previous hash. */
export type ChainHash = string
/** The replicated clock, in whole milliseconds. It is 0 when the cluster is bootstrapped. */
export type ClusterTime = Brand<number, 'ClusterTime'>

/**
 * Selects the behavior of all replicas: how `apply` executes a command, and which commands, peer messages and fields
 * exist. It starts at 1 and is upgraded by a log entry, so that all replicas switch at the same log index.
 */
export type ClusterVersion = Brand<number, 'ClusterVersion'>

/** Fencing token, from one store-wide counter. No token is issued twice. */
export type Token = Brand<number, 'Token'>
/** Arrival order of requests and sessions, from one store-wide counter. */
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
/** The cluster version of Holdfast 0.1.0. Every cluster starts at this version. */
export const firstClusterVersion = asClusterVersion(1)
export const asToken = (value: number): Token => value as Token
export const asSequence = (value: number): Sequence => value as Sequence
export const asLockName = (value: string): LockName => value as LockName
export const asSessionId = (value: string): SessionId => value as SessionId
export const asRequestId = (value: string): RequestId => value as RequestId
