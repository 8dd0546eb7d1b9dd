// A test fixture for SnapshotReceiver, whose disk writes complete when the test says so.
import { hashRecord, expiredKeyRanges } from '../../../../src/codec/record.ts'
import type { SnapshotReply } from '../../../../src/codec/snapshot-frame.ts'
import { asClusterId, asIndex, asNodeId, asTerm } from '../../../../src/base/ids.ts'
import { defaultLimits } from '../../../../src/lockfsm/state/state.ts'
import { StateLoader } from '../../../../src/node/checkpoints/state-loader.ts'
import { SnapshotReceiver } from '../../../../src/node/checkpoints/snapshot-receiver.ts'
import type { ReceivedSnapshot } from '../../../../src/node/checkpoints/snapshot-receiver.ts'
import type { InstallMarker } from '../../../../src/storage/log-store.ts'
import type { InstallCheck, StateInstall, StateStore } from '../../../../src/storage/state-store.ts'
import type { RecordBytes } from '../../../../src/codec/record.ts'
import type { Checkpoint } from '../../../../src/codec/checkpoint.ts'
import { ManualHost } from '../../../support/node/manual-host.ts'
import { MemoryDisk } from '../../../../src/testing/memory-disk.ts'
import { checkpointOf, lockTable, recordsOf } from '../lock-tables.ts'

export const n2 = asNodeId('n2')
export const n3 = asNodeId('n3')
export const cluster = asClusterId('c')
export const table = lockTable(5)
export const records = recordsOf(table)
export const whole = checkpointOf(records, { index: asIndex(99), term: asTerm(2) })

export class ReceiverHarness {
  readonly host: ManualHost
  readonly replies: string[] = []
  readonly failed: string[] = []
  readonly received: ReceivedSnapshot[] = []
  /** The installs that were recorded in the log; null for one that was cleared. */
  readonly marks: (InstallMarker | null)[] = []
  commitIndex = 0
  /** If set, overrides the result of the state store's verification. */
  verdict: InstallCheck | null = null
  readonly disk: MemoryDisk
  readonly state: StateStore
  readonly receiver: SnapshotReceiver
  #pending: (() => void)[] = []

  constructor(host = new ManualHost()) {
    this.host = host
    const rules = { hashRecord, expiredKeyRanges }
    this.disk = new MemoryDisk({ schedule: (_, epoch) => this.#pending.push(epoch), random: () => 0, rules })
    this.state = this.disk.openState()
    this.receiver = new SnapshotReceiver({
      host: this.host,
      state: this.#withVerdict(this.state),
      clusterId: cluster,
      isNeeded: ({ index }) => index > this.commitIndex,
      newLoader: (checkpoint) => new StateLoader(this.host, defaultLimits, checkpoint),
      storeInstalling: (installing, stored) =>
        this.#pending.push(() => {
          this.marks.push(installing)
          stored()
        }),
      send: (to, frame) => {
        if (frame.kind === 'snapshotReply') this.replies.push(`${to}: ${textOfReply(frame)}`)
      },
      received: (received) => this.received.push(received),
      failed: (error) => this.failed.push(error.message),
    })
  }

  #withVerdict(state: StateStore): StateStore {
    return {
      stored: state.stored,
      get nextGeneration() {
        return state.nextGeneration
      },
      load: (take, done) => state.load(take, done),
      begin: () => state.begin(),
      openView: () => state.openView(),
      install: (generation) => {
        const install = state.install(generation)
        const finish: StateInstall['finish'] = (checkpoint, done) =>
          install.finish(checkpoint, (error, verdict) => done(error, this.verdict ?? verdict))
        return { ...install, finish }
      },
      close: () => state.close(),
    }
  }

  /** Completes all pending disk operations. */
  settleDisk(): void {
    while (this.#pending.length > 0) for (const run of this.#pending.splice(0)) run()
  }

  /** Completes all pending disk operations and the deferred work that they trigger. */
  settle(): void {
    while (this.#pending.length > 0) {
      for (const run of this.#pending.splice(0)) run()
      this.host.settle()
    }
    this.host.settle()
  }

  offer({ transfer = 1, from = n2, clusterId = cluster, checkpoint = whole, term = 3 } = {}): void {
    this.receiver.onOffer(from, { kind: 'snapshotOffer', transfer, clusterId, term: asTerm(term), checkpoint })
  }

  chunk(ordinal: number, part: readonly RecordBytes[], { transfer = 1, from = n2 } = {}): void {
    this.receiver.onChunk(from, { kind: 'snapshotChunk', transfer, number: ordinal, records: part })
  }

  end(chunks: number, { transfer = 1, from = n2 } = {}): void {
    this.receiver.onEnd(from, { kind: 'snapshotEnd', transfer, chunks })
  }

  /** Transfers these records as that checkpoint, through verification. */
  receiveAll(sent: readonly RecordBytes[], checkpoint: Checkpoint, transfer = 1): void {
    this.offer({ transfer, checkpoint })
    this.settle()
    this.chunk(1, sent, { transfer })
    this.end(1, { transfer })
    this.settle()
  }

  /** Returns the replies since the last call. */
  takeReplies(): string[] {
    return this.replies.splice(0)
  }
}

function textOfReply({ transfer, number, result }: SnapshotReply): string {
  return `${result} ${transfer}/${number}`
}
