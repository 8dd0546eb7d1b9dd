import t from 'tap'
import { decodeCommand, encodeCommand } from '../../../../src/codec/command.ts'
import type { Frame } from '../../../../src/codec/frame.ts'
import { FormatError } from '../../../../src/codec/msgpack.ts'
import { asClusterTime, asNodeId, asProcessEpoch } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { Forwarding } from '../../../../src/node/commands/forwarding.ts'
import { CommandOutbox } from '../../../../src/node/commands/command-outbox.ts'
import { RenewalBatcher } from '../../../../src/node/commands/renewal-batcher.ts'
import { WithdrawalBatcher } from '../../../../src/node/commands/withdrawal-batcher.ts'
import { DriverHarness } from '../core/driver-harness.ts'
import { acquire, release } from './outbox-harness.ts'

const self = asNodeId('n1')
const n2 = asNodeId('n2')
const n3 = asNodeId('n3')
const epoch = asProcessEpoch(1)

/** n1, either alone and leading, or one of three members and not leading. */
class Harness {
  readonly driver: DriverHarness
  readonly sent: string[] = []
  readonly results: string[] = []
  leader: NodeId | null = n2
  readonly fitness = { canSendCommands: true, canStartRequests: true }
  isLow = false
  wakes = 0
  readonly connected = new Set<NodeId>([n2, n3])
  readonly commands = new CommandOutbox({
    node: self,
    epoch: () => epoch,
    clusterTime: () => asClusterTime(0),
    limitValidity: () => ({ submittedAt: asClusterTime(0) }),
    lastBatch: 0,
  })
  readonly renewals = new RenewalBatcher(this.commands)
  readonly forwarding: Forwarding

  constructor(members: readonly NodeId[] = [self, n2, n3]) {
    this.driver = new DriverHarness(members)
    const { core, host } = this.driver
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
      withdrawals: new WithdrawalBatcher(this.commands, () => {}),
      leader: () => this.leader,
      fitness: this.fitness,
      wake: () => this.wakes++,
    })
    if (members.length === 1) {
      this.driver.pass(3000)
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
    this.forwarding.turn(this.driver.host.now())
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
  const harness = new Harness()
  harness.submit()
  harness.leader = null
  t.same(harness.turn(), [])
  t.equal(harness.forwarding.wakeAt(0), Infinity, 'nothing is to be done before a leader is known')
  harness.leader = n3
  harness.connected.delete(n3)
  t.same(harness.turn(), [])
  harness.connected.add(n3)
  t.same(harness.turn(), ['n3: batch 1: 1'])
})

t.test('a node whose disk is not a voter sends no commands, because it cannot number them', async (t) => {
  const harness = new Harness()
  harness.fitness.canSendCommands = false
  harness.submit()
  t.same(harness.turn(), [])
  harness.fitness.canSendCommands = true
  t.same(harness.turn(), ['n2: batch 1: 1'])
})

t.test('a node that is not ready sends releases, but holds back acquires', async (t) => {
  const harness = new Harness()
  harness.fitness.canStartRequests = false
  harness.submit(acquire)
  harness.submit(release)
  t.same(harness.turn(), ['n2: batch 1: 1'])
  harness.fitness.canStartRequests = true
  t.same(harness.turn(), ['n2: batch 2: 2'])
})

t.test('a node that does not lead rejects commands at once, and names their batch', async (t) => {
  const harness = new Harness()
  harness.forwarding.receive(n3, { kind: 'forward', batch: 7, commands: [commandOf(n3, 4), commandOf(n3, 5)] })
  t.same(harness.sent, ['n3: refused no_leader of 7: 4,5'])
  t.equal(harness.forwarding.intake.isEmpty, true)
})

t.test('a leader accepts commands from its peers and from itself', async (t) => {
  const harness = new Harness([self])
  harness.submit()
  t.same(harness.turn(), [])
  t.equal(harness.forwarding.intake.isEmpty, false)
  harness.forwarding.receive(n3, { kind: 'forward', batch: 7, commands: [commandOf(n3, 4)] })
  const { count } = harness.forwarding.intake.pack()
  t.equal(count, 2)
  t.ok(harness.wakes > 0, 'a turn is due, which will pack them')
})

t.test('a leader that is low on disk space rejects acquires, but accepts releases', async (t) => {
  const harness = new Harness([self])
  harness.isLow = true
  const commands = [commandOf(n3, 4, acquire), commandOf(n3, 5)]
  harness.forwarding.receive(n3, { kind: 'forward', batch: 7, commands })
  t.same(harness.sent, ['n3: refused disk_low of 7: 4'])
  t.equal(harness.forwarding.intake.pack().count, 1)
  harness.submit(acquire)
  harness.turn()
  t.same(harness.results, ['notDone'], 'its own acquires, too')
})

t.test('a frame with a command in the name of another node is rejected', async (t) => {
  const harness = new Harness([self])
  const commands = [commandOf(n2, 4)]
  t.throws(() => harness.forwarding.receive(n3, { kind: 'forward', batch: 7, commands }), FormatError)
  t.equal(harness.forwarding.intake.isEmpty, true)
})

t.test('a node that was rejected sends again after 25 ms, or as soon as there is another leader', async (t) => {
  const harness = new Harness()
  harness.submit()
  harness.turn()
  harness.forwarding.receive(n2, { kind: 'forwardRefused', batch: 1, reason: 'no_leader', numbers: [1] })
  t.same(harness.results, ['notDone'])
  harness.submit()
  t.same(harness.turn(), [])
  const now = harness.driver.host.now()
  t.equal(harness.forwarding.wakeAt(now), now + 25, 'the node wakes by itself then')
  harness.driver.host.pass(24)
  t.same(harness.turn(), [])
  harness.driver.host.pass(1)
  t.same(harness.turn(), ['n2: batch 2: 2'])

  harness.forwarding.receive(n2, { kind: 'forwardRefused', batch: 2, reason: 'no_leader', numbers: [2] })
  harness.submit()
  t.same(harness.turn(), [])
  harness.leader = n3
  harness.forwarding.routeChanged()
  t.same(harness.turn(), ['n3: batch 3: 3'])
})

t.test('H20 over a new route, all pending commands are resent', async (t) => {
  const harness = new Harness()
  harness.submit()
  harness.submit()
  t.same(harness.turn(), ['n2: batch 1: 1,2'])
  t.same(harness.turn(), [])
  harness.forwarding.routeChanged()
  t.same(harness.turn(), ['n2: batch 2: 1,2'])
})

t.test('a large batch is split into several frames with the same number', async (t) => {
  const harness = new Harness()
  for (let count = 0; count < 100; count++) harness.submit({ ...acquire, metadata: 'm'.repeat(4000) })
  const frames = harness.turn()
  t.ok(frames.length > 1)
  t.ok(frames.every((frame) => frame.startsWith('n2: batch 1: ')))
  t.equal(frames.join().split(',').length, 100)
})
