import t from 'tap'
import { asClusterId, asClusterTime, asDigest, asIndex, asNodeId, asTerm } from '../../../../src/base/ids.ts'
import type { Index } from '../../../../src/base/ids.ts'
import type { SnapshotFrame, SnapshotReply } from '../../../../src/codec/snapshot-frame.ts'
import { SnapshotSender } from '../../../../src/node/checkpoints/snapshot-sender.ts'
import type { StateStore, StateView } from '../../../../src/storage/state-store.ts'
import type { RecordBytes } from '../../../../src/codec/record.ts'
import { ManualHost } from '../../../support/node/manual-host.ts'
import { MemoryDisk } from '../../../../src/testing/memory-disk.ts'
import { bootstrappedWith } from '../../../support/raft/bootstrap.ts'

const n2 = asNodeId('n2')
const n3 = asNodeId('n3')
const silenceMs = 15_000
const firstNumber = 1000

/** A record that fills a chunk by itself. */
function record(number: number): RecordBytes {
  return { key: new Uint8Array([number]), value: new Uint8Array(300 * 1024) }
}

/** A sender of a state with one chunk for each record. Its reads complete when the test says so. */
class Harness {
  readonly host = new ManualHost()
  readonly sent: string[] = []
  readonly ended: string[] = []
  readonly failed: string[] = []
  readonly state: StateStore
  openViews = 0
  term = 5
  breaks = false
  isConnected = true
  /** The last index replicated to the receivers; null if they have caught up. */
  behind: Index | null = null
  readonly sender: SnapshotSender
  #pending: (() => void)[] = []

  constructor(records: number | null) {
    const disk = new MemoryDisk({ schedule: (_, epoch) => this.#pending.push(epoch), random: () => 0 })
    const state = disk.openState()
    this.state = { ...bound(state), openView: () => this.#watch(state.openView()) }
    if (records !== null) this.checkpoint(state, records, 10)
    this.sender = new SnapshotSender(
      {
        host: this.host,
        state: this.state,
        clusterId: asClusterId('c'),
        currentTerm: () => asTerm(this.term),
        isConnected: () => this.isConnected,
        behind: () => this.behind,
        send: (to, frame) => this.sent.push(`${to}: ${textOf(frame)}`),
        ended: (to, index) => this.ended.push(`${to}: ${index}`),
        failed: (error) => this.failed.push(error.message),
      },
      firstNumber,
    )
  }

  checkpoint(state: StateStore, records: number, index: number): void {
    const writer = state.begin()
    for (let number = 1; number <= records; number++) writer.put(record(number))
    const at = { index: asIndex(index), term: asTerm(1), time: asClusterTime(0), chain: '' }
    const configuration = bootstrappedWith([asNodeId('n1')])
    writer.commit({ ...at, digest: asDigest(records), records, oldestBucket: 0, configuration }, () => {})
    this.settle()
  }

  /** Completes the reads that have begun. */
  settle(): void {
    for (const run of this.#pending.splice(0)) run()
  }

  /** Completes all reads, including those that follow from them. */
  settleAll(): void {
    while (this.#pending.length > 0) this.settle()
  }

  reply(result: SnapshotReply['result'], number = 0, { from = n2, transfer = firstNumber + 1 } = {}): void {
    this.sender.onReply(from, { kind: 'snapshotReply', transfer, number, result })
    this.settleAll()
  }

  /** Returns what was sent since the last call. */
  takeSent(): string[] {
    return this.sent.splice(0)
  }

  #watch(view: StateView | null): StateView | null {
    if (view === null) return null
    this.openViews++
    const close = () => {
      this.openViews--
      view.close()
    }
    const read: StateView['read'] = (bytesMax, done) =>
      view.read(bytesMax, (error, records, isLast) => done(this.breaks ? new Error('torn') : error, records, isLast))
    return { checkpoint: view.checkpoint, read, close }
  }
}

function bound(state: StateStore): StateStore {
  return {
    stored: state.stored,
    nextGeneration: state.nextGeneration,
    load: (take, done) => state.load(take, done),
    begin: () => state.begin(),
    openView: () => state.openView(),
    install: (generation) => state.install(generation),
    close: () => state.close(),
  }
}

function textOf(frame: SnapshotFrame): string {
  switch (frame.kind) {
    case 'snapshotOffer':
      return `offer ${frame.transfer} of ${frame.checkpoint.index} in term ${frame.term}`
    case 'snapshotChunk':
      return `chunk ${frame.number} of ${frame.transfer}: ${frame.records.map(({ key }) => key[0]).join()}`
    case 'snapshotEnd':
      return `end of ${frame.transfer} after ${frame.chunks}`
    default:
      return frame.kind
  }
}

t.test('H36 without a link to a member, no transfer begins and no log is kept for it', async (t) => {
  const harness = new Harness(3)
  harness.isConnected = false
  harness.sender.begin(n2)
  t.same([harness.takeSent(), harness.openViews, harness.sender.retainsLogFrom], [[], 0, null])
  t.same(harness.ended, [], 'the core would only ask again at once')
  harness.isConnected = true
  harness.sender.begin(n2)
  t.equal(harness.openViews, 1)
})

t.test('H36 after a snapshot, the log is kept until the receiver has caught up or is gone', async (t) => {
  const harness = new Harness(1)
  let transfer = firstNumber
  const take = (): void => {
    harness.behind = asIndex(4)
    harness.sender.begin(n2)
    harness.reply('installed', 0, { transfer: ++transfer })
  }
  const holdsAfter = (ms: number): Index | null => {
    harness.host.pass(ms)
    harness.sender.expire(harness.host.now())
    return harness.sender.retainsLogFrom
  }
  take()
  t.equal(holdsAfter(2 * silenceMs), 10, 'it has the snapshot, whatever it result before')
  harness.behind = asIndex(17)
  t.equal(holdsAfter(1), 17)
  harness.behind = null
  t.equal(holdsAfter(1), null)

  take()
  harness.isConnected = false
  t.equal(holdsAfter(silenceMs - 1), 10, 'there may be a new link soon')
  t.equal(holdsAfter(1), null)

  harness.isConnected = true
  take()
  harness.sender.stop()
  t.equal(harness.sender.retainsLogFrom, null)
})

t.test('a snapshot is offered first, and sent when the receiver has accepted it', async (t) => {
  const harness = new Harness(2)
  harness.sender.begin(n2)
  harness.settleAll()
  t.same(harness.takeSent(), ['n2: offer 1001 of 10 in term 5'])
  harness.reply('taken', 0)
  t.same(harness.takeSent(), ['n2: chunk 1 of 1001: 1', 'n2: chunk 2 of 1001: 2', 'n2: end of 1001 after 2'])
  t.same(harness.ended, [])
  harness.reply('installed', 2)
  t.same(harness.ended, ['n2: 10'])
  t.equal(harness.openViews, 0)
  t.equal(harness.sender.checkpointFor(n2), null)
  t.equal(harness.sender.sent, 1)
})

t.test('at most four chunks are in flight', async (t) => {
  const harness = new Harness(7)
  harness.sender.begin(n2)
  harness.reply('taken', 0)
  t.equal(harness.takeSent().length, 1 + 4)
  harness.reply('taken', 0)
  t.same(harness.takeSent(), [], 'the receiver has taken no more')
  harness.reply('taken', 2)
  t.same(harness.takeSent(), ['n2: chunk 5 of 1001: 5', 'n2: chunk 6 of 1001: 6'])
  harness.reply('taken', 6)
  t.same(harness.takeSent(), ['n2: chunk 7 of 1001: 7', 'n2: end of 1001 after 7'])
  harness.reply('taken', 7)
  t.same(harness.takeSent(), [])
})

t.test(
  'a receiver that confirms chunks that were never sent does not move the window beyond the sent ones',
  async (t) => {
    const harness = new Harness(9)
    harness.sender.begin(n2)
    harness.reply('taken', 0)
    harness.takeSent()
    harness.reply('taken', 1_000_000)
    t.equal(harness.takeSent().length, 4, 'the window begins after the last chunk that was sent')
    harness.reply('taken', 3)
    t.same(harness.takeSent(), [], 'it never goes back')
  },
)

t.test('without a checkpoint the transfer ends at once', async (t) => {
  const harness = new Harness(null)
  harness.sender.begin(n2)
  t.same(harness.ended, ['n2: null'])
  t.same(harness.takeSent(), [])
})

t.test('an empty state is sent as an offer and an end', async (t) => {
  const harness = new Harness(0)
  harness.sender.begin(n2)
  harness.reply('taken', 0)
  t.same(harness.takeSent(), ['n2: offer 1001 of 10 in term 5', 'n2: end of 1001 after 0'])
})

t.test('a receiver that already has the snapshot, or refuses it, ends the transfer', async (t) => {
  const harness = new Harness(2)
  harness.sender.begin(n2)
  harness.reply('installed')
  t.same(harness.ended, ['n2: 10'], 'it continues with the entries after the snapshot')
  harness.sender.begin(n2)
  harness.reply('refused', 0, { transfer: firstNumber + 2 })
  t.same(harness.ended, ['n2: 10', 'n2: null'])
  t.equal(harness.openViews, 0)
  harness.settleAll()
  t.equal(harness.sender.sent, 1)
})

t.test('replies to a finished transfer, or from another member, are ignored', async (t) => {
  const harness = new Harness(2)
  harness.sender.begin(n2)
  harness.sender.begin(n2)
  harness.takeSent()
  harness.reply('installed', 2, { transfer: firstNumber + 1 })
  harness.reply('taken', 0, { transfer: firstNumber + 1 })
  harness.reply('taken', 0, { from: n3, transfer: firstNumber + 2 })
  t.same([harness.takeSent(), harness.ended], [[], []])
  t.equal(harness.openViews, 1, 'the view of the first is closed')
  harness.reply('taken', 0, { transfer: firstNumber + 2 })
  t.equal(harness.takeSent().length, 3)
})

t.test('a read that completes after its transfer has ended sends nothing', async (t) => {
  const harness = new Harness(3)
  harness.sender.begin(n2)
  harness.sender.onReply(n2, { kind: 'snapshotReply', transfer: firstNumber + 1, number: 0, result: 'taken' })
  harness.sender.linkChanged(n2)
  harness.takeSent()
  harness.breaks = true
  harness.settleAll()
  t.same([harness.takeSent(), harness.failed], [[], []])
  t.same(harness.ended, ['n2: null'])
})

t.test('a new link to the receiver ends the transfer; one to another member does not', async (t) => {
  const harness = new Harness(3)
  harness.sender.begin(n2)
  harness.sender.linkChanged(n3)
  t.same(harness.ended, [])
  harness.sender.linkChanged(n2)
  harness.sender.linkChanged(n2)
  t.same(harness.ended, ['n2: null'], 'only once')
})

t.test('a transfer ends after 15 s without a reply from the receiver', async (t) => {
  const harness = new Harness(3)
  harness.sender.begin(n2)
  harness.host.pass(silenceMs - 1)
  harness.sender.expire(harness.host.now())
  harness.reply('taken', 0)
  harness.host.pass(silenceMs - 1)
  harness.sender.expire(harness.host.now())
  t.same(harness.ended, [])
  harness.host.pass(1)
  harness.sender.expire(harness.host.now())
  t.same(harness.ended, ['n2: null'])
  t.equal(harness.openViews, 0)
})

t.test('a node that no longer leads stops sending, and reports no result', async (t) => {
  const harness = new Harness(3)
  harness.sender.begin(n2)
  harness.sender.begin(n3)
  harness.sender.stop()
  t.same(harness.ended, [])
  t.equal(harness.openViews, 0)
  t.equal(harness.sender.retainsLogFrom, null)
})

t.test('H36 the log after the oldest snapshot that is being sent is kept', async (t) => {
  const harness = new Harness(1)
  t.equal(harness.sender.retainsLogFrom, null)
  harness.sender.begin(n2)
  harness.checkpoint(harness.state, 1, 20)
  harness.sender.begin(n3)
  t.equal(harness.sender.retainsLogFrom, asIndex(10))
  t.equal(harness.sender.checkpointFor(n3)?.index, 20)
  harness.sender.begin(n2)
  t.equal(harness.sender.retainsLogFrom, asIndex(20), 'a new transfer sends the newest checkpoint')
})

t.test('a state that cannot be read ends the process', async (t) => {
  const harness = new Harness(1)
  harness.sender.begin(n2)
  harness.breaks = true
  harness.reply('taken', 0)
  t.same(harness.failed, ['torn'])
})

t.test('two members can get a snapshot at the same time, each at its own pace', async (t) => {
  const harness = new Harness(6)
  for (const to of [n2, n3]) harness.sender.begin(to)
  harness.reply('taken', 0)
  t.equal(harness.takeSent().filter((line) => line.startsWith('n3')).length, 1, 'the offer')
  harness.reply('taken', 0, { from: n3, transfer: firstNumber + 2 })
  t.equal(harness.takeSent().length, 4)
})
