// The operator requests of node n1, wired to its Raft core and to each other as in a replica.
import { asClusterId, asClusterVersion, asDiskId, asNodeId } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import type { Frame } from '../../../../src/codec/frame.ts'
import { createState, defaultLimits } from '../../../../src/lockfsm/state/state.ts'
import type { ReadRequest } from '../../../../src/node/calls/read-rounds.ts'
import { PeerVersions } from '../../../../src/node/membership/peer-versions.ts'
import { Finalizations } from '../../../../src/node/operators/finalizations.ts'
import { Replacements } from '../../../../src/node/operators/replacements.ts'
import type { OperatorDeps } from '../../../../src/node/operators/requests.ts'
import { Transfers } from '../../../../src/node/operators/transfers.ts'
import { DriverHarness } from '../core/driver-harness.ts'

export const self = asNodeId('n1')
export const n2 = asNodeId('n2')
export const n3 = asNodeId('n3')
export const newDisk = asDiskId('new')

/** n1 leads if it is the only member. Otherwise n2 does. */
export class OperatorHarness {
  readonly sent: string[] = []
  readonly results: string[] = []
  leader: NodeId | null
  readonly cores: DriverHarness
  readonly transfers: Transfers
  readonly replacements: Replacements
  readonly finalizations: Finalizations
  readonly table = { ...createState(defaultLimits), version: asClusterVersion(11) }
  readonly peerVersions: PeerVersions
  readonly deps: OperatorDeps
  readonly cutOff = new Set<NodeId>()
  read = (request: ReadRequest): void => request.ready()

  constructor(members: readonly NodeId[] = [self, n2, n3]) {
    this.cores = new DriverHarness(members, {
      replacementRejected: (refusal) => this.replacements.reject(refusal, refusal.reason),
      transferRejected: (reason) => this.transfers.rejected(reason),
    })
    const { host, core } = this.cores
    const releaseInfo = { release: '3.0.0', maxVersion: asClusterVersion(12) }
    this.peerVersions = new PeerVersions(
      { self, releaseInfo, finalizeAfterMs: 1000 },
      { now: () => host.now(), members: () => members, isConnected: (member) => !this.cutOff.has(member) },
    )
    const deps: OperatorDeps = {
      self,
      clusterId: asClusterId('c'),
      host,
      core,
      table: this.table,
      peerVersions: this.peerVersions,
      leader: () => this.leader,
      isConnected: (member) => !this.cutOff.has(member),
      read: (request) => this.read(request),
      send: (to, frame) => {
        const { kind, ...fields } = frame
        if (to === self) this.receive(self, frame)
        else this.sent.push(`${to}: ${kind} ${JSON.stringify(fields)}`)
      },
    }
    this.deps = deps
    this.transfers = new Transfers({ ...deps, fitness: { successor: () => null } })
    this.replacements = new Replacements(deps)
    this.finalizations = new Finalizations(deps)
    this.leader = members.length === 1 ? self : n2
    if (members.length === 1) this.cores.pass(3000)
  }

  receive(from: NodeId, frame: Frame): void {
    if (frame.kind === 'transferRequest') this.transfers.receive(frame.to)
    if (frame.kind === 'replaceRequest') this.replacements.receive(from, frame)
    if (frame.kind === 'replaceRefused') this.replacements.rejected(from, frame, frame.reason)
    if (frame.kind === 'raiseRequest') this.finalizations.receive(frame)
  }

  replace(member: NodeId = n3, diskId = newDisk): void {
    this.replacements.begin({ member, diskId, done: (result) => this.results.push(result) })
  }

  transfer(to: NodeId | null, timeoutMs?: number): void {
    this.transfers.begin({ to, done: (result) => this.results.push(result) }, timeoutMs)
  }

  /** Advances time without ticking the Raft core. */
  pass(ms: number): void {
    const { host } = this.cores
    host.pass(ms)
    for (const requests of [this.transfers, this.replacements, this.finalizations]) requests.turn(host.now())
  }

  stop(): void {
    for (const requests of [this.transfers, this.replacements, this.finalizations]) requests.stop()
  }
}
