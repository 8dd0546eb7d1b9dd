import t from 'tap'
import { decodeCommand, encodeCommand } from '../../../src/codec/command.ts'
import type { Frame } from '../../../src/codec/frame.ts'
import { FormatError } from '../../../src/codec/packr.ts'
import { asClusterTime, asNodeId, asProcessEpoch } from '../../../src/base/ids.ts'
import type { NodeId } from '../../../src/base/ids.ts'
import { Forwarding } from '../../../src/node/commands/forwarding.ts'
import { CommandOutbox } from '../../../src/node/commands/command-outbox.ts'
import { Renewals } from '../../../src/node/commands/renewals.ts'
import { Withdrawals } from '../../../src/node/commands/withdrawals.ts'
import { CoreBench } from '../core/cores.ts'
import { acquire, release } from './command-outbox-bench.ts'

const [self, n2, n3] = [asNodeId('n1'), asNodeId('n2'), asNodeId('n3')]
const epoch = asProcessEpoch(1)

/** n1, either alone and leading, or one of three members and not leading. */
class Bench {
  readonly cores: CoreBench
  readonly sent: string[] = []
  readonly results: string[] = []
  leader: NodeId | null = n2
  counts = true
  isReady = true
  isLow = false
  wakes = 0
  readonly connected = new Set<NodeId>([n2, n3])
  readonly commands = new CommandOutbox({
    node: self,
    epoch: () => epoch,
    clusterTime: () => asClusterTime(0),
    lastBatch: 0,
  })
  readonly renewals = new Renewals(this.commands)
  readonly forwarding: Forwarding

  constructor(members: readonly NodeId[] = [self, n2, n3]) {
    this.cores = new CoreBench(members)
    const { core, host } = this.cores
    const isLow = (): boolean => this.isLow
    this.forwarding = new Forwarding({
      self,
      host,
      core,
      peers: {
        send: (to, frame) => this.sent.push(`${to}: ${textOf(frame)}`),
        isConnected: (peer) => this.connected.has(peer),
      },
      capacities: {
        get blockingShortage() {
          return isLow() ? 'disk' : null
        },
      },
      commands: this.commands,
      renewals: this.renewals,
      withdrawals: new Withdrawals(this.commands, () => {}),
      leader: () => this.leader,
      counts: () => this.counts,
      isReady: () => this.isReady,
      wake: () => this.wakes++,
    })
    if (members.length === 1) {
      this.cores.pass(3000)
      this.leader = self
    }
  }

  submit(command = release): void {
    const which = this.results.push('')
    const settled = ({ kind }: { kind: string }) => {
      this.results[which - 1] += kind
    }
    this.commands.submit({ command, settled })
  }

  turn(): string[] {
    this.forwarding.turn(this.cores.host.now())
    return this.sent.splice(0)
  }
}

function textOf(frame: Frame): string {
  switch (frame.kind) {
    case 'forward':
      return `batch ${frame.batch}: ${frame.commands.map((bytes) => decodeCommand(bytes).commandId.number).join()}`
    case 'forwardRefused':
      return `refused ${frame.reason} of ${frame.batch}: ${frame.numbers.join()}`
    default:
      return frame.kind
  }
}

function commandOf(node: NodeId, number: number, command = release): Uint8Array {
  return encodeCommand({ commandId: { node, epoch, number }, command })
}

t.test('commands are sent to the leader, and wait until it is known and connected', async (t) => {
  const bench = new Bench()
  bench.submit()
  bench.leader = null
  t.same(bench.turn(), [])
  t.equal(bench.forwarding.wakeAt(0), Infinity, 'nothing is to be done before a leader is known')
  bench.leader = n3
  bench.connected.delete(n3)
  t.same(bench.turn(), [])
  bench.connected.add(n3)
  t.same(bench.turn(), ['n3: batch 1: 1'])
})

t.test('a node whose disk is not a voter sends no commands, because it cannot number them', async (t) => {
  const bench = new Bench()
  bench.counts = false
  bench.submit()
  t.same(bench.turn(), [])
  bench.counts = true
  t.same(bench.turn(), ['n2: batch 1: 1'])
})

t.test('a node that is not ready sends releases, but holds back acquires', async (t) => {
  const bench = new Bench()
  bench.isReady = false
  bench.submit(acquire)
  bench.submit(release)
  t.same(bench.turn(), ['n2: batch 1: 1'])
  bench.isReady = true
  t.same(bench.turn(), ['n2: batch 2: 2'])
})

t.test('a node that does not lead rejects commands at once, and names their batch', async (t) => {
  const bench = new Bench()
  bench.forwarding.receive(n3, { kind: 'forward', batch: 7, commands: [commandOf(n3, 4), commandOf(n3, 5)] })
  t.same(bench.sent, ['n3: refused no_leader of 7: 4,5'])
  t.equal(bench.forwarding.intake.isEmpty, true)
})

t.test('a leader accepts commands from its peers and from itself', async (t) => {
  const bench = new Bench([self])
  bench.submit()
  t.same(bench.turn(), [])
  t.equal(bench.forwarding.intake.isEmpty, false)
  bench.forwarding.receive(n3, { kind: 'forward', batch: 7, commands: [commandOf(n3, 4)] })
  const { count } = bench.forwarding.intake.pack()
  t.equal(count, 2)
  t.ok(bench.wakes > 0, 'a turn is due, which will pack them')
})

t.test('a leader that is low on disk space rejects acquires, but accepts releases', async (t) => {
  const bench = new Bench([self])
  bench.isLow = true
  const commands = [commandOf(n3, 4, acquire), commandOf(n3, 5)]
  bench.forwarding.receive(n3, { kind: 'forward', batch: 7, commands })
  t.same(bench.sent, ['n3: refused disk_low of 7: 4'])
  t.equal(bench.forwarding.intake.pack().count, 1)
  bench.submit(acquire)
  bench.turn()
  t.same(bench.results, ['notDone'], 'its own acquires, too')
})

t.test('a frame with a command in the name of another node is rejected', async (t) => {
  const bench = new Bench([self])
  const commands = [commandOf(n2, 4)]
  t.throws(() => bench.forwarding.receive(n3, { kind: 'forward', batch: 7, commands }), FormatError)
  t.equal(bench.forwarding.intake.isEmpty, true)
})

t.test('a node that was rejected sends again after 25 ms, or as soon as there is another leader', async (t) => {
  const bench = new Bench()
  bench.submit()
  bench.turn()
  bench.forwarding.receive(n2, { kind: 'forwardRefused', batch: 1, reason: 'no_leader', numbers: [1] })
  t.same(bench.results, ['notDone'])
  bench.submit()
  t.same(bench.turn(), [])
  const now = bench.cores.host.now()
  t.equal(bench.forwarding.wakeAt(now), now + 25, 'the node wakes by itself then')
  bench.cores.host.pass(24)
  t.same(bench.turn(), [])
  bench.cores.host.pass(1)
  t.same(bench.turn(), ['n2: batch 2: 2'])

  bench.forwarding.receive(n2, { kind: 'forwardRefused', batch: 2, reason: 'no_leader', numbers: [2] })
  bench.submit()
  t.same(bench.turn(), [])
  bench.leader = n3
  bench.forwarding.routeChanged()
  t.same(bench.turn(), ['n3: batch 3: 3'])
})

t.test('H20 over a new route, all pending commands are resent', async (t) => {
  const bench = new Bench()
  bench.submit()
  bench.submit()
  t.same(bench.turn(), ['n2: batch 1: 1,2'])
  t.same(bench.turn(), [])
  bench.forwarding.routeChanged()
  t.same(bench.turn(), ['n2: batch 2: 1,2'])
})

t.test('a large batch is split into several frames with the same number', async (t) => {
  const bench = new Bench()
  for (let count = 0; count < 100; count++) bench.submit({ ...acquire, metadata: 'm'.repeat(4000) })
  const frames = bench.turn()
  t.ok(frames.length > 1)
  t.ok(frames.every((frame) => frame.startsWith('n2: batch 1: ')))
  t.equal(frames.join().split(',').length, 100)
})
