// Checks that a node's commands reach the log in the order of their numbers (H20, H21). A command that first arrives
// after a later one is skipped. That is allowed, because its node learns of it, and unavoidable, because a delayed copy
// of the later command may reach a leader that rejected the earlier one. But commands that were only ever sent together
// must stay in order: a leader accepts a frame as a whole unless it is low on space.
import { assert } from '../../../../src/base/assert.ts'
import { decodeCommand } from '../../../../src/codec/command.ts'
import type { Forward } from '../../../../src/codec/frame.ts'
import type { NumberedCommand, CommandId } from '../../../../src/lockfsm/state/command.ts'
import { consumesSpace } from '../../../../src/lockfsm/rules/commands.ts'
import type { LockState } from '../../../../src/lockfsm/state/state.ts'

interface EpochCommands {
  /** The command numbers that are in the log. */
  readonly applied: Set<number>
  last: number
  /** For each command number, the batches that contained it. */
  readonly batches: Map<number, Set<number>>
  /** The batch and number of each command copy that may have been rejected while the rest of its batch was accepted. */
  readonly rejectable: Set<string>
}

/** H24: the lock table ignores a command of an ended epoch, so a node whose own table shows that end must send none. */
export function checkEpochs({ commands }: Forward, senderTable: LockState | undefined): void {
  for (const { node, epoch } of commands.map((bytes) => decodeCommand(bytes).commandId)) {
    const current = senderTable?.epochs.get(node)?.epoch ?? 0
    assert(epoch >= current, () => `H24: ${node} sends a command of epoch ${epoch}, which ${current} has ended`)
  }
}

export class CommandOrderChecks {
  readonly #epochs = new Map<string, EpochCommands>()

  /** Called when a node forwards commands to the member that it believes is the leader. */
  sent({ batch, commands }: Forward): void {
    let last = 0
    for (const bytes of commands) {
      const { commandId } = decodeCommand(bytes)
      assert(commandId.number > last, () => `21: ${commandId.node} sends command ${commandId.number} behind ${last}`)
      last = commandId.number
      const { batches } = this.#ofEpoch(commandId)
      const known = batches.get(last)
      if (known === undefined) batches.set(last, new Set([batch]))
      else known.add(batch)
    }
  }

  /** Called when a member that is low on space reads a frame. It may reject only the commands that consume space. */
  readWhileLowOnSpace({ batch, commands }: Forward): void {
    for (const { commandId, command } of commands.map(decodeCommand))
      if (consumesSpace(command)) this.#ofEpoch(commandId).rejectable.add(`${batch} ${commandId.number}`)
  }

  applied(commands: readonly NumberedCommand[]): void {
    for (const { commandId, command } of commands) {
      const of = this.#ofEpoch(commandId)
      const { applied, batches } = of
      const { number } = commandId
      if (applied.has(number)) continue
      const own = batches.get(number) ?? new Set()
      for (let later = number + 1; later <= of.last; later++) {
        if (!applied.has(later)) continue
        const others = batches.get(later) ?? new Set()
        const alwaysTogether =
          others.size > 0 && [...others].every((batch) => own.has(batch) && !of.rejectable.has(`${batch} ${number}`))
        assert(
          !alwaysTogether,
          () => `21: ${commandId.node} sent command ${number} (${command.kind}) before ${later}, the log has it behind`,
        )
      }
      applied.add(number)
      of.last = Math.max(of.last, number)
    }
  }

  #ofEpoch({ node, epoch }: CommandId): EpochCommands {
    const key = `${node}/${epoch}`
    const known = this.#epochs.get(key) ?? { applied: new Set(), last: 0, batches: new Map(), rejectable: new Set() }
    this.#epochs.set(key, known)
    return known
  }
}
