// The public names of the guard's SQL, whose source is guards/postgres.sql.
import { postgresScript } from './postgres-script.ts'

/** The guard's SQLSTATE codes. The SQL standard leaves classes that begin with I to Z to implementations. */
export const staleTokenState = 'LK412'
export const invalidTokenState = 'LK400'
export const guardRequiredState = 'LK428'

/**
 * Returns the idempotent SQL that installs the guard in PostgreSQL 13 or later, for example for a migration. It must run
 * in one transaction.
 */
export function postgresGuardSql(): string {
  return postgresScript
}
