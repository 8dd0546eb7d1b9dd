// Judges a history against the specification of a fenced register: calls appear to run one at a time, in an order that
// respects real time, in which tokens never decrease and each read returns the last write.
import type { Operation } from './world.ts'

/**
 * Returns what is wrong with the history, or null. `initial` is the content of the file before the first call. `isLocal`
 * says which calls may have used the protocol of local disks.
 */
export function findViolation(
  history: readonly Operation[],
  initial: string | null,
  { isLocal } = { isLocal: ({ machine }: Operation): boolean => machine === 'server' },
): string | null {
  const wronglyStale = history.some(
    ({ result, token, endedAt }) =>
      result === 'token_stale' && !history.some((other) => other.token > token && other.startedAt <= endedAt),
  )
  if (wronglyStale) return 'a token was called stale although no higher one had been used'
  const effective = history
    .filter((one) => one.result === 'ok' || mayHaveWritten(one))
    .map((one) => ({ isLocal: isLocal(one), ...one }))
  if (canOrder(effective, { content: initial, token: 0 })) return null
  return 'no order of the calls explains their results'
}

function mayHaveWritten({ kind, result }: Operation): boolean {
  return kind === 'write' && (result === 'running' || result === 'outcome_unknown')
}

interface Effect extends Operation {
  readonly isLocal: boolean
}

interface Register {
  readonly content: string | null
  readonly token: number
}

function canOrder(remaining: readonly Effect[], register: Register): boolean {
  const acknowledged = remaining.filter(({ result }) => result === 'ok')
  if (acknowledged.length === 0) return true
  const firstEnd = Math.min(...acknowledged.map(({ endedAt }) => endedAt))
  return remaining.some((next) => {
    const after = next.startedAt <= firstEnd ? apply(next, register) : null
    const others = remaining.filter((one) => one !== next)
    return after !== null && canOrder(others, after)
  })
}

function apply({ kind, isLocal, token, content }: Effect, register: Register): Register | null {
  // On a local disk, a read opens the file after it has passed the guard, so it can return a successor's write.
  const mayBeOvertaken = kind === 'read' && isLocal
  if (token < register.token && !mayBeOvertaken) return null
  if (kind === 'read' && content !== register.content) return null
  return { content, token: Math.max(token, register.token) }
}
