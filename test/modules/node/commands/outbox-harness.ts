// A test harness for CommandOutbox, and sample commands.
import { decodeCommand } from '../../../../src/codec/command.ts'
import {
  asClusterTime,
  asIndex,
  asLockName,
  asNodeId,
  asRequestId,
  asProcessEpoch,
  asSessionId,
  asToken,
} from '../../../../src/base/ids.ts'
import type { Acquire, Command } from '../../../../src/lockfsm/state/command.ts'
import type { Result } from '../../../../src/lockfsm/state/outcome.ts'
import { defaultLockOptions } from '../../../../src/lockfsm/state/lock-options.ts'
import { CommandOutbox } from '../../../../src/node/commands/command-outbox.ts'
import type { CommandResult, CommandHandle, Priority } from '../../../../src/node/commands/submission.ts'

export const node = asNodeId('n1')
export const epoch = asProcessEpoch(3)
export const session = asSessionId('s-1')

export const release: Command = { kind: 'release', lock: asLockName('x'), token: asToken(1), session: null }
export const renewal: Command = { kind: 'renewGrant', lock: asLockName('x'), token: asToken(1), ttlMs: null }
export const close: Command = { kind: 'closeSession', session }
export const acquire: Acquire = {
  kind: 'acquire',
  isMultiplexed: false,
  lock: asLockName('x'),
  session,
  requestId: asRequestId('r'),
  ttlMs: null,
  waitMs: 1000,
  pollMs: 1000,
  owner: null,
  metadata: null,
  submittedAt: asClusterTime(0),
  ...defaultLockOptions,
}

/** The priorities of the operations that send these commands. */
const priorities: Partial<Record<Command['kind'], Priority>> = {
  renewGrant: 'renewal',
  release: 'release',
  releaseAll: 'release',
  closeSession: 'release',
  cancelRequest: 'cancellation',
}

/** One node's outbox, with the results reported for each command. */
export class OutboxHarness {
  now = 0
  time = asClusterTime(0)
  readonly commands = new CommandOutbox({
    node,
    epoch: () => epoch,
    clusterTime: () => this.time,
    limitValidity: () => ({ submittedAt: asClusterTime(0) }),
    lastBatch: 0,
  })
  readonly results: string[][] = []

  submit(command: Command = release, onBehalfOf?: string): CommandHandle {
    const reported: string[] = []
    this.results.push(reported)
    return this.commands.submit({
      command,
      priority: priorities[command.kind],
      onBehalfOf,
      queued: (index) => reported.push(`queued at ${index}`),
      settled: (result) => reported.push(textOf(result)),
    })
  }

  /** Returns the numbers of the commands in the next batch. Batches are numbered from 1. */
  send(ready = true): number[] {
    return (
      this.commands.nextBatch(ready, this.now)?.commands.map((bytes) => decodeCommand(bytes).commandId.number) ?? []
    )
  }

  apply(number: number, result: Result = { kind: 'done' }): void {
    this.commands.applied({ to: { node, epoch, number }, result }, asIndex(number * 10))
  }
}

function textOf(result: CommandResult): string {
  if (result.kind === 'notDone') return `not done: ${result.code}`
  return result.kind === 'unknown' ? 'unknown' : `${result.result.kind} at ${result.index}`
}
