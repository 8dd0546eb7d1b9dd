// Tests that the initial members agree on the first counters, whatever their clocks and releases are.
import t from 'tap'
import { asDiskId, asIndex, asNodeId, asProcessEpoch, asTerm } from '../../../../src/base/ids.ts'
import type { BootstrapRecord } from '../../../../src/codec/bootstrap-record.ts'
import { firstRelease } from '../../../../src/codec/handshake.ts'
import type { Handshake } from '../../../../src/codec/handshake.ts'
import { newDiskId } from '../../../../src/node/host/process-host.ts'
import { Bootstrap } from '../../../../src/node/membership/bootstrap.ts'
import { firstCounters, reportLowCounters, withClockOffer } from '../../../../src/node/membership/first-counters.ts'
import { ManualHost } from '../../../support/node/manual-host.ts'

const members = ['n1', 'n2', 'n3'].map(asNodeId)
const now = Date.UTC(2027, 0, 5)
const day = 86_400_000

/** A member with its disk, whose process can be started again with another release. */
class Member {
  readonly #identity
  #bootstrap: Bootstrap

  constructor(position: number, { clock = now, isOlder = false }) {
    this.#identity = { self: asNodeId(`n${position + 1}`), diskId: asDiskId(newDiskId(clock)) }
    this.#bootstrap = this.#start(isOlder, null)
  }

  restart({ isOlder }: { readonly isOlder: boolean }): void {
    this.#bootstrap = this.#start(isOlder, this.#bootstrap.record)
  }

  /** Receives the handshakes of the other members, and returns the record that this member is about to store. */
  composeRecord(all: readonly Member[]): BootstrapRecord {
    for (const peer of all) if (peer !== this) this.#bootstrap.peerAccepted(peer.#handshake())
    const step = this.#bootstrap.nextStep()
    if (step?.kind !== 'storeRecord') throw new Error('the member does not store a record')
    return step.record
  }

  storeRecord(all: readonly Member[]): BootstrapRecord {
    const record = this.composeRecord(all)
    this.#bootstrap.recordStored(record)
    return record
  }

  #start(isOlder: boolean, record: BootstrapRecord | null): Bootstrap {
    const limits = isOlder ? { locksMax: 1 } : withClockOffer({ locksMax: 1 })
    return new Bootstrap({ ...this.#identity, members, limits, restored: null, record, bootstrapped: false })
  }

  #handshake(): Handshake {
    const { self, diskId } = this.#identity
    const rest = {
      version: 1,
      httpUrl: '',
      releaseInfo: firstRelease,
      now: null,
      address: null,
      memberSince: asIndex(0),
    }
    const disk = { term: asTerm(0), lastIndex: asIndex(0) }
    return { ...rest, node: self, diskId, epoch: asProcessEpoch(1), disk, bootstrap: this.#bootstrap.view() }
  }
}

/** The records that the members compose before any of them has learned of another one's record. */
function recordsOf(options: readonly { clock?: number; isOlder?: boolean }[]): readonly BootstrapRecord[] {
  const all = options.map((each, position) => new Member(position, each))
  return all.map((member) => member.composeRecord(all))
}

function warningsOf(record: BootstrapRecord, at: number): readonly string[] {
  const host = new ManualHost()
  host.newDiskId = () => newDiskId(at)
  reportLowCounters(host, record)
  return host.reports.map(({ message }) => message)
}

for (const [title, clocks, first, warnings] of [
  ['agree', [now, now, now], now * 1000, []],
  ['differ', [now - day, now, now - 1], now * 1000, []],
  ['include one that was never set', [0, now, now - 1], now * 1000, []],
  ['include one that is centuries ahead', [now, Date.UTC(2400, 0), now], now * 1000, []],
  ['were all never set', [0, 5000, 0], 5_000_000, [/no initial member has the correct date/]],
  ['are all centuries ahead', Array(3).fill(Date.UTC(2400, 0)), 1, [/no initial member has the correct date/]],
] as const) {
  t.test(`S2 members whose clocks ${title} start from the same counters`, async (t) => {
    const records = recordsOf(clocks.map((clock) => ({ clock })))
    for (const record of records) {
      t.same(record, records[0])
      t.same(firstCounters(record), { token: first, sequence: first })
      t.match(warningsOf(record, now), warnings)
    }
  })
}

for (const older of members) {
  t.test(`S7 all members count from 1 if ${older} runs an older release`, async (t) => {
    const records = recordsOf(members.map((id) => ({ isOlder: id === older })))
    for (const record of records) {
      t.same(record, records[0])
      t.same(firstCounters(record), { token: 1, sequence: 1 })
      t.match(warningsOf(record, now), [/start at 1, because an initial member runs an older release/])
    }
  })

  t.test(`H32 ${older} adopts its peers' record if it is upgraded in the middle of the bootstrap`, async (t) => {
    const all = members.map((id, position) => new Member(position, { isOlder: id === older }))
    const late = all[members.indexOf(older)]
    const stored = all.filter((member) => member !== late).map((member) => member.storeRecord(all))
    late?.restart({ isOlder: false })
    const adopted = late?.storeRecord(all)
    t.same(stored, [adopted, adopted])
  })
}

t.test('H32 members that restart in the middle of the bootstrap keep the first counters', async (t) => {
  const all = members.map((_, position) => new Member(position, { clock: now + position }))
  for (const member of all) {
    t.equal(firstCounters(member.storeRecord(all)).token, (now + 2) * 1000)
    for (const each of all) each.restart({ isOlder: false })
  }
})

t.test('a bootstrap that ends long after the counters were fixed logs a warning', async (t) => {
  for (const record of recordsOf([{}, {}, {}])) t.match(warningsOf(record, now + 60_000), [/took a long time/])
})
