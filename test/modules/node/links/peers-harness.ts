// A test harness that runs Peers over a fake wire and records its callbacks.
import type { RejectReason } from '../../../../src/codec/frame.ts'
import { FormatError } from '../../../../src/codec/msgpack.ts'
import { asNodeId, firstClusterVersion } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { Peers } from '../../../../src/node/links/peers.ts'
import { Roster } from '../../../../src/node/membership/roster.ts'
import { addressesOf, FakeWire } from '../../../support/node/fake-wire.ts'
import type { FakeLink } from '../../../support/node/fake-wire.ts'
import { ManualHost } from '../../../support/node/manual-host.ts'
import { handshakeFrom } from '../membership/handshakes.ts'

export const self = asNodeId('n1')
export const n2 = asNodeId('n2')
export const n3 = asNodeId('n3')

export class PeersHarness {
  readonly host = new ManualHost()
  readonly wire = new FakeWire()
  readonly events: string[] = []
  rejectReason: RejectReason | null = null
  readonly addresses = new Map(addressesOf([self, n2, n3]))
  readonly peers = new Peers({
    self,
    roster: new Roster({ self, members: [self, n2, n3], addresses: this.addresses }, () => null),
    describe: () => {
      throw new Error('nobody inquires')
    },
    host: this.host,
    wire: this.wire,
    processOf: () => null,
    whenIdentified: (ready) => ready(),
    dialedBy: () => {},
    handshake: () => handshakeFrom(self),
    validatePeer: () => this.rejectReason,
    version: () => firstClusterVersion,
    peerAccepted: ({ node, epoch }) => this.events.push(`met ${node} epoch ${epoch}`),
    rejected: (peer, { reason }) => this.events.push(`${peer} rejected us: ${reason}`),
    connected: (peer, restarted) => this.events.push(`connected ${peer}${restarted ? ' restarted' : ''}`),
    gone: (peer) => this.events.push(`gone ${peer}`),
    frame: (from, frame) => {
      if (frame.kind === 'transferRequest') throw new FormatError('makes no sense')
      this.events.push(`${frame.kind} from ${from}`)
    },
  })

  constructor() {
    this.peers.start()
  }

  /** Returns the events recorded since the last call. */
  takeEvents(): string[] {
    return this.events.splice(0)
  }

  /** Completes the handshake on the link that we dialed to n2. */
  connect(instance: Parameters<typeof handshakeFrom>[1] = {}): FakeLink {
    const link = this.wire.newest(n2)
    link.open()
    link.frame({ kind: 'welcome', from: handshakeFrom(n2, instance) })
    return link
  }

  /** A link that n2 dials to us, with its hello. */
  acceptInbound(instance: Parameters<typeof handshakeFrom>[1] = {}, to: NodeId = self): FakeLink {
    const link = this.wire.connectInbound()
    link.frame({ kind: 'hello', to, from: handshakeFrom(n2, instance) })
    return link
  }
}
