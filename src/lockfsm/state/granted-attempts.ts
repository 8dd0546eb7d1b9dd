import type { CommandId } from './command.ts'
import type { Request } from './state.ts'

/**
 * The attempts that received or will receive a grant and were not withdrawn. They no longer wait, so only their command
 * ids are kept. The usual single attempt is stored without an array, because arrays would take an eighth of the memory
 * of a million held locks.
 */
export type GrantedAttempts = CommandId | readonly CommandId[]

export const noGrantedAttempts: readonly CommandId[] = Object.freeze([])

export function asGrantedAttempts(commandIds: readonly CommandId[]): GrantedAttempts {
  const bare = commandIds.map(({ node, epoch, number }) => ({ node, epoch, number }))
  const [only] = bare
  if (only === undefined) return noGrantedAttempts
  return bare.length === 1 ? only : bare
}

/** Returns the granted attempts in order of arrival. */
export function grantedAttemptsOf({ grantedAttempts }: Pick<Request, 'grantedAttempts'>): readonly CommandId[] {
  return 'node' in grantedAttempts ? [grantedAttempts] : grantedAttempts
}

export function hasGrantedAttempts({ grantedAttempts }: Pick<Request, 'grantedAttempts'>): boolean {
  return 'node' in grantedAttempts || grantedAttempts.length > 0
}
