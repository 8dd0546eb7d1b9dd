// One call that has passed the gate: for whom its command acts, what its answer may show, and what the record of acts says
// of it.
import type { Standing } from '../../access/access.ts'
import type { Identity } from '../../access/policy.ts'
import { Rights } from '../../access/rights.ts'
import { asRequestId } from '../../base/ids.ts'
import type { RequestId } from '../../base/ids.ts'
import type { Actor } from '../../lockfsm/state/command.ts'
import { otherOwner, usedBy } from '../../lockfsm/views.ts'
import type { CommandResult, FinalResult, UnstampedCommand } from '../../node/commands/submission.ts'
import type { ProblemDetails } from '../problem.ts'
import { objectOf } from '../../service/auth/audit.ts'
import type { Act, AskedParts } from '../../service/auth/audit.ts'
import type { Caller, Gate } from './gate.ts'
import type { Needs } from './needs.ts'
import { mayOperate, objectionTo } from './verdict.ts'
import type { RunView } from '../../lockfsm/state/outcome.ts'

export interface JudgedRoute<Asked> {
  readonly id: string
  readonly needs: Needs<Asked>
}

export class Pass {
  /** As it was when the call came in. */
  readonly standing: Standing
  readonly #gate: Gate
  readonly #caller: Caller
  readonly #route: JudgedRoute<AskedParts>
  readonly #asked: AskedParts

  constructor(gate: Gate, caller: Caller, route: JudgedRoute<AskedParts>, asked: AskedParts) {
    this.standing = gate.standingOf(caller)
    this.#gate = gate
    this.#caller = caller
    this.#route = route
    this.#asked = asked
  }

  get identity(): string | null {
    return this.standing.identity?.name ?? null
  }

  /** All of them, unless rights are required. */
  get rights(): Rights {
    return this.#gate.isEnforced ? (this.standing.identity?.rights ?? Rights.none) : Rights.all
  }

  /** Why the call is to be refused; null if it is not. */
  objection(standing = this.standing): ProblemDetails | null {
    const { needs } = this.#route
    if (this.#gate.access === null || needs === 'nothing') return null
    return objectionTo(standing, { needs, asked: this.#asked, hasOwnerless: this.#gate.hasOwnerless })
  }

  /** What the caller's key or token is worth by now. */
  standingNow(): Standing {
    return this.#gate.standingOf(this.#caller)
  }

  /** Whoever knows the id of a request can repeat it, so only its owner reads it. Others read an empty text. */
  shownRequestId(requestId: RequestId, owner: string | undefined): RequestId {
    const isShown = owner === undefined ? !this.#gate.isEnforced : owner === this.identity
    return isShown ? requestId : asRequestId('')
  }

  shownRun(run: RunView): RunView {
    return run.requestId === undefined ? run : { ...run, requestId: this.shownRequestId(run.requestId, run.identity) }
  }

  /** A refusal may tell of somebody else's run. */
  shownResult(result: FinalResult): FinalResult {
    return result.kind === 'refused' && 'run' in result ? { ...result, run: this.shownRun(result.run) } : result
  }

  /** Writes into a new command for whom it acts. Throws NotReady. */
  sign(command: UnstampedCommand): UnstampedCommand {
    const gate = this.#gate
    if (gate.access === null || !gate.hasOwners()) return command
    const actors = actorsOf(this.standing.identity)
    // A copy would cost more than all the rest of the gate.
    const signed: { kind: string; by?: Actor } = command
    signed.by = !gate.isEnforced ? actors.unbound : this.#mayOperate(command) ? actors.operator : actors.holder
    return command
  }

  /** Whether the call is recorded whatever comes of it: it is one for operators, or its caller gives a reason for it. */
  get isAct(): boolean {
    const { needs } = this.#route
    const { query } = this.#asked
    if (typeof query === 'object' && query !== null && 'reason' in query) return true
    return needs !== 'nothing' && (needs.right === 'operate' || needs.right === 'administer')
  }

  /** Who has asked for what, for the log. */
  described(outcome: string): Act {
    return this.#act({ outcome })
  }

  recordAct(outcome: string, owners: readonly string[] = []): void {
    this.#gate.audit.act(this.#act({ outcome, ...(owners.length > 0 && { owners }) }))
  }

  recordRefusal({ code, detail }: ProblemDetails): void {
    const said = { outcome: code, detail: detail.replace('nothing was done: ', '') }
    this.#gate.audit.refusal(this.#act(this.#gate.isEnforced ? said : { enforced: false, ...said }))
  }

  /** Records what has become of the command, if that is an act or a refusal. */
  recordResult(command: UnstampedCommand, result: CommandResult): void {
    const { by } = command
    if (by === undefined && !this.isAct) return
    const owners = result.kind === 'outcome' ? ownersIn(result.result) : this.#presumedOwners(command)
    if (by !== undefined && owners.length > 0 && !this.#mayOperate(command))
      this.recordRefusal({ code: 'not_owner', detail: `it belongs to ${owners.join(', ')}` })
    else if (result.kind === 'outcome' && this.#isOverLimit(result.result))
      this.recordRefusal({ code: 'quota_exceeded', detail: `its limit is ${this.standing.identity?.limit}` })
    if (this.isAct || (owners.length > 0 && by?.mayOperate === true)) this.recordAct(outcomeOf(result), owners)
  }

  #mayOperate(command: UnstampedCommand): boolean {
    const { needs } = this.#route
    if (needs === 'nothing') return false
    // A lock in a session counts against its owner, who may have nothing to do with the caller's locks.
    const isInSession = command.kind === 'acquire' && command.session !== null
    return mayOperate(this.standing, isInSession ? onSessions : needs, this.#asked)
  }

  /** For a command whose outcome this node has not learnt. */
  #presumedOwners(command: UnstampedCommand): readonly string[] {
    const { replica } = this.#gate.node
    if (replica === null || command.by === undefined) return nobody
    const stamped = { submittedAt: replica.clusterTime, ...command }
    const owner = otherOwner(replica.lock, stamped, command.by)
    return owner === null ? nobody : [owner]
  }

  #isOverLimit(result: FinalResult): boolean {
    if (result.kind === 'refused') return result.code === 'quota_exceeded' && result.identity !== undefined
    if (this.#gate.isEnforced || (result.kind !== 'granted' && result.kind !== 'sessionOpened')) return false
    const [{ identity }, { replica }] = [this.standing, this.#gate.node]
    return identity !== undefined && replica !== null && usedBy(replica.lock, identity.name) > identity.limit
  }

  #act(end: Pick<Act, 'outcome' | 'owners' | 'detail' | 'enforced'>): Act {
    const { credential: sent, address } = this.#caller
    const credential = sent.kind === 'key' ? sent.id : sent.kind === 'token' ? sent.subject : null
    return { identity: this.identity, credential, address, act: this.#route.id, object: objectOf(this.#asked), ...end }
  }
}

const onSessions = { right: 'operate', on: 'allLocks' } as const

type Actors = Readonly<Record<'holder' | 'operator' | 'unbound', Actor>>

/** Renewals go into one command if their actor is the same object. */
const knownActors = new WeakMap<Identity, Actors>()
const anonymous = createActors(null, null)

function actorsOf(identity: Identity | undefined): Actors {
  if (identity === undefined) return anonymous
  const known = knownActors.get(identity)
  if (known !== undefined) return known
  const actors = createActors(identity.name, identity.limit)
  knownActors.set(identity, actors)
  return actors
}

function createActors(identity: string | null, limit: number | null): Actors {
  return {
    holder: { identity, mayOperate: false, limit },
    operator: { identity, mayOperate: true, limit },
    unbound: { identity, mayOperate: true, limit: null },
  }
}

const nobody: readonly string[] = []

function ownersIn(result: FinalResult): readonly string[] {
  if (result.ownedBy !== undefined) return [result.ownedBy]
  if (result.kind === 'lockRevoked' || result.kind === 'lockBroken')
    return [...new Set(result.holders.flatMap(({ identity }) => identity ?? []))]
  if (result.kind !== 'sessionsRenewed') return nobody
  return [...new Set(result.renewals.flatMap((renewal) => ('ownedBy' in renewal ? renewal.ownedBy : [])))]
}

function outcomeOf(result: CommandResult): string {
  if (result.kind === 'outcome') return result.result.kind === 'refused' ? result.result.code : 'ok'
  return result.kind === 'notDone' ? result.code : 'outcome_unknown'
}
