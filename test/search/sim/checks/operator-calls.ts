// Checks the commands of operators against the times of their calls (docs/reference/nodes.md, "Commands that time out"). A log with a
// late command is consistent, so no other check objects to it. The commands have no tags, so they are counted by node, kind and lock.
import { assert } from '../../../../src/base/assert.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { decodeCommand } from '../../../../src/codec/command.ts'
import type { Forward } from '../../../../src/codec/frame.ts'
import type { NumberedCommand } from '../../../../src/lockfsm/state/command.ts'
import type { ApiRequest, OperationName } from '../machines/api.ts'
import type { Arrival } from '../machines/frontend.ts'
import type { AppliedEntry } from './lifetimes.ts'
import { isSkipped } from './responses.ts'

/** Each of these operations submits the command of the same name. */
const operatorOperations: readonly OperationName[] = [
  'breakLock',
  'revokeLock',
  'pause',
  'resume',
  'forgetRuns',
  'retryRun',
  'runNow',
  'retireGroup',
  'shortenQuarantine',
]

/** For this long after a stall, a node cannot tell the age of a request. */
const afterStallMs = 3000
/** A call can wait out a short stall (5 s) and a read barrier (3 s), and its command is then resent for 5 s. */
const sendingMaxMs = 13_000

interface Calls {
  /** The number of calls that may still be executed. */
  open: number
  /** When the node read the last of them, on its own clock. */
  readAt: number
}

export class OperatorCallChecks {
  readonly #calls = new Map<string, Calls>()

  read(node: NodeId, { operation, params }: ApiRequest, { readAt, hasCallerLeft, stallEndedAt }: Arrival): void {
    if (!operatorOperations.includes(operation)) return
    const key = describe({ node, kind: operation, lock: params?.['lock'] })
    const calls = this.#calls.get(key) ?? { open: 0, readAt: -Infinity }
    this.#calls.set(key, calls)
    if (hasCallerLeft || readAt - stallEndedAt < afterStallMs) return
    calls.open++
    calls.readAt = readAt
  }

  /** `now` is the time on the sender's clock. */
  sent({ commands }: Forward, now: number): void {
    if (this.#calls.size === 0) return
    for (const key of commands.map(decodeCommand).map(keyOf)) {
      const readAt = this.#calls.get(key)?.readAt ?? now
      assert(now - readAt <= sendingMaxMs, () => `operators: ${key} is sent without a recent call that is still wanted`)
    }
  }

  applied({ commands, outcomes }: AppliedEntry): void {
    if (this.#calls.size === 0) return
    for (const numbered of commands) {
      const calls = this.#calls.get(keyOf(numbered))
      if (calls === undefined) continue
      // A command that was sent again has no outcome.
      const outcome = outcomes.find(({ to }) => to === numbered.commandId)
      if (outcome === undefined || isSkipped(outcome.result)) continue
      assert(calls.open > 0, () => `operators: ${keyOf(numbered)} is executed, although its call may be abandoned`)
      calls.open--
    }
  }
}

function keyOf({ commandId: { node }, command }: NumberedCommand): string {
  return describe({ node, kind: command.kind, lock: 'lock' in command ? command.lock : undefined })
}

function describe({ node, kind, lock }: { node: NodeId; kind: string; lock: string | undefined }): string {
  return lock === undefined ? `${kind} at ${node}` : `${kind} of ${lock} at ${node}`
}
