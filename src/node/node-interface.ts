// The part of a node that the service layer and the metrics use, so that tests can substitute it.
import type { Fitness } from './health/fitness.ts'
import type { Peers } from './links/peers.ts'
import type { HoldfastNode } from './node.ts'
import type { Operators } from './operators/operators.ts'
import type { Replica } from './replica.ts'

export type ServedOperators = Pick<Operators, 'transfer' | 'replace' | 'changeMembers' | 'finalize' | 'statuses'>
type ServedFitness = Pick<
  Fitness,
  'hasCaughtUp' | 'canStartRequests' | 'whyNoRequests' | 'canServeClients' | 'obstacle'
>

export type ServedReplica = Pick<
  Replica,
  | 'call'
  | 'read'
  | 'longReads'
  | 'redis'
  | 'hasState'
  | 'leader'
  | 'leaderChanges'
  | 'clusterTime'
  | 'appliedIndex'
  | 'table'
  | 'identities'
  | 'core'
  | 'calls'
  | 'commandWaits'
  | 'events'
  | 'notices'
  | 'health'
  | 'preference'
  | 'leaderDuties'
  | 'backups'
  | 'compaction'
> & { readonly operators: ServedOperators; readonly fitness: ServedFitness }

export interface ServedNode extends Pick<
  HoldfastNode,
  'setup' | 'bootstrapRecord' | 'space' | 'stalls' | 'peerVersions' | 'members' | 'configSources' | 'isLeaving'
> {
  /** Null until the cluster is bootstrapped. */
  readonly replica: ServedReplica | null
  readonly peers: Pick<Peers, 'isConnected' | 'httpUrlOf'>
}
