// A test harness that runs Peers over a fake wire and records its callbacks.
import type { RejectReason } from '../../../src/codec/frame.ts'
import { FormatError } from '../../../src/codec/packr.ts'
import { asNodeId, firstClusterVersion } from '../../../src/base/ids.ts'
import type { NodeId } from '../../../src/base/ids.ts'
import { Peers } from '../../../src/node/links/peers.ts'
import { Roster } from '../../../src/node/membership/roster.ts'
import { addressesOf, FakeWire } from '../../support/node/fake-wire.ts'
import type { FakeLink } from '../../support/node/fake-wire.ts'
import { ManualHost } from '../../support/node/manual-host.ts'
import { introduce } from '../membership/introduce.ts'

export const [self, n2, n3] = [asNodeId('n1'), asNodeId('n2'), asNodeId('n3')]

export class Bench {
  readonly host = new ManualHost()
  readonly wire = new FakeWire()
  readonly heard: string[] = []
  verdict: RejectReason | null = null
  readonly peers = new Peers({
    self,
    roster: new Roster({ self, members: [self, n2, n3], addresses: addressesOf([self, n2, n3]) }, () => null),
    describe: () => {
      throw new Error('nobody inquires')
    },
    host: this.host,
    wire: this.wire,
    processOf: () => null,
    whenIdentified: (ready) => ready(),
    introduce: () => introduce(self),
    refusalOf: () => this.verdict,
    version: () => firstClusterVersion,
    met: ({ node, epoch }) => this.heard.push(`met ${node} epoch ${epoch}`),
    rejected: (peer, { reason }) => this.heard.push(`${peer} rejected us: ${reason}`),
    connected: (peer, restarted) => this.heard.push(`connected ${peer}${restarted ? ' restarted' : ''}`),
    gone: (peer) => this.heard.push(`gone ${peer}`),
    frame: (from, frame) => {
      if (frame.kind === 'transferRequest') throw new FormatError('makes no sense')
      this.heard.push(`${frame.kind} from ${from}`)
    },
  })

  constructor() {
    this.peers.start()
  }

  /** Returns the events recorded since the last call. */
  takeEvents(): string[] {
    return this.heard.splice(0)
  }

  /** Completes the handshake on the link that we dialed to n2. */
  connect(life: Parameters<typeof introduce>[1] = {}): FakeLink {
    const link = this.wire.newest(n2)
    link.open()
    link.frame({ kind: 'welcome', from: introduce(n2, life) })
    return link
  }

  /** A link that n2 dials to us, with its hello. */
  beDialled(life: Parameters<typeof introduce>[1] = {}, to: NodeId = self): FakeLink {
    const link = this.wire.arrive()
    link.frame({ kind: 'hello', to, from: introduce(n2, life) })
    return link
  }
}
