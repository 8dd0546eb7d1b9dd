// The entry point for calls, whichever transport delivered them. `run` validates the input, authorizes the caller, checks
// the cluster version, and submits the command or reads the view. It audits and counts on the way. A transport only parses
// input, calls `authorizer.identify` and `run`, and serializes the result. Calls on Redis keys enter through
// redis/key-service.ts instead.
import { Readable } from 'node:stream'
import type { RandomBytes } from '../access/access-keys.ts'
import type { Access } from '../access/access.ts'
import type { ProblemDetails } from '../api/problem.ts'
import type { ServedNode } from '../node/node-interface.ts'
import type { Log } from '../telemetry/log.ts'
import type { Meter } from '../telemetry/metrics.ts'
import { Metrics } from '../telemetry/metrics.ts'
import type { AuditSink } from './auth/audit.ts'
import { Authorizer } from './auth/authorizer.ts'
import type { AuthContext, Caller } from './auth/authorizer.ts'
import { Connections } from './auth/connections.ts'
import { Enforcement } from './auth/enforcement.ts'
import { IdentityEditor } from './auth/identity-editor.ts'
import { IssuerOutages } from './auth/issuer-outages.ts'
import { Quotas } from './auth/quotas.ts'
import { afterRealTime, Reauthorizer } from './auth/reauthorizer.ts'
import type { After } from './auth/reauthorizer.ts'
import { CommandCall } from './command-call.ts'
import { checkServedVersion, needsBarrier } from './core/barrier.ts'
import type { NeedsBarrier } from './core/barrier.ts'
import { loadedTable, whyNotReady } from './core/node-status.ts'
import { Reads } from './core/reads.ts'
import type { View } from './core/reads.ts'
import { NotReady, ProblemError, shorten } from './core/rejections.ts'
import { ok, RawBody } from './core/responder.ts'
import type { Input, Responder, Result } from './core/responder.ts'
import { timelessLoop, TimeSlice } from './core/time-slice.ts'
import type { EventLoop } from './core/time-slice.ts'
import { UnsentBytes } from './core/unsent-bytes.ts'
import { validate } from './core/validation.ts'
import { LimitMonitor } from './limits/limit-monitor.ts'
import type { LimitSources } from './limits/limit-table.ts'
import * as operations from './operations/index.ts'
import type {
  AdminOperation,
  Backend,
  Call,
  CommandOperation,
  CompositeOperation,
  Done,
  Operation,
  ReadOperation,
} from './operations/operation.ts'
import { isOperatorCommand, OperatorGate } from './operator-gate.ts'
import { GroupCache } from './workers/group-cache.ts'
import { inlineEvaluator } from './workers/next-run.ts'
import type { CronEvaluator } from './workers/next-run.ts'

/** Short enough for a revocation to end open calls within a second. */
const identitiesCheckMs = 250
const loadingCheckMs = 50

/**
 * Why a call that has had no effect must start again: a check depends on what the lock table may lack, the caller's
 * identity may have changed, or the node has not loaded its data.
 */
type Obstacle = NeedsBarrier | 'needsConfirmation' | 'needsLoadedData'

export interface ServiceOptions {
  readonly log: Log
  /** Default: every call is allowed. */
  readonly access?: Access | undefined
  /** Replicates the identities of the access file as soon as the cluster can. Default: false. */
  readonly replicatesIdentities?: boolean
  /** Without `access`: serve no clients if the cluster enforces permissions. Default: false. */
  readonly failsClosed?: boolean
  /** Default: no audit log is written. */
  readonly audit?: AuditSink
  /** The maximum number of client connections of all transports. Default: no limit. */
  readonly clientsMax?: number | null
  /** The budget for the unsent bytes of all responses. Default: no limit. */
  readonly unsentBytesMax?: number
  /** Default: the timers of the process. */
  readonly after?: After
  /** Default: calls take no time, so all of them start at once. */
  readonly loop?: EventLoop | undefined
  /** Default: cron expressions take no time either, so they need no thread. */
  readonly cron?: CronEvaluator
  /** Default: the clock of the machine. */
  readonly wallClock?: () => number
  /** The source of new access keys. Default: the secure generator of the operating system. */
  readonly randomBytes?: RandomBytes
}

export class Service implements Backend {
  readonly node: ServedNode
  readonly log: Log
  readonly metrics: Metrics
  readonly authorizer: Authorizer
  readonly reauthorizer: Reauthorizer | null
  readonly identityEditor: IdentityEditor
  readonly quotas: Quotas
  readonly connections: Connections
  readonly limits: LimitMonitor
  readonly reads: Reads
  /** A transport reports the bytes that its clients have not read yet. */
  readonly unsent: UnsentBytes
  /** A transport asks it before it starts a call. */
  readonly slice: TimeSlice
  readonly after: After
  readonly cron: CronEvaluator
  readonly groups = new GroupCache()
  readonly planningSessions = new Set<string>()
  readonly wallClock: () => number
  readonly randomBytes: RandomBytes | undefined
  /** Null where calls take no time, and so cannot be late. */
  readonly #operatorGate: OperatorGate | null
  #isClosed = false

  constructor(node: ServedNode, options: ServiceOptions) {
    const { log, access, audit = () => {}, clientsMax, after, wallClock = Date.now } = options
    this.node = node
    this.log = log
    this.wallClock = wallClock
    this.after = after ?? afterRealTime
    this.cron = options.cron ?? inlineEvaluator
    this.randomBytes = options.randomBytes
    this.reads = new Reads(node, (user, resource) => this.quotas.check(user, resource))
    const mode = access?.mode ?? (options.failsClosed === true ? 'unset' : 'open')
    const enforcement = new Enforcement(mode, node, log)
    this.authorizer = new Authorizer(node, { reads: this.reads, access: access ?? null, enforcement, audit, wallClock })
    this.identityEditor = new IdentityEditor(this.authorizer, { reads: this.reads, now: wallClock, after: this.after })
    this.reauthorizer = mode === 'require' || mode === 'unset' ? new Reauthorizer(this.authorizer, after) : null
    this.quotas = new Quotas(this.authorizer, this.reads, log, clientsMax ?? Infinity)
    this.connections = new Connections(this.authorizer, this.quotas)
    this.metrics = new Metrics(node)
    this.slice = new TimeSlice(options.loop ?? timelessLoop)
    this.#operatorGate = options.loop === undefined ? null : new OperatorGate(options.loop, this.slice, node.stalls)
    this.metrics.addOverloadWaits(node, this.slice.waits)
    this.limits = new LimitMonitor(() => this.#limitSources(), log)
    this.limits.addMetrics(this.metrics)
    this.unsent = new UnsentBytes(options.unsentBytesMax ?? Infinity, log)
    this.unsent.addMetrics(this.metrics)
    this.metrics.gauge('reads_open', 'Linearizable reads in progress.', () => this.reads.pools.reads.total)
    this.metrics.counter(
      'access_refusals_total',
      'Calls denied for authentication, permission, ownership or quota; with `--access report`, calls that would be ' +
        'denied.',
      () => this.authorizer.audit.denials,
    )
    this.metrics.gauge(
      'key_expires_timestamp_seconds',
      'Earliest expiry of an access key that is not revoked, as a Unix timestamp, which may be in the past; +Inf if there is none.',
      () => (access?.earliestKeyExpiry ?? Infinity) / 1000,
    )
    // Creating the meters now exports their series before the first call.
    this.metrics.meter('key_transaction')
    for (const { metric } of Object.values(operations)) if (metric !== undefined) this.metrics.meter(metric)
    if (access !== undefined) this.#followIdentities(options, new IssuerOutages(node, access.jwts))
  }

  /** Runs a call. The responder receives exactly one response, unless the client disconnects first. Never throws. */
  run(operation: Operation, caller: Caller, input: Input, responder: Responder): void {
    if (this.#operatorGate === null || !isOperatorCommand(operation))
      return this.#start(operation, caller, input, responder)
    this.#operatorGate.admit(responder, (rejection) => {
      if (rejection === null) this.#start(operation, caller, input, responder)
      else this.reject(responder, rejection)
    })
  }

  #start(operation: Operation, caller: Caller, input: Input, responder: Responder, isPastBarrier = false): void {
    try {
      const { params, query, isFromLibrary, idempotencyKey, lastEventId } = input
      // This comes first, because another cluster may also have other access keys, and a denial would hide the cause.
      if (input.cluster !== undefined) this.#checkCluster(input.cluster)
      const body = validate(operation, input)
      const auth = this.authorizer.contextOf(caller, operation, input)
      const call = {
        params,
        query,
        body,
        isFromLibrary,
        idempotencyKey,
        lastEventId,
        isPastBarrier,
        auth,
        backend: this,
      }
      const obstacle = this.#authorize(operation, call) ?? this.#dispatch(operation, call, responder)
      if (obstacle !== null) this.#restartAfter(obstacle, operation, auth, responder)
    } catch (error) {
      if (error instanceof ProblemError) this.reject(responder, error.problem)
      else responder.fail(error)
    }
  }

  #authorize(operation: Operation, { auth, isPastBarrier }: Call): Obstacle | null {
    const { authorizer } = this
    if (authorizer.authorize(auth, isPastBarrier) === needsBarrier) return needsBarrier
    if (authorizer.needsConfirmation(auth, isPastBarrier)) return 'needsConfirmation'
    // Commands and views fail at once without the data, so that their clients try another node.
    return 'run' in operation && authorizer.needsLoadedData(operation) ? 'needsLoadedData' : null
  }

  #dispatch(operation: Operation, call: Call, responder: Responder): NeedsBarrier | null {
    if ('command' in operation) return this.#command(operation, call, responder)
    if ('compose' in operation) return this.#compose(operation, call, responder)
    if ('view' in operation) this.#read(operation, call, responder)
    else administer(operation, call, responder)
    return null
  }

  #restartAfter(obstacle: Obstacle, operation: Operation, auth: AuthContext, responder: Responder): void {
    const { caller, input } = auth
    if (obstacle === 'needsLoadedData') {
      return this.after(loadingCheckMs, () => {
        if (responder.isOpen && !this.#isClosed) this.#start(operation, caller, input, responder)
      })
    }
    // A call that waits only for the confirmation was authorized, so its failure is counted and audited under its own name.
    const wasAuthorized = obstacle === 'needsConfirmation'
    const { metric } = operation
    this.reads.begin(responder, {
      meter: wasAuthorized && metric !== undefined ? this.metrics.meter(metric) : this.#unstarted(),
      user: auth,
      stale: false,
      isLong: false,
      view: () => {
        this.#start(operation, caller, input, responder, true)
        return 'restarted'
      },
      failed: ({ code }) => {
        if (!wasAuthorized || code !== 'no_leader' || !auth.isAudited) return
        if (!auth.hasAuditQuota || this.quotas.check(auth, 'audit_lines') === null) auth.recordAction(code)
      },
    })
  }

  /** Rejects a call that was not started, and counts it. Transports use this for input that they cannot parse. */
  reject(responder: Responder, problem: ProblemDetails): void {
    this.#unstarted().count(problem.code)
    responder.respond({ problem }, null)
  }

  close(): void {
    this.#isClosed = true
    this.reauthorizer?.close()
    this.limits.close()
    this.cron.close()
    this.authorizer.audit.flush()
  }

  #unstarted(): Meter {
    return this.metrics.meter('unread')
  }

  #limitSources(): LimitSources {
    const table = loadedTable(this.node)
    const { authorizer, quotas, connections } = this
    return { table, access: authorizer.access, pools: quotas.pools, connections, disk: this.node.space.disk }
  }

  #followIdentities(options: ServiceOptions, outages: IssuerOutages): void {
    const { replicatesIdentities = false } = options
    this.after(identitiesCheckMs, () => {
      if (this.#isClosed) return
      this.authorizer.identities?.check()
      outages.check()
      if (replicatesIdentities) this.identityEditor.replicateOnce((message) => this.log.warn(message))
      this.#followIdentities(options, outages)
    })
  }

  #command(operation: CommandOperation, call: Call, responder: Responder): NeedsBarrier | null {
    const { auth, isPastBarrier } = call
    // A node that is not bootstrapped has no version yet, and rejects the command itself.
    if (this.node.replica !== null && checkServedVersion(this.node, isPastBarrier) === needsBarrier) return needsBarrier
    const built = operation.command(call)
    const command = built === needsBarrier ? needsBarrier : auth.attachActor(built, isPastBarrier)
    if (command === needsBarrier) return needsBarrier
    new CommandCall(operation, call, command, responder).begin()
    return null
  }

  #read(operation: ReadOperation, call: Call, responder: Responder): void {
    const restart = (): void => this.#start(operation, call.auth.caller, call.auth.input, responder)
    const { metric, isLong = false } = operation
    const stale = Object(call.query).consistency === 'stale'
    const view = postponable(operation.view(call, responder), responder, restart)
    const mayBeOutdated = stale && !call.isPastBarrier
    this.reads.begin(responder, {
      meter: this.metrics.meter(metric),
      user: call.auth,
      stale,
      isLong,
      view: mayBeOutdated ? this.#restartIfOutdated(call.auth, view, restart) : view,
    })
  }

  /** A long read waits in a queue, and a stale one may have been authorized by a node that lags behind the log. */
  #restartIfOutdated(auth: AuthContext, view: View, restart: () => void): View {
    return (state, isLong) => {
      if (!isLong || !this.authorizer.isOutdated(auth)) return view(state, isLong)
      restart()
      return 'restarted'
    }
  }

  #compose(operation: CompositeOperation, call: Call, responder: Responder): NeedsBarrier | null {
    if (checkServedVersion(this.node, call.isPastBarrier) === needsBarrier) return needsBarrier
    const meter = this.metrics.meter(operation.metric)
    const startedAt = performance.now()
    const respond = (result: Result): void => {
      if (!responder.isOpen) return
      responder.respond(result, null)
      meter.count('problem' in result ? result.problem.code : 'ok', performance.now() - startedAt)
    }
    const reject = (error: unknown): void => {
      if (!(error instanceof ProblemError)) throw error
      respond({ problem: error.problem })
    }
    operation
      .compose(call, responder)
      .then((body) => respond(ok(body)), reject)
      .catch((error: unknown) => {
        meter.count('internal')
        responder.fail(error)
      })
    return null
  }

  /** Tokens and session ids are unique only within a cluster, so a call for another one could hit an unrelated holder. */
  #checkCluster(named: string): void {
    const own = this.node.bootstrapRecord?.clusterId
    if (named === own) return
    // The node may yet join the named cluster, so the client must not conclude that the cluster was replaced.
    if (own === undefined) throw new NotReady(whyNotReady(this.node))
    const detail = `nothing was done: the request is for cluster ${JSON.stringify(shorten(named))}, but this node belongs to cluster ${own}`
    throw new ProblemError({ code: 'wrong_cluster', detail, clusterId: own })
  }
}

/**
 * A read on a shared connection waits until its client has taken the earlier responses. Otherwise a hundred large ones
 * would be built at once, and delay the renewals behind them. It then starts again, because its permission may have ended.
 */
function postponable(view: View, responder: Responder, restart: () => void): View {
  return (state, isLong) => (responder.postpone?.(restart) === true ? 'restarted' : view(state, isLong))
}

/** An action is also audited if the client disconnects, because it may take effect anyway. */
function administer(operation: AdminOperation, call: Call, responder: Responder): void {
  let isRecorded = !call.auth.isAudited
  const record = (outcome: string): void => {
    if (!isRecorded) call.auth.recordAction(outcome)
    isRecorded = true
  }
  responder.whenGone(() => record('disconnected'))
  const done: Done = (result, index) => {
    const content = 'body' in result && result.body instanceof RawBody ? result.body.content : null
    const download = content instanceof Readable ? content : null
    if (!responder.isOpen) {
      download?.destroy()
      return record('disconnected')
    }
    if (download === null) record('problem' in result ? result.problem.code : 'ok')
    else watchDownload(call, download, record)
    responder.respond(result, index ?? null)
  }
  const fail = (error: unknown): void => {
    record('internal')
    responder.fail(error)
  }
  try {
    operation.run(call, done, responder)?.catch(fail)
  } catch (error) {
    fail(error)
  }
}

/** A download can take long, so its start is audited too, and it is aborted if its caller loses the permission. */
function watchDownload({ auth, backend }: Call, download: Readable, record: (outcome: string) => void): void {
  if (auth.isAudited) auth.recordAction('started')
  backend.reauthorizer?.watchStream(auth, ({ code, detail }) => {
    record(code)
    download.destroy(new Error(detail))
  })
  download.once('close', () => {
    backend.reauthorizer?.forget(auth)
    record(download.readableEnded ? 'ok' : 'disconnected')
  })
}
