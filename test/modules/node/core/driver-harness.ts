// A RaftDriver for testing the components around it. Its in-memory disk completes all I/O in the same turn.
import { asClusterTime, asIndex, asNodeId, asProcessEpoch, asTerm } from '../../../../src/base/ids.ts'
import type { NodeId, WriteNumber } from '../../../../src/base/ids.ts'
import { RaftDriver } from '../../../../src/node/core/raft-driver.ts'
import type { RaftDriverEvents } from '../../../../src/node/core/raft-driver.ts'
import { DiskWriter } from '../../../../src/node/core/disk-writer.ts'
import { createRaft } from '../../../../src/raft/start.ts'
import { defaultRaftOptions } from '../../../../src/raft/options.ts'
import { ManualHost } from '../../../support/node/manual-host.ts'
import { MemoryDisk } from '../../../../src/testing/memory-disk.ts'
import { firstDiskOf, bootstrappedOptions } from '../../../support/raft/bootstrap.ts'

const self = asNodeId('n1')

export class DriverHarness {
  readonly host = new ManualHost()
  readonly core: RaftDriver
  readonly #pending: (() => void)[] = []

  /** Creates the driver of n1, which knows no leader yet. */
  constructor(members: readonly NodeId[], events: Partial<RaftDriverEvents> = {}) {
    const store = new MemoryDisk({ schedule: (_, epoch) => this.#pending.push(epoch), random: () => 0 }).openLog()
    const durable = (writeNumber: WriteNumber) => this.core.durable(writeNumber)
    const failed = (error: Error) => {
      throw error
    }
    const disk = new DiskWriter(store, { durable, failed }, () => this.host.now())
    const meta = {
      node: self,
      diskId: firstDiskOf(self),
      epoch: asProcessEpoch(1),
      bootstrapped: true,
      voterSince: asIndex(0),
    }
    disk.store({ meta }, () => {})
    this.#completeDisk()
    const start = { index: asIndex(0), term: asTerm(0), time: asClusterTime(0) }
    const raft = createRaft({
      self,
      options: defaultRaftOptions,
      random: () => 0.5,
      now: 0,
      stored: { ...store.stored, start, notes: [] },
      ...bootstrappedOptions(self, members),
    })
    this.core = new RaftDriver({ raft, host: this.host, store, disk, events: { ...noopEvents, ...events } })
  }

  turn(): void {
    const now = this.host.now()
    this.core.drain(now)
    this.core.step({ kind: 'tick', now })
    this.core.disk.start()
    this.#completeDisk()
  }

  pass(ms: number): void {
    for (let passed = 0; passed < ms; passed += 10) {
      this.host.pass(10)
      this.turn()
    }
  }

  #completeDisk(): void {
    while (this.#pending.length > 0) for (const run of this.#pending.splice(0)) run()
  }
}

/** No-op RaftDriver event handlers. A test overrides those that it needs. */
export const noopEvents: RaftDriverEvents = {
  send: () => {},
  apply: () => {},
  readReady: () => {},
  transferRejected: () => {},
  roleChanged: () => {},
  sendSnapshot: () => {},
  installSnapshot: () => {},
  ignoreSnapshot: () => {},
  storeVoterSince: () => {},
  replacementRejected: () => {},
  isDiskAwaited: () => false,
  isTableAwaited: () => true,
  wake: () => {},
}
