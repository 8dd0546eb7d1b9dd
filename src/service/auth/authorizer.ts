// Authenticates callers and authorizes their calls. Permissions are checked here and never in the lock table, because
// nodes can have different policies for a while and must still apply every entry in the same way.
import { noCredential } from '../../access/access.ts'
import type { Credential, AuthnResult, Access, PolicyChange } from '../../access/access.ts'
import { changesBetween } from '../../access/policy.ts'
import type { Identity } from '../../access/policy.ts'
import { Permissions } from '../../access/permissions.ts'
import type { ProblemDetails } from '../../api/problem.ts'
import { asRequestId } from '../../base/ids.ts'
import type { RequestId } from '../../base/ids.ts'
import { otherOwner } from '../../lockfsm/rules/commands.ts'
import { countOwnerless, usedBy } from '../../lockfsm/state/usage.ts'
import type { Actor } from '../../lockfsm/state/command.ts'
import { withStoredRequestId } from '../../lockfsm/views/queries.ts'
import type { ActorIdentity, CommandResult, FinalResult, UnstampedCommand } from '../../node/commands/submission.ts'
import type { ServedNode } from '../../node/node-interface.ts'
import { needsBarrier, requestBarrier } from '../core/barrier.ts'
import type { NeedsBarrier } from '../core/barrier.ts'
import { whyNotReady } from '../core/node-status.ts'
import type { Reads } from '../core/reads.ts'
import { unidentified } from '../core/pool.ts'
import { ProblemError } from '../core/rejections.ts'
import type { Input } from '../core/responder.ts'
import { isRelease, treatmentOf } from '../core/roles.ts'
import type { WithRole } from '../core/roles.ts'
import { auditedFields, AuditLog } from './audit.ts'
import type { AuditEvent, AuditSink } from './audit.ts'
import type { Enforcement } from './enforcement.ts'
import { IdentitySync } from './identity-sync.ts'
import { restrictToOwnerless } from './ownerless.ts'
import { denialFor, mayOperate, reliesOnOwnerless, unauthenticated } from './permissions.ts'
import type { Requirement } from './permissions.ts'

/** The sender of a request, or of all calls on a multiplexed connection. */
export interface Caller {
  readonly credential: Credential
  readonly address: string | null
}

/** The part of an operation that authorization needs. A null requirement means that the operation is public. */
export interface Protected extends WithRole {
  readonly name: string
  readonly requires: Requirement | null
}

interface AuthorizerDeps {
  readonly reads: Reads
  readonly access: Access | null
  readonly enforcement: Enforcement
  readonly audit: AuditSink
  readonly wallClock: () => number
}

export class Authorizer {
  /** Null if the node has no access file, so that every call is allowed unless `enforcement` has closed it. */
  readonly access: Access | null
  /** Null if `access` is. */
  readonly identities: IdentitySync | null
  readonly audit: AuditLog
  readonly node: ServedNode
  readonly enforcement: Enforcement
  readonly #reads: Reads

  constructor(node: ServedNode, { reads, access, enforcement, audit, wallClock }: AuthorizerDeps) {
    this.node = node
    this.#reads = reads
    this.access = access
    this.enforcement = enforcement
    this.audit = new AuditLog(node.setup.self, audit)
    this.identities = access === null ? null : new IdentitySync(node, access, wallClock)
    // The node that changes the replicated identities audits that, with the caller.
    access?.onChange((change) => change.cause === 'file' && this.audit.action(reloadEvent(change)))
  }

  /** Calls `identified` synchronously, unless the credential is unknown or the signature of a token has to be verified. */
  identify(authorization: string | undefined, address: string | null, identified: (caller: Caller) => void): void {
    this.#parse(authorization, address, (caller) => {
      const result = this.isEnforced ? this.authenticate(caller) : noCredential
      if (result.kind !== 'wrong' || result.isUnknown !== true) return identified(caller)
      this.#catchUp((obstacle) => {
        if (obstacle === null) return this.#parse(authorization, address, identified)
        const why = `${result.why}. It may also be new, which cannot be checked now: ${obstacle}`
        identified({ credential: { kind: 'unchecked', why }, address })
      })
    })
  }

  /** All unknown callers have one share of the node's reads, and share their read rounds, so a flood of them is bounded. */
  #catchUp(done: (obstacle: string | null) => void): void {
    if (this.node.replica?.fitness.canStartRequests !== true) return done(whyNotReady(this.node))
    this.#reads.awaitBarrier(unidentified, (problem) => done(problem?.detail ?? null))
  }

  #parse(authorization: string | undefined, address: string | null, identified: (caller: Caller) => void): void {
    this.identities?.refresh()
    const examined = this.access?.parseCredential(authorization) ?? noCredential
    if (examined instanceof Promise) void examined.then((credential) => identified({ credential, address }))
    else identified({ credential: examined, address })
  }

  /** Authenticates the caller of a call by the node's latest identities. */
  contextOf(caller: Caller, operation: Protected, input: Input): AuthContext {
    this.identities?.refresh()
    return new AuthContext(this, caller, operation, input)
  }

  /** Null if the call is allowed. Throws a ProblemError if it is denied. With `--access report` the denial is only recorded. */
  authorize(auth: AuthContext, isPastBarrier: boolean): NeedsBarrier | null {
    if (this.checkTable(auth, isPastBarrier) === needsBarrier) return needsBarrier
    const denial = auth.denial()
    if (denial === null) return null
    // The permission may have been granted a moment ago, and a key may have expired only in an old access file.
    const mayBeOutdated = this.isEnforced && (denial.code === 'forbidden' || this.mustConfirm(auth))
    if (mayBeOutdated && !isPastBarrier) return requestBarrier(this.node)
    auth.recordDenial(denial)
    if (this.isEnforced) throw new ProblemError(denial)
    return null
  }

  /** Null if the lock table is recent enough to authorize the call. Throws a ProblemError if the node is closed or not ready. */
  checkTable(auth: AuthContext, isPastBarrier: boolean): NeedsBarrier | null {
    if (auth.operation.requires === null) return null
    if (this.enforcement.admit(auth, isPastBarrier) === needsBarrier) return needsBarrier
    if (this.access === null || isPastBarrier) return null
    const lacksOwnerless = reliesOnOwnerless(auth.authentication, auth.operation) && !this.hasOwnerless()
    return lacksOwnerless ? requestBarrier(this.node) : null
  }

  /** Whether an authorized call must pass a read barrier and then be authorized again. */
  needsConfirmation(auth: AuthContext, isPastBarrier: boolean): boolean {
    return (
      this.mustConfirm(auth) && auth.operation.requires !== null && !this.#revealsNothingNew(auth) && !isPastBarrier
    )
  }

  /**
   * Whether a call that needs no read barrier must wait until the node has loaded its data. Before that, the node cannot
   * know whether replicated identities have replaced its access file.
   */
  needsLoadedData({ requires }: Protected): boolean {
    return this.node.replica === null && this.node.bootstrapRecord !== null && this.isEnforced && requires !== null
  }

  /** Whether the caller's credential may have been revoked, so that its call must first pass a read barrier. */
  mustConfirm(auth: AuthContext): boolean {
    if (!this.isEnforced || auth.identity === null || this.identities === null) return false
    if (this.identities.isConfirmed) return this.identities.isChanging(auth)
    this.identities.confirm()
    return true
  }

  /**
   * The state that this node has applied is as old as its policy, so it may be read without a quorum. A backup also has
   * the committed entries that are not applied yet.
   */
  #revealsNothingNew(auth: AuthContext): boolean {
    if (this.identities?.isChanging(auth) === true) return false
    const { replica } = this.node
    const isApplied = replica?.hasState !== true || replica.appliedIndex >= replica.core.raft.commitIndex
    return auth.isLocal && (isApplied || !auth.isOperatorAction)
  }

  /**
   * Whether a read must be authorized again, because the node has since learned of a change that concerns its caller.
   * The state that it would read is then newer than its authorization.
   */
  isOutdated(auth: AuthContext): boolean {
    if (!this.isEnforced) return this.enforcement.isClosed
    this.identities?.refresh()
    if (this.identities?.isChanging(auth) === true) return true
    const now = auth.reauthenticate()
    const permissions = now.identity?.permissions ?? Permissions.none
    return now.kind !== auth.authentication.kind || !permissions.isSameAs(auth.permissions, 'read')
  }

  get isEnforced(): boolean {
    return this.access?.mode === 'require'
  }

  /** Checks a credential against the current policy. */
  authenticate({ credential }: Caller): AuthnResult {
    return this.access?.authenticate(credential) ?? noCredential
  }

  /** Whether any session or request in this node's lock table has no owner. */
  readonly hasOwnerless = (): boolean => {
    const { replica } = this.node
    return replica !== null && countOwnerless(replica.table) > 0
  }
}

/** A call and its authenticated caller. It determines the actor of the command, what the response may show, and the audit events. */
export class AuthContext {
  /** The result of authentication at the start of the call. */
  readonly authentication: AuthnResult
  readonly caller: Caller
  readonly operation: Protected
  readonly input: Input
  readonly #authorizer: Authorizer

  constructor(authorizer: Authorizer, caller: Caller, operation: Protected, input: Input) {
    this.authentication = authorizer.authenticate(caller)
    this.#authorizer = authorizer
    this.caller = caller
    this.operation = operation
    this.input = input
  }

  get identity(): string | null {
    return this.authentication.identity?.name ?? null
  }

  /** The identity that `attachActor` names, for the commands that the node itself submits on behalf of this call. */
  get actorIdentity(): ActorIdentity {
    return this.#authorizer.access === null ? undefined : this.identity
  }

  /** A caller has all permissions unless the node enforces them. */
  get permissions(): Permissions {
    return this.#authorizer.isEnforced
      ? (this.authentication.identity?.permissions ?? Permissions.none)
      : Permissions.all
  }

  /** Whether the node enforces permissions and the caller has sent no access key or JWT. */
  get isAnonymous(): boolean {
    return this.authentication.kind === 'none' && this.#authorizer.isEnforced
  }

  /** Null if the call is allowed, according to this node's identities and lock table. */
  denial(authentication = this.authentication): ProblemDetails | null {
    const { requires, role } = this.operation
    if (requires === null || this.#authorizer.access === null) return null
    return denialFor(authentication, { requires, role }, this.input, this.#authorizer.hasOwnerless)
  }

  /**
   * Like `denial`, by the current policy, and also with `--access report`. A caller who is served only for the time being
   * must not give itself permissions that last.
   */
  strictDenial(): ProblemDetails | null {
    return this.denial(this.reauthenticate())
  }

  get credential(): Credential {
    return this.caller.credential
  }

  /** Checks the caller's access key or JWT again, because it may have expired or been revoked. */
  reauthenticate(): AuthnResult {
    return this.#authorizer.authenticate(this.caller)
  }

  /** Like `reauthenticate`, but does not count as a use of the key. */
  verifyCredential(): AuthnResult {
    return this.#authorizer.access?.verify(this.credential) ?? noCredential
  }

  /** Anyone who knows a request id can retry the request, so only its owner sees the id. Others see an empty string. */
  redactRequestId(requestId: RequestId, owner: string | undefined): RequestId {
    const isVisible = owner === undefined ? !this.#authorizer.isEnforced : owner === this.identity
    return isVisible ? requestId : asRequestId('')
  }

  /** Sets the actor of a new command. Throws a ProblemError. */
  attachActor(given: UnstampedCommand, isPastBarrier: boolean): UnstampedCommand | NeedsBarrier {
    const command = this.isAnonymous ? this.#restrictAnonymous(given, isPastBarrier) : given
    const authorizer = this.#authorizer
    if (command === needsBarrier || authorizer.access === null) return command
    const actors = actorsOf(this.authentication.identity)
    // The command is changed in place, because a copy would cost more than the rest of authorization.
    const mutable: { kind: string; by?: Actor } = command
    if (!authorizer.isEnforced) mutable.by = actors.unbound
    else if (this.authentication.kind === 'revoked') mutable.by = actors.revoked
    else mutable.by = this.#mayOperate(command) ? actors.operator : actors.holder
    return command
  }

  get isOperatorAction(): boolean {
    const permission = this.operation.requires?.permission
    return permission === 'operate' || permission === 'administer'
  }

  /** Operator actions, and calls that give a reason, are audited regardless of their outcome. */
  get isAudited(): boolean {
    const { query } = this.input
    return this.isOperatorAction || (typeof query === 'object' && query !== null && 'reason' in query)
  }

  /** An operator of all locks is no tenant, and must be able to clean up after one at full speed. */
  get hasAuditQuota(): boolean {
    return this.authentication.kind === 'proven'
      ? !this.authentication.identity.permissions.onAll('operate')
      : this.#authorizer.isEnforced
  }

  recordAction(outcome: string, owners: readonly string[] = []): void {
    const { audit, isEnforced } = this.#authorizer
    const event = this.auditEvent({ outcome, ...(owners.length > 0 && { owners }) })
    // No quota may reject a release or a renewal. Their lines are throttled, unless another identity loses a lock.
    const keepsGrant = treatmentOf(this.operation).servesHolder && !isRelease(this.operation)
    const isRepeatable = !this.isOperatorAction && (owners.length === 0 || keepsGrant)
    if (!this.hasAuditQuota) audit.action(event)
    else if (isRepeatable && isEnforced) audit.throttled(event)
    else audit.countedAction(event)
  }

  recordDenial({ code, detail }: ProblemDetails): void {
    const fields = { outcome: code, detail }
    this.#authorizer.audit.denial(
      this.auditEvent(this.#authorizer.isEnforced ? fields : { enforced: false, ...fields }),
    )
  }

  /** Records the result of a command if it is an audited action or a denial. */
  recordResult(command: UnstampedCommand, result: CommandResult): void {
    const { by } = command
    if (by === undefined && !this.isAudited) return
    const owners = result.kind === 'outcome' ? ownersIn(result.result) : this.#presumedOwners(command)
    if (by !== undefined && owners.length > 0 && !this.#mayOperate(command))
      this.recordDenial({ code: 'not_owner', detail: `it belongs to ${owners.join(', ')}` })
    else if (result.kind === 'outcome' && this.#isOverLimit(command, result.result))
      this.recordDenial({ code: 'quota_exceeded', detail: this.#describeQuota(result.result) })
    if (this.isAudited || (owners.length > 0 && by?.mayOperate === true)) this.recordAction(outcomeOf(result), owners)
  }

  /** Whether the call only reads this node's own state. */
  get isLocal(): boolean {
    const operation = this.operation
    return (
      Object(this.input.query).consistency === 'stale' ||
      ('run' in operation && operation.requires?.permission === 'read')
    )
  }

  /** Returns the command that a caller without an identity may send instead of this one. */
  #restrictAnonymous(command: UnstampedCommand, isPastBarrier: boolean): UnstampedCommand | NeedsBarrier {
    const { node } = this.#authorizer
    const allowed = node.replica === null ? null : restrictToOwnerless(node.replica.table, command)
    if (allowed !== null) return allowed
    if (!isPastBarrier) return requestBarrier(node)
    const denial = unauthenticated(noCredential)
    this.recordDenial(denial)
    throw new ProblemError(denial)
  }

  #mayOperate(command: UnstampedCommand): boolean {
    const { requires } = this.operation
    if (requires === null) return false
    // A lock in a session counts toward the quota of the session's owner, who may be outside the caller's scope.
    const isInSession = command.kind === 'acquire' && command.session !== null
    return mayOperate(this.authentication, isInSession ? onSessions : requires, this.input)
  }

  /** The owners according to the local lock table, for a command whose outcome is unknown. */
  #presumedOwners(command: UnstampedCommand): readonly string[] {
    const { replica } = this.#authorizer.node
    if (replica === null || command.by === undefined) return noOwners
    const stamped = { submittedAt: replica.clusterTime, ...command }
    const owner = otherOwner(replica.table, withStoredRequestId(replica.table, stamped), command.by)
    return owner === null ? noOwners : [owner]
  }

  #isOverLimit(command: UnstampedCommand, result: FinalResult): boolean {
    if (result.kind === 'rejected') return result.code === 'quota_exceeded' && result.identity !== undefined
    if (this.#authorizer.isEnforced) return false
    const createsKey = command.kind === 'changeLocks' && command.keys.some(({ change }) => change?.kind === 'create')
    if (!createsKey && result.kind !== 'granted' && result.kind !== 'sessionOpened') return false
    const { identity } = this.authentication
    const { replica } = this.#authorizer.node
    return identity !== undefined && replica !== null && usedBy(replica.table, identity.name) > identity.limit
  }

  #describeQuota(result: FinalResult): string {
    const isShare = result.kind === 'rejected' && result.code === 'quota_exceeded' && result.limit !== 'identity'
    return isShare
      ? `its quota for ${result.limit} is ${result.max}`
      : `its limit is ${this.authentication.identity?.limit}`
  }

  auditEvent(end: Pick<AuditEvent, 'outcome' | 'owners' | 'detail' | 'enforced'>): AuditEvent {
    const { credential: sent, address } = this.caller
    const credential = sent.kind === 'key' ? sent.id : sent.kind === 'token' ? sent.subject : null
    return {
      identity: this.identity,
      credential,
      address,
      act: this.operation.name,
      object: auditedFields(this.input),
      ...end,
    }
  }
}

function reloadEvent({ before, after }: PolicyChange): AuditEvent {
  const { emergencyKey } = after.file
  const object = {
    digest: after.digest,
    previousDigest: before.digest,
    ...changesBetween(before.file, after.file),
    ...(emergencyKey && { emergencyKey: emergencyKey.id }),
  }
  return { identity: null, credential: null, address: null, act: 'reloadAccessFile', object, outcome: 'ok' }
}

const onSessions = { permission: 'operate', on: 'allLocks' } as const

type Actors = Readonly<Record<'holder' | 'operator' | 'revoked' | 'unbound', Actor>>

/** Actors are cached, because renewals are batched into one command only if their actor is the same object. */
const knownActors = new WeakMap<Identity, Actors>()
const anonymous = createActors(null, null)

function actorsOf(identity: Identity | undefined): Actors {
  if (identity === undefined) return anonymous
  return knownActors.getOrInsertComputed(identity, ({ name, limit }) => createActors(name, limit))
}

function createActors(identity: string | null, limit: number | null): Actors {
  return {
    holder: { identity, mayOperate: false, limit },
    operator: { identity, mayOperate: true, limit },
    revoked: { identity, mayOperate: false, limit: 0 },
    unbound: { identity, mayOperate: true, limit: null },
  }
}

const noOwners: readonly string[] = []

function ownersIn(result: FinalResult): readonly string[] {
  if (result.ownedBy !== undefined) return [result.ownedBy]
  if (result.kind === 'lockRevoked' || result.kind === 'lockBroken')
    return [...new Set(result.holders.flatMap(({ identity }) => identity ?? []))]
  if (result.kind !== 'sessionsRenewed') return noOwners
  return [...new Set(result.renewals.flatMap((renewal) => ('ownedBy' in renewal ? renewal.ownedBy : [])))]
}

function outcomeOf(result: CommandResult): string {
  if (result.kind === 'outcome') return result.result.kind === 'rejected' ? result.result.code : 'ok'
  return result.kind === 'notDone' ? result.code : 'outcome_unknown'
}
