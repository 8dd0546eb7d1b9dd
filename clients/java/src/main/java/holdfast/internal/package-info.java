/**
 * The implementation of the client, which can change in any release. Start reading at {@code
 * LockingRecipe.callLocked}.
 *
 * <p>The classes form the layers that clients/ARCHITECTURE.md describes. A class uses only its own
 * layer and later ones, except that {@code Settings.build} creates the client. The layers share one
 * package, because their classes would otherwise have to be public.
 *
 * <ol>
 *   <li>Recipes: Candidate, ChangeQueue, DefaultClient, DefaultSession, DefaultView,
 *       ElectionRecipe, Handles, HolderChange, HolderTable, JobRecipe, JoinWarning, LazyResults,
 *       LeaderObserver, LockFactory, LockReader, LockRecipe, LockingRecipe, MultiLockRecipe,
 *       PartitionRecipe, PartitionSession, PartitionWorker, Recipe, ReopeningRecipe, Repeater,
 *       RunAttempt, ScheduleRecipe, Scheduler, SessionWorker, Supervisor, WatchEvents, WatchRecipe,
 *       Watcher
 *   <li>Leases: Acquisition, Engine, Execution, ExitWatcher, GrantReport, GrantedLock, Holding,
 *       LateRenewalTimer, Lease, LeaseSignal, LockKeeper, Mode, Options, Proclaimer,
 *       QueueListenerCall, ReentryDetector, RenewalHints, Renewer, RunOutcome, RunningWork,
 *       ScheduleRegistry, SessionKeeper, Shutdown, TakenLocks, Validity, WorkResult
 *   <li>Calls: Attempt, AttemptResult, Call, EventParser, FailedReply, Failures, Lane, Monitor,
 *       NoticeStream, Reachability, RejectionException, Request, Response, ResponseTimes, Router,
 *       StreamException, StreamReader, Throttle, Transport
 *   <li>Connections: Connection, Dialer, HttpReply, Pool, Resolver, ResponseTooLargeException
 *   <li>Settings: AccessKey, Certificates, ClientCertificate, Credential, Der, Endpoint,
 *       ExtraHeaders, Metadata, Names, Option, PrivateKeys, Reloader, SettingFile, Settings,
 *       SuppliedKey, Tls
 *   <li>Base: Activities, Backoff, Cancellation, Causes, Clock, EventLoop, Json, ListenerQueue,
 *       Log, Mailbox, Printable, Priority, Registration, Registry, StopReason, Threads, Waits
 * </ol>
 *
 * <p>Gson parses JSON, and HttpCore reads and writes HTTP messages. Only {@code Json} and {@code
 * Connection} import them, and the build relocates both. The module descriptor in src/main/module
 * is added after the relocation.
 */
@NullMarked
package holdfast.internal;

import org.jspecify.annotations.NullMarked;
