// A lock table with the checkpoint and the log that a backup of it would have. It can start from the backup of another one.
import { asClusterId, asClusterTime, asIndex, asNodeId, asTerm } from '../../../../src/base/ids.ts'
import { decodePayload, encodeCommand } from '../../../../src/codec/command.ts'
import { encodeRecord } from '../../../../src/codec/record.ts'
import type { RecordBytes } from '../../../../src/codec/record.ts'
import { apply } from '../../../../src/lockfsm/apply.ts'
import type { NumberedCommand } from '../../../../src/lockfsm/state/command.ts'
import type { Outcome } from '../../../../src/lockfsm/state/outcome.ts'
import { defaultLimits } from '../../../../src/lockfsm/state/state.ts'
import { initialLog, isEmpty } from '../../../../src/node/membership/initial-log.ts'
import { StateRebuilder, toRestorable } from '../../../../src/node/membership/restore.ts'
import type { Restorable, RestorePolicy } from '../../../../src/node/membership/restore.ts'
import type { Entry } from '../../../../src/raft/entry.ts'
import { checkpointOf } from '../../storage/state-builders.ts'
import { toRecords } from '../../../support/lockfsm/records.ts'
import { Table } from '../table.ts'

export class Site extends Table {
  #records: readonly RecordBytes[] = []
  #checkpointTime = this.state.time
  #entries: Entry[] = []

  constructor(restored: Restorable | null) {
    super()
    if (restored !== null) {
      this.state.nextToken = restored.firstToken
      this.state.nextSequence = restored.firstSequence
    }
    this.checkpoint()
    if (restored === null || isEmpty(restored)) return
    for (const { time, payload } of initialLog(restored, asNodeId('n1')).entries)
      this.entry(time, decodePayload(payload))
  }

  /** Omits the check of the invariants after each entry, which would take most of the time. */
  override entry(time: number | null, commands: readonly NumberedCommand[]): readonly Outcome[] {
    const payload = Buffer.concat(commands.map(encodeCommand))
    const outcomes = apply(this.state, { time: asClusterTime(time ?? this.state.time), commands })
    this.#entries.push({ index: asIndex(this.#entries.length + 1), term: asTerm(1), time: this.state.time, payload })
    return outcomes
  }

  checkpoint(): void {
    this.#records = [...toRecords(this.state)].map(encodeRecord)
    this.#checkpointTime = this.state.time
    this.#entries = []
  }

  backUp(policy: RestorePolicy): Restorable {
    const rebuilder = new StateRebuilder(defaultLimits)
    rebuilder.take({
      kind: 'header',
      clusterId: asClusterId('c'.repeat(32)),
      members: [],
      limits: {},
      restored: null,
      checkpoint: checkpointOf(new Map(), { time: this.#checkpointTime }),
      version: this.state.version,
    })
    rebuilder.take({ kind: 'records', records: this.#records })
    rebuilder.take({ kind: 'entries', entries: this.#entries })
    return toRestorable({ path: 'a backup', sha256: 'f'.repeat(64), policy }, rebuilder)
  }
}
