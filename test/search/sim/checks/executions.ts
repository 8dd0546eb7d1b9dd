// Checks that the log executes a command about a token no more often than clients have called for it at that node, not counting
// the calls that were reported as not done (S4). These commands have no field for a tag (responses.ts), so they are only counted.
import { assert } from '../../../../src/base/assert.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { operations } from '../machines/api.ts'
import type { ApiRequest } from '../machines/api.ts'
import { isAuthorized } from './intruders.ts'
import type { AppliedEntry } from './lifetimes.ts'
import { isSkipped } from './responses.ts'

export class ExecutionChecks {
  /** For each node and token, the number of calls that may still be executed. */
  readonly #open = new Map<string, number>()

  /** Returns a function to call if the call is reported as not done. */
  called(node: NodeId, { operation, body }: ApiRequest): () => void {
    const token = body?.['token']
    if (typeof token !== 'number' || !('command' in operations[operation])) return () => {}
    const key = `token ${token} at ${node}`
    this.#open.set(key, (this.#open.get(key) ?? 0) + 1)
    return () => this.#settle(key)
  }

  applied({ commands, outcomes }: AppliedEntry): void {
    for (const { commandId, command } of commands.filter(isAuthorized)) {
      // A command that was sent again has no outcome.
      const outcome = outcomes.find(({ to }) => to === commandId)
      if ('token' in command && outcome !== undefined && !isSkipped(outcome.result))
        this.#settle(`token ${command.token} at ${commandId.node}`)
    }
  }

  #settle(key: string): void {
    const open = this.#open.get(key)
    // Scripts and the checks of the recovery send their commands without a simulated client.
    if (open === undefined) return
    assert(open > 0, () => `S4: a command for ${key} was executed twice, or although it was reported as not done`)
    this.#open.set(key, open - 1)
  }
}
