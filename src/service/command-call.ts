// One command of a client, from its submission to its single response.
import type { ProblemDetails } from '../api/problem.ts'
import type { CallRequest } from '../node/calls/calls.ts'
import { isStamped } from '../lockfsm/rules/commands.ts'
import type { CommandResult, Priority, UnstampedCommand } from '../node/commands/submission.ts'
import type { Meter } from '../telemetry/metrics.ts'
import type { ResultCode } from '../telemetry/metrics.ts'
import { Admission, mayWait, poolsOf } from './auth/admission.ts'
import type { Responder, Result } from './core/responder.ts'
import { isRelease, treatmentOf } from './core/roles.ts'
import type { Call, CommandOperation } from './operations/operation.ts'
import { nothingDone, resultOf, unknownOutcome } from './operations/results.ts'

export class CommandCall implements CallRequest {
  readonly command: UnstampedCommand
  /** How long the response may take once the request is in a lock's queue; 0 for calls that do not wait. */
  readonly waitMs: number
  readonly #operation: CommandOperation
  readonly #call: Call
  readonly #responder: Responder
  readonly #admission: Admission
  readonly #since = performance.now()
  #queuedAt: number | null = null
  #isAnswered = false

  constructor(operation: CommandOperation, call: Call, command: UnstampedCommand, responder: Responder) {
    this.command = command
    this.waitMs = command.kind === 'acquire' ? command.pollMs : 0
    this.#operation = operation
    this.#call = call
    this.#responder = responder
    this.#admission = new Admission(call.backend.quotas, call.auth)
  }

  get priority(): Priority {
    return treatmentOf(this.#operation).priority
  }

  begin(): void {
    const { auth, backend } = this.#call
    const { replica } = backend.node
    if (replica === null) return void this.respond({ kind: 'notDone', code: 'no_leader' })
    if (!this.#responder.isOpen && !isRelease(this.#operation)) return
    const overQuota = this.#admission.enter(poolsOf(this.command))
    if (overQuota !== null) return this.#reject(overQuota)
    if (mayWait(this.command) && this.#responder.isMultiplexed) Object.assign(this.command, { isMultiplexed: true })
    const cancel = replica.call(this)
    // An overloaded node responds before `call` returns.
    if (this.#isAnswered) return
    this.#responder.whenGone(() => this.#abandon(cancel))
    if (this.waitMs === 0) return
    // End the wait if its caller loses the permission for it.
    backend.reauthorizer?.watchWait(auth, (problem) => {
      this.#abandon(cancel)
      this.#reject(problem)
    })
  }

  queued(): void {
    this.#queuedAt = performance.now()
    this.#admission.leave('calls')
    this.#responder.queued()
  }

  /** Returns whether the client was sent the result. If it was not, the node withdraws the attempt. */
  respond(result: CommandResult): boolean {
    const { auth, backend } = this.#call
    this.#isAnswered = true
    this.#admission.leaveAll()
    if (this.waitMs > 0) backend.reauthorizer?.forget(auth)
    auth.recordResult(this.command, result)
    if (!this.#responder.isOpen) return false
    const code = this.#respond(result)
    const now = performance.now()
    this.#meter.count(code, now - this.#since, this.#queuedAt === null ? null : now - this.#queuedAt)
    if (backend.log.level === 'debug') this.#log(code, result, now)
    return !this.#responder.hasFailed && code !== 'outcome_unknown'
  }

  get #meter(): Meter {
    return this.#call.backend.metrics.meter(this.#operation.metric)
  }

  #reject(problem: ProblemDetails): void {
    this.#meter.count(problem.code)
    if (this.#responder.isOpen) this.#responder.respond({ problem }, null)
  }

  #abandon(cancel: () => void): void {
    const { auth, backend } = this.#call
    if (this.waitMs > 0) backend.reauthorizer?.forget(auth)
    // The node gives an abandoned acquire or session opening no result. Other commands continue.
    if (isStamped(this.command)) this.#admission.leaveAll()
    cancel()
  }

  #respond(commandResult: CommandResult): ResultCode {
    try {
      const result = this.#resultOf(commandResult)
      this.#responder.respond(result, commandResult.kind === 'outcome' ? commandResult.index : null)
      return 'problem' in result ? result.problem.code : result.status === 'waiting' ? 'waiting' : 'ok'
    } catch (error) {
      this.#responder.fail(error)
      return 'internal'
    }
  }

  #resultOf(result: CommandResult): Result {
    if (result.kind === 'outcome') return (this.#operation.result ?? resultOf)(result.result, this.#call)
    const { command } = this
    const requestId = command.kind === 'acquire' || command.kind === 'openSession' ? command.requestId : null
    const { node } = this.#call.backend
    return {
      problem: result.kind === 'notDone' ? nothingDone(node, result.code, requestId) : unknownOutcome(requestId),
    }
  }

  #log(code: ResultCode, result: CommandResult, now: number): void {
    const { act, identity, address, object } = this.#call.auth.auditEvent({ outcome: code })
    const { index, result: outcome } = result.kind === 'outcome' ? result : { index: undefined, result: null }
    const token = outcome?.kind === 'granted' ? outcome.token : undefined
    const session = outcome?.kind === 'sessionOpened' ? outcome.session : undefined
    const ms = Math.round(now - this.#since)
    this.#call.backend.log.debug({ address, identity, asked: object, token, session, index, ms }, `${act}: ${code}`)
  }
}
