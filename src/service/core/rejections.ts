// Rejections that are thrown while a call is checked, before it has had any effect.
import type { ProblemDetails } from '../../api/problem.ts'

export class ProblemError extends Error {
  override readonly name = 'ProblemError'
  readonly problem: ProblemDetails

  constructor(problem: ProblemDetails) {
    super(problem.detail)
    this.problem = problem
  }
}

/** The input breaks a rule. */
export class InvalidRequest extends ProblemError {
  constructor(field: string, rule: string) {
    super({ code: 'invalid_request', detail: `${field}: ${rule}`, field: shorten(field) })
  }
}

/** This node cannot check the call yet. The client can retry it at any node. */
export class NotReady extends ProblemError {
  constructor(reason: string) {
    super({ code: 'no_leader', detail: `nothing was done: ${reason}` })
  }
}

/** Whether a retry may succeed although nothing but the load or the leader has changed. */
export function isOutage({ code }: ProblemDetails): boolean {
  return code === 'no_leader' || code === 'overloaded' || code === 'outcome_unknown'
}

/** A field name comes from the client, and can be as long as a whole body. */
export function shorten(text: string): string {
  return text.length > 100 ? `${text.slice(0, 100)}..` : text
}
