// The CLI's interface to the client. It is not public. Besides the client itself it exposes single calls without
// renewal, because a command such as `holdfast acquire` exits while its lock is still held. Code that must start
// without loading the whole client, such as the watchdog, imports from shared/ instead.
export { isUnchangedByOffsets } from '../scheduling/jobs/cron.ts'
export { isInterval } from '../scheduling/jobs/interval.ts'
export type { NamedGrant } from './calls/acquisition.ts'
export { ExchangeError, isTlsFailure } from './calls/exchange.ts'
export { ByteStream } from './calls/byte-stream.ts'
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
} from './calls/shapes.ts'
export type { Checked } from './calls/shapes.ts'
export { lacksHolders } from './calls/whole-lock.ts'
export type { WholeLock } from './calls/whole-lock.ts'
export { processEnvironment, singleThreadEnvironment } from './environment.ts'
export { RunningSchedule } from './jobs/schedule.ts'
export { LockClient } from './lock-client.ts'
export type { Environment } from './locks/context.ts'
export { runCampaign } from './locks/campaign.ts'
export type { Campaign } from './locks/campaign.ts'
export { clusterOfLock } from './locks/lock.ts'
export { pauseScope } from './locks/pause.ts'
export { Scope } from './locks/scope.ts'
export { RunningWorker } from './partitions/worker.ts'
export { elapsedMs, systemClock, systemTimers } from './shared/clock.ts'
export type { Instant } from './shared/clock.ts'
export { categoryOf, descriptionOf, howEnded, isHoldfastError, isRevocation } from './shared/errors.ts'
export type { Holder, MultiLockWaiter, Pause, RunFailure, RunInfo, Waiter } from './shared/status-types.ts'
export type { WatchTarget, WatchEvent } from './shared/event-types.ts'
export { checkLockNames, checkRun, lockDelayMaxMs, retryDefaultMs, runAttemptsMax } from './shared/lock-options.ts'
export type { PauseResult, ResumeResult } from './shared/pause-types.ts'
export { describeFailure, reportOf } from './shared/run-outcome.ts'
export type { AttemptReport, StopRequest } from './shared/run-outcome.ts'
export { checkLockName, checkShare, permitsMax, resolveOptions, ttlMaxMs, ttlMinMs } from './shared/options.ts'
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
} from './shared/types.ts'
export { firstHolders, Subscription } from './watching/subscription.ts'
export { Credentials, resolveCredentials } from './shared/credentials.ts'
export { adviceIn } from './calls/gateway-advice.ts'
