// A table for tests of exact limits, which need hundreds or thousands of records. It applies many commands in one entry.
import { asLockName, asToken } from '../../../src/base/ids.ts'
import type { Command } from '../../../src/lockfsm/state/command.ts'
import type { Result } from '../../../src/lockfsm/state/outcome.ts'
import { openSession, sameCommandId, Table } from './table.ts'
import type { AcquireOptions } from './table.ts'

export const day = 86_400_000

export class CrowdTable extends Table {
  /** Returns the result of the last command. */
  sendMany(count: number, commandAt: (index: number) => Command): Result | undefined {
    const commands = Array.from({ length: count }, (_, index) => this.numbered(commandAt(index)))
    const lastId = commands.at(-1)?.commandId
    return this.entry(null, commands).find(({ to }) => lastId !== undefined && sameCommandId(to, lastId))?.result
  }

  acquireMany(count: number, options: AcquireOptions | ((index: number) => AcquireOptions)): Result | undefined {
    return this.sendMany(count, (index) =>
      this.acquireCommand(typeof options === 'function' ? options(index) : options),
    )
  }

  /** Acquires and at once releases a lock, `count` times. The lock must be free. */
  completeMany(count: number, optionsAt: (index: number) => AcquireOptions): void {
    const { nextToken } = this.state
    this.sendMany(2 * count, (step) => {
      const index = step >> 1
      const options = optionsAt(index)
      if (step % 2 === 0) return this.acquireCommand(options)
      return {
        kind: 'release',
        lock: asLockName(options.lock ?? 'x'),
        token: asToken(nextToken + index),
        session: null,
      }
    })
  }

  /** Opens a session whose client reads the list of taken grants. */
  openSupportingRevoke(): string {
    const { time, nextSequence } = this.state
    this.send(openSession({ requestId: `open-${nextSequence}`, ttlMs: day, submittedAt: time, supportsRevoke: true }))
    return `s-${nextSequence}`
  }
}

export function breakCommand(lock = 'x'): Command {
  return { kind: 'breakLock', lock: asLockName(lock), token: null, reason: null }
}

export function revokeCommand(lock = 'x'): Command {
  return { kind: 'revokeLock', lock: asLockName(lock), token: null, reason: null, mayRevokeAnySession: true }
}
