// Checks the evidence for reporting a forwarded attempt as not done (S4, C33). A leader must have rejected every copy that was
// sent, or the log must have passed its command. Otherwise a copy could still take effect, although most are simply lost.
import { assert } from '../../../../src/base/assert.ts'
import { decodeCommand } from '../../../../src/codec/command.ts'
import type { Forward, ForwardRejection } from '../../../../src/codec/frame.ts'
import type { CommandId } from '../../../../src/lockfsm/state/command.ts'
import type { LockState } from '../../../../src/lockfsm/state/state.ts'
import { attemptTagOf } from '../machines/frontend.ts'

interface Copy {
  readonly commandId: CommandId
  readonly batch: number
  readonly submittedAt: number
}

export class ForwardingChecks {
  readonly #state: LockState
  readonly #copiesByTag = new Map<string, readonly Copy[]>()
  /** The batch and the command number of each rejected copy. */
  readonly #rejected = new Set<string>()

  constructor(state: LockState) {
    this.#state = state
  }

  /**
   * H15: the lock table recognizes a late copy by its time, so a copy that is sent again must not look newer.
   * The first node that applies an entry can retry a command of it in the same turn, before the reference has that entry.
   */
  sent({ batch, commands }: Forward, senderTable: LockState = this.#state): void {
    for (const { commandId, command } of commands.map(decodeCommand)) {
      const tag = attemptTagOf(command)
      // All transactions of a Redis client have the same tag.
      if (tag === null || command.kind === 'changeLocks' || !('submittedAt' in command)) continue
      const { submittedAt } = command
      const isSameCommand = (copy: Copy): boolean =>
        copy.commandId.number === commandId.number && copy.submittedAt === submittedAt
      const open = this.#openCopies(tag).filter((copy) => !hasPassed(senderTable, copy.commandId))
      assert(open.every(isSameCommand), () => `33: attempt ${tag} is sent again as another command`)
      this.#copiesByTag.set(tag, [...open, { commandId, batch, submittedAt }])
    }
  }

  rejected({ batch, numbers }: ForwardRejection): void {
    for (const number of numbers) this.#rejected.add(`${batch} ${number}`)
  }

  checkNotDone(tag: string): void {
    assert(
      this.#openCopies(tag).length === 0,
      () => `33: attempt ${tag} is reported as not done, but a copy may arrive`,
    )
  }

  #openCopies(tag: string): readonly Copy[] {
    return (this.#copiesByTag.get(tag) ?? []).filter(
      ({ batch, commandId }) =>
        !hasPassed(this.#state, commandId) && !this.#rejected.has(`${batch} ${commandId.number}`),
    )
  }
}

function hasPassed({ epochs }: LockState, { node, epoch, number }: CommandId): boolean {
  const last = epochs.get(node)
  return last !== undefined && (last.epoch === epoch ? last.number >= number : last.epoch > epoch)
}
