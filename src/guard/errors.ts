// The guards' error class and error codes. Errors from PostgreSQL, Redis, the file system and the caller's own
// functions pass through unchanged. Guards fail closed: if a guard cannot check a token, it rejects the operation.

export type GuardErrorCode =
  /** A higher token was seen for this resource: the caller no longer holds the lock and must stop. */
  | 'token_stale'
  /** The request has no `Fencing-Token` header. */
  | 'token_required'
  /** The token is not an integer from 1 to 2^53 - 1, or was sent twice. */
  | 'invalid_token'
  /** An argument other than the token is invalid. Nothing was done. */
  | 'invalid_option'
  /**
   * `memoryTokens` is full. It rejects new resources, because evicting one would let its former holders write again.
   */
  | 'memory_full'
  /** The stored highest token of this resource is not a valid token: another program has overwritten it. */
  | 'memory_damaged'
  /** A statement in the transaction failed and the caller's function swallowed the error. Nothing was written. */
  | 'not_committed'
  /**
   * A statement came after the end of its guarded transaction, and was not sent. Or the caller's function ended the
   * transaction itself, so its later writes were not guarded.
   */
  | 'transaction_ended'
  /** A guarded transaction was started inside another, and would have waited for it. It has written nothing. */
  | 'nested_transaction'
  /**
   * A PostgreSQL table requires the guard, and the transaction wrote to it without having passed the guard for that
   * table's lock. The write was rejected.
   */
  | 'guard_required'
  /** The guarded file is on a file system or mount where the guard can lose data. Nothing was done. */
  | 'unsafe_file_system'
  /** On NFS, the guarded file was replaced without the guard, or restored. Both contents are kept until an operator picks one. */
  | 'file_conflict'
  /** On NFS, the write may or may not have been stored. A guarded read shows the current content. */
  | 'outcome_unknown'

/** The HTTP status for each error code. It also applies when the error reaches the framework's error handler. */
export const statuses: Readonly<Record<GuardErrorCode, number>> = {
  token_stale: 412,
  token_required: 428,
  invalid_token: 400,
  invalid_option: 500,
  memory_full: 503,
  memory_damaged: 500,
  not_committed: 500,
  transaction_ended: 500,
  nested_transaction: 500,
  guard_required: 500,
  unsafe_file_system: 500,
  file_conflict: 500,
  outcome_unknown: 500,
}

export interface GuardErrorDetails {
  readonly resource?: string
  readonly token?: number
  /** The highest token seen, if the guard knows it. */
  readonly highest?: number
}

export class GuardError extends Error {
  override readonly name = 'GuardError'
  readonly code: GuardErrorCode
  readonly details: GuardErrorDetails
  /**
   * The HTTP status, under the name that Fastify and Express look for: 412 for `token_stale`, 428 for `token_required`,
   * 400 for `invalid_token`, 503 for `memory_full`, and otherwise 500.
   */
  readonly statusCode: number

  constructor(code: GuardErrorCode, message: string, options: { details?: GuardErrorDetails; cause?: unknown } = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause })
    this.code = code
    this.details = options.details ?? {}
    this.statusCode = statuses[code]
  }
}

/** Narrows `error` to a `GuardError`. Unlike `instanceof`, it also works across two copies of this package. */
export function isGuardError(error: unknown): error is GuardError {
  return error instanceof Error && error.name === 'GuardError' && 'code' in error && typeof error.code === 'string'
}

export function staleToken(
  { resource, token, highest }: { resource: string; token: number; highest: number | null },
  cause?: unknown,
): GuardError {
  const message = `token ${token} is stale for ${resource}: ${highest ?? 'a higher one'} was seen`
  const details = { resource, token, ...(highest === null ? {} : { highest }) }
  return new GuardError('token_stale', message, { details, cause })
}
