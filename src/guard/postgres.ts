// The parts of the PostgreSQL guard that need no transaction: installation, a token store for the HTTP guards, and the
// mapping of SQL errors (postgres-sql.ts). Only errors with the guard's own SQLSTATEs are converted.
// postgres-transaction.ts guards transactions.
import { GuardError, isGuardError, staleToken } from './errors.ts'
import { checkFence } from './fence.ts'
import type { Fence, HighestTokens } from './fence.ts'
import { errorWithState } from './postgres-connection.ts'
import { queriesOf } from './postgres-libraries.ts'
import type { PostgresDatabase } from './postgres-libraries.ts'
import { guardRequiredState, invalidTokenState, postgresGuardSql, staleTokenState } from './postgres-sql.ts'

/** Creates the guard's table and functions in the first schema of the search path. It is idempotent. */
export async function installPostgresGuard(queries: PostgresDatabase): Promise<void> {
  // The block makes one statement of the script, because Prisma cannot run several in one query.
  const block = `DO $install$ BEGIN EXECUTE $script$${postgresGuardSql()}$script$; END $install$`
  await queriesOf('queries', queries).query(block)
}

/**
 * Returns a store that keeps the highest tokens in PostgreSQL, for `fastifyFencing` and `expressFencing`. It is durable
 * and shared by all processes. `queries` may be a pool.
 */
export function postgresTokens(queries: PostgresDatabase): HighestTokens {
  const database = queriesOf('queries', queries)
  return {
    admit: async (fence) => {
      checkFence(fence)
      try {
        // Prisma rejects a column of type void.
        await database.query('SELECT holdfast_guard($1, $2)::text', [fence.resource, fence.token])
        return { kind: 'admitted' }
      } catch (error) {
        const guarded = guardErrorOf(error, fence)
        if (!isGuardError(guarded) || guarded.code !== 'token_stale') throw guarded
        return { kind: 'stale', highest: guarded.details.highest ?? null }
      }
    },
  }
}

/**
 * Converts a PostgreSQL error raised by the guard to a `GuardError`, and returns any other error unchanged. Use it for
 * writes outside `guardedTransaction`, which a trigger can reject, and for calls of `holdfast_guard` in your own SQL.
 */
export function guardErrorOf(error: unknown, fence: Fence): unknown {
  const invalid = errorWithState(invalidTokenState, error)
  if (invalid !== null) return new GuardError('invalid_token', invalid.message, { details: fence, cause: error })
  const required = errorWithState(guardRequiredState, error)
  if (required !== null) return new GuardError('guard_required', required.message, { details: fence, cause: error })
  const stale = errorWithState(staleTokenState, error)
  if (stale === null) return error
  return staleToken({ ...fence, highest: highestIn(stale.detail) }, error)
}

function highestIn(detail: unknown): number | null {
  const found = typeof detail === 'string' ? /"highest" ?: ?([0-9]+)/.exec(detail) : null
  return found === null ? null : Number(found[1])
}
