// The limits of the API.
import { cronLengthMax } from '../base/schedule-expression.ts'

/** Durations in milliseconds, sizes in bytes. */
export const limits = {
  ttlMinMs: 1000,
  ttlMaxMs: 86_400_000,
  ttlDefaultMs: 30_000,
  /** The longest time that one call stays open. It limits every poll, and every wait without `pollMs`. */
  callMaxMs: 240_000,
  waitMaxMs: 86_400_000,
  sessionsPerRenewalMax: 1000,
  metadataBytesMax: 4096,
  metadataDepthMax: 32,
  labelMax: 256,
  requestIdAloneMin: 16,
  locksPerRequestMax: 64,
  permitsMax: 1_000_000,
  lockDelayMaxMs: 3_600_000,
  pauseMaxMs: 366 * 86_400_000,
  runAttemptsDefault: 3,
  runAttemptsMax: 1000,
  cronMax: cronLengthMax,
  missedRunsMax: 10,
  heartbeatPartitionsMax: 1000,
  heartbeatNamesBytesMax: 64 * 1024,
  heartbeatFailuresMax: 100,
  pageDefault: 100,
  pageMax: 1000,
  /** The approximate size at which a page ends, even if it has fewer rows than its limit. */
  pageBytesMax: 1024 * 1024,
  bodyBytesMax: 64 * 1024,
  renewalBodyBytesMax: 256 * 1024,
  identitiesBodyBytesMax: 256 * 1024,
} as const
