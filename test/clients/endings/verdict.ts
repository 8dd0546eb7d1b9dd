// Judges an observation: names its result in the words of the table, and lists the rules that it breaks.
import { stepMs } from './observation.ts'
import type { Observation } from './observation.ts'
import { failureMessage } from './program.ts'
import type { Row } from './table.ts'

export function resultOf({ seenAtMs }: Observation): string {
  const stoppingAtMs = seenAtMs.get('stopping')
  const exitedAtMs = seenAtMs.get('exited')
  const incompleteAtMs = seenAtMs.get('incomplete')
  if (exitedAtMs !== undefined) return (seenAtMs.has('returned') ? 'Unwinds' : 'Exits') + delayOf(exitedAtMs)
  if (stoppingAtMs !== undefined) return `Stops${delayOf(stoppingAtMs)}`
  return incompleteAtMs === undefined ? 'No limit' : `No limit, but \`close\` returns${delayOf(incompleteAtMs)}`
}

function delayOf(elapsedMs: number): string {
  const steps = Math.floor(elapsedMs / stepMs)
  return steps === 0 ? '' : ` after ${(steps * stepMs) / 1000} s`
}

export function violationsOf(observation: Observation, row: Row): readonly string[] {
  const rules = { ...lockRules(observation), ...reportRules(observation), ...errorRules(observation, row) }
  return Object.entries(rules).flatMap(([violation, isBroken]) => (isBroken ? [violation] : []))
}

/** For each violation, whether it has occurred. */
type Rules = Readonly<Record<string, boolean>>

/** The events before the work returned, or before its process exited. */
function duringWork(events: readonly string[]): readonly string[] {
  const end = events.findIndex((event) => event === 'returned' || event === 'exited')
  return events.slice(0, end)
}

function lockRules({ events, seenAtMs, isLeftHeld }: Observation): Rules {
  const hasReturned = events.includes('returned')
  return {
    'a rival got the lock while the work ran': duringWork(events).includes('rival'),
    'the lock was released although the work never returned': !hasReturned && !isLeftHeld,
    'the lock stayed held after the work had returned': hasReturned && isLeftHeld,
    'the process did not wait for the work that was unblocked': !hasReturned && !seenAtMs.has('exited'),
  }
}

function reportRules({ lock, events, seenAtMs, isLeftHeld, stderr }: Observation): Rules {
  const expiryWarnings = stderr.match(/.*expire.*/g) ?? []
  const hasGivenUp = isLeftHeld && (seenAtMs.get('exited') ?? 0) >= stepMs
  return {
    'close reported its end while the work ran': duringWork(events).includes('closed'),
    'close reported a lock that it had released': events.slice(duringWork(events).length).includes('incomplete'),
    'a warning says that a released lock expires': !isLeftHeld && expiryWarnings.some((line) => line.includes(lock)),
    'close stopped waiting without naming the lock': hasGivenUp && !stderr.includes(lock),
  }
}

function errorRules({ seenAtMs, exitCode, stderr }: Observation, { error, fails }: Row): Rules {
  const mustFail = error !== undefined || fails === true
  const hasFailed = exitCode !== null && exitCode >= 1 && exitCode <= 127
  const isOrderly = [0, 128 + 2, 128 + 15, null].includes(exitCode)
  return {
    'the error was not printed': error !== undefined && !stderr.includes(failureMessage),
    'the error was not printed at once': error === 'At once' && (seenAtMs.get('printed') ?? Infinity) >= stepMs,
    'the exit code does not fit the ending': mustFail ? !hasFailed : !isOrderly,
  }
}
