// Describes a pause in the same words in the errors of a node, the client and the command line, and reads its scope.

interface DescribedPause {
  readonly reason: string | null
  readonly owner: string | null
  readonly identity: string | null
  readonly endsAt: string | null
}

/**
 * Returns a phrase such as `paused by ops ("dana") until it is resumed: "release freeze"`. The operator chose the owner
 * and the reason, so both are quoted, which keeps a line break from injecting a line into a log.
 */
export function describePause({ reason, owner, identity, endsAt }: DescribedPause): string {
  const label = owner === null ? null : JSON.stringify(owner)
  const who = identity !== null && label !== null ? `${identity} (${label})` : (identity ?? label)
  const until = endsAt === null ? 'it is resumed' : endsAt.replace(/\.\d+Z$/, 'Z')
  return `paused${who === null ? '' : ` by ${who}`} until ${until}${reason === null ? '' : `: ${JSON.stringify(reason)}`}`
}

/** Whether the scope of a pause, which is a lock name, or a prefix that ends in `/` or is followed by `*`, covers a lock. */
export function isInScopeText(scope: string, lock: string): boolean {
  return /[/*]$/.test(scope) ? lock.startsWith(scope.replace(/\*$/, '')) : lock === scope
}
