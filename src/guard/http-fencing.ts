// Checks the `Fencing-Token` header of an HTTP request, independently of the framework. A stale token gets 412, a
// missing one 428 (RFC 6585, Precondition Required), and a malformed or repeated one 400. The error bodies are RFC 9457
// problems, like those of Holdfast itself.
//
// The check runs when the request arrives. A higher token may arrive while the request is still being handled, so
// a handler must also pass the token to the guard of its data store. The exception is data in this process, with
// `memoryTokens`, if nothing is awaited between the check and the use of the data.
import { checkMethods, checkOptions, invalidOption } from './arguments.ts'
import { GuardError, statuses } from './errors.ts'
import { assertAdmitted, parseToken, checkAgainstStore } from './fence.ts'
import type { Fence, HighestTokens } from './fence.ts'

export interface FencingOptions<Request> {
  /**
   * Returns the resource that the request acts on, or null to leave the request unguarded. Do not exempt a read on
   * which a write depends, or the former holder can still write after that read.
   */
  readonly resource: (request: Request) => string | null
  /** The store of highest tokens. Use `memoryTokens` only for data in the same process. */
  readonly tokens: HighestTokens
}

/** The fence that a request was admitted with. */
export interface Fencing extends Fence {
  /**
   * Checks the token again, and rejects with `token_stale` if a higher token has arrived since the request was
   * admitted. This makes a late write less likely. Only a guard in the data store prevents it.
   */
  confirm(): Promise<void>
}

export interface Problem {
  readonly type: string
  readonly title: string
  readonly status: number
  readonly code: 'token_stale' | 'token_required' | 'invalid_token'
  readonly detail: string
  readonly token?: number
  readonly highest?: number
}

export type Admission =
  | { readonly kind: 'unguarded' }
  | { readonly kind: 'admitted'; readonly fencing: Fencing }
  | { readonly kind: 'refused'; readonly problem: Problem }

export const problemType = 'application/problem+json; charset=utf-8'

const headerName = 'fencing-token'

const fencings = new WeakMap<object, Fencing>()

/** Returns the fence that a request was admitted with. Throws if no guard has checked a token for the request. */
export function fencingOf(request: object): Fencing {
  const fencing = fencings.get(request)
  if (fencing === undefined)
    throw new GuardError(
      'invalid_option',
      'this request has no fencing token, because no guard handled it: add the guard to its route',
    )
  return fencing
}

export interface RequestWithHeaders {
  readonly headers: Readonly<Record<string, string | string[] | undefined>>
}

/**
 * Validates the options of an HTTP guard. Throws `invalid_option`, so that a misconfigured service fails at startup.
 */
export function checkFencing(options: unknown): void {
  checkOptions(options, ['resource', 'tokens'])
  const { resource, tokens } = Object(options)
  if (typeof resource !== 'function') throw invalidOption('resource', 'must be a function', resource)
  checkMethods('tokens', tokens, ['admit'])
}

/** Checks a request's token. Fails closed: rejects if `resource` throws or the token store cannot be reached. */
export async function checkRequest<Request extends RequestWithHeaders>(
  request: Request,
  { resource: resourceOf, tokens }: FencingOptions<Request>,
): Promise<Admission> {
  const resource = resourceOf(request)
  if (resource === null) return { kind: 'unguarded' }
  const header = request.headers[headerName]
  if (header === undefined)
    return rejection({
      code: 'token_required',
      detail: 'send the fencing token of your lock in the `Fencing-Token` header',
    })
  // If the header is sent twice, Node.js joins the values with a comma, and the result does not parse as a token.
  const token = typeof header === 'string' ? parseToken(header.trim()) : null
  if (token === null)
    return rejection({
      code: 'invalid_token',
      detail: '`Fencing-Token` must be one decimal integer from 1 to 2^53 - 1',
    })
  const fence = { resource, token }
  const verdict = await checkAgainstStore(tokens, fence)
  if (verdict.kind === 'stale') {
    const { highest } = verdict
    const detail = 'a higher token was seen, so you no longer hold the lock: stop writing to this resource'
    return rejection({ code: 'token_stale', detail, token, ...(highest === null ? {} : { highest }) })
  }
  const fencing = { ...fence, confirm: () => assertAdmitted(tokens, fence) }
  fencings.set(request, fencing)
  return { kind: 'admitted', fencing }
}

const titles: Readonly<Record<Problem['code'], string>> = {
  token_stale: 'Stale token',
  token_required: 'Fencing token required',
  invalid_token: 'Invalid fencing token',
}

/** Builds the rejection. It omits the resource name, which could reveal internals of the service to the caller. */
function rejection(fields: Pick<Problem, 'code' | 'detail' | 'token' | 'highest'>): Admission {
  const { code } = fields
  const problem = { type: `urn:holdfast:error:${code}`, title: titles[code], status: statuses[code], ...fields }
  return { kind: 'refused', problem }
}
