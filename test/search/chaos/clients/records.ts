// The records that clients write while using locks, one JSON line each: their requests, the responses, and until when
// they relied on each lock. The safety checks use only these records.
import { writeSync } from 'node:fs'
import type { Random } from '../../../support/random.ts'
import { instant } from './instant.ts'

export type ClientRecord =
  /** A request begins. `call` identifies it across all retries. */
  | { readonly kind: 'asks'; readonly call: string; readonly lock: string }
  | { readonly kind: 'granted'; readonly call: string; readonly token: number; readonly until: number }
  /**
   * The request was rejected because another client held the lock throughout its wait. A request that is neither
   * granted nor rejected has an unknown outcome.
   */
  | { readonly kind: 'refused'; readonly call: string }
  /** The client gives up on a request. If it sends the request again afterwards, it records another `asks`. */
  | { readonly kind: 'cancels'; readonly call: string; readonly lock: string }
  /** A node has acknowledged the cancellation. */
  | { readonly kind: 'canceled'; readonly call: string }
  /** The client was entitled to rely on its grant until this time, unless it released the lock earlier. */
  | { readonly kind: 'counts'; readonly token: number; readonly until: number }
  | { readonly kind: 'releases'; readonly lock: string; readonly token: number }
  | { readonly kind: 'released'; readonly token: number }
  /** The client learned that its grant has ended. `endedBy` is the reason, if a node reported one. */
  | { readonly kind: 'over'; readonly token: number; readonly endedBy: string | null; readonly why: string }
  | { readonly kind: 'reads'; readonly call: string; readonly lock: string }
  | { readonly kind: 'read'; readonly call: string; readonly holder: number | null }
  /** The client asked whether the token is still valid. */
  | { readonly kind: 'checked'; readonly call: string; readonly token: number; readonly valid: boolean }
  /** A Redis client relied on a key during this time. Its library knows no token. */
  | { readonly kind: 'heldKey'; readonly key: string; readonly since: number; readonly until: number }
  /** A call of a Redis client has failed, or a key still exists seconds after its only release. */
  | { readonly kind: 'failedKeyCall' | 'stuckKey'; readonly key: string }
  /** An unexpected response or process exit, which is always a violation. */
  | { readonly kind: 'strange'; readonly what: string }

/** A client record with the client's name and a timestamp. */
export type TimedRecord = ClientRecord & { readonly client: string; readonly at: number }

/** Returns the record with its times relative to `began`. */
export function since(began: number, records: TimedRecord): TimedRecord {
  const at = records.at - began
  if (records.kind === 'heldKey') return { ...records, at, since: records.since - began, until: records.until - began }
  return 'until' in records ? { ...records, at, until: records.until - began } : { ...records, at }
}

/** Writes a record with the current time. */
export type Recorder = (record: ClientRecord) => void

/** The options common to all kinds of chaos clients. */
export interface ChaosClientOptions {
  /** A unique name for the client. */
  readonly name: string
  readonly endpoints: readonly string[]
  readonly locks: readonly string[]
  readonly random: Random
  readonly tell: Recorder
}

/** Writes records to stdout synchronously, so that none are lost when the process is killed. */
export function stdoutRecorder(client: string): Recorder {
  return (record) => {
    writeSync(1, `${JSON.stringify({ ...record, client, at: instant() })}\n`)
  }
}
