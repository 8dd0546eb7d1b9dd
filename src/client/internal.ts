// The CLI's interface to the client. It is not public. Besides the client itself it exposes single calls without
// renewal, because a command such as `holdfast acquire` exits while its lock is still held. Code that must start
// without loading the whole client, such as the watchdog, imports from settings/, runtime/ and types/ instead.
export { isUnchangedByOffsets } from '../scheduling/jobs/cron.ts'
export { isInterval } from '../scheduling/jobs/interval.ts'
export type { NamedGrant } from './calls/acquisition.ts'
export { ExchangeError, isTlsFailure } from './connections/exchange.ts'
export { ByteStream } from './connections/byte-stream.ts'
export { Operations } from './calls/operations.ts'
export type { ReadOptions } from './calls/operations.ts'
export { Proclaimer } from './calls/proclaimer.ts'
export { isClusterView, isPause, parseRejection } from './calls/responses.ts'
export type {
  ClusterStatus,
  JobPage,
  JobStatus,
  LockPage,
  LockStatus,
  RequestedRun,
  SessionPage,
  SessionStatus,
} from './calls/responses.ts'
export {
  acceptingApiType,
  isBoolean,
  isCount,
  isRecord,
  isString,
  listOf,
  orAbsent,
  orNull,
  shapeOf,
} from './types/shapes.ts'
export type { Checked } from './types/shapes.ts'
export { lacksHolders } from './calls/whole-lock.ts'
export type { WholeLock } from './calls/whole-lock.ts'
export { processEnvironment, singleThreadEnvironment } from './environment.ts'
export { RunningSchedule } from './recipes/jobs/schedule.ts'
export { LockClient } from './lock-client.ts'
export type { Environment } from './leases/context.ts'
export { runCampaign } from './recipes/campaign.ts'
export type { Campaign } from './recipes/campaign.ts'
export { clusterOfLock } from './leases/lock.ts'
export { pauseScope } from './recipes/pause.ts'
export { Scope } from './leases/scope.ts'
export { RunningWorker } from './recipes/partitions/worker.ts'
export { elapsedMs, systemClock, systemTimers } from './runtime/clock.ts'
export type { Instant } from './runtime/clock.ts'
export { categoryOf, descriptionOf, howEnded, isHoldfastError, isRevocation } from './types/errors.ts'
export type { Holder, MultiLockWaiter, Pause, RunFailure, RunInfo, Waiter } from './types/status.ts'
export type { WatchTarget, WatchEvent } from './types/events.ts'
export { checkLockNames, checkRun, lockDelayMaxMs, retryDefaultMs, runAttemptsMax } from './settings/lock-options.ts'
export type { PauseResult, ResumeResult } from './types/pauses.ts'
export { describeFailure, reportOf } from './calls/run-outcome.ts'
export type { AttemptReport, StopRequest } from './calls/run-outcome.ts'
export { checkLockName, checkShare, permitsMax, resolveOptions, ttlMaxMs, ttlMinMs } from './settings/options.ts'
export type {
  AcquireOptions,
  BreakResult,
  ClientLock,
  ClientOptions,
  HoldingOptions,
  Lock,
  LockGroup,
  RevokeResult,
  RunOptions,
  ShareOptions,
  Trouble,
} from './types/locks.ts'
export { StreamReader } from './calls/stream-reader.ts'
export { firstHolders } from './recipes/first-holders.ts'
export { Credentials, resolveCredentials } from './settings/credentials.ts'
export { adviceIn } from './connections/gateway-advice.ts'
