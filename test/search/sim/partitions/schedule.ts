// A schedule is one test case of the partition property: a cluster, its clients, and a list of steps. It is plain data,
// and every step is valid at any position: its target is resolved when it runs, and a step that does not apply is skipped.
// Shrinking can therefore remove any part of it.
import type { Scenario } from '../scenario/parameters.ts'

export const clientNames = ['w', 'x', 'y', 'z'] as const
export type ClientName = (typeof clientNames)[number]

export const lockNames = ['a', 'b', 'c'] as const
export type Lock = (typeof lockNames)[number]

/** The TTL of every session and grant. It is short, because a schedule costs CPU time for each virtual second. */
export const ttlMs = 2000
/** The longest `waitMs` of a request. */
export const waitMaxMs = 8000
/** The `pollMs` of a client that polls. Its attempt gets a response after this time, and its request stays queued. */
export const shortPollMs = 1500

/** Selects a node by its index, modulo the number of candidates, or by its role. */
export type NodeSelector = number | 'leader' | 'formerLeader' | 'candidate' | 'snapshotReceiver'

export const shapes = [
  'leaderInMinority',
  'leaderInMajority',
  'noMajority',
  'bridge',
  'ring',
  'oneWay',
  'flapping',
] as const
export type Shape = (typeof shapes)[number]

/** The start of a network partition. It lasts until the next step that changes the network. */
export interface PartitionStep {
  readonly kind: 'partition'
  readonly shape: Shape
  /** The followers stand in a row, which begins with the one at this index. The shape divides that row. */
  readonly firstFollower: number
  /** The leader's position in the row, as far as the shape leaves a choice. */
  readonly leaderAt: number
  /** Selects among the variants of the shape, such as the size of the minority or the direction of a cut. */
  readonly variant: number
  /**
   * The clients that can reach only one side, with the index of that side. `holdersApart` confines the holders of locks to
   * the first side, which is the minority of a split, and the other clients to the second.
   */
  readonly confined: Readonly<Partial<Record<ClientName, number>>> | 'holdersApart'
}

/** Cuts the last candidate off from so many voters that it cannot win. */
export interface StallCampaignStep {
  readonly kind: 'stallCampaign'
  readonly blocks: 'requests' | 'votes' | 'both'
  /** The index of the follower that the candidate still reaches, if any. Among three nodes, it reaches none. */
  readonly supporter: number | null
}

export type NetworkStep =
  | PartitionStep
  | StallCampaignStep
  /** Cuts every link except those of this node, which is then the only one that can win an election. */
  | { readonly kind: 'centerOn'; readonly at: NodeSelector }
  | { readonly kind: 'isolate'; readonly at: NodeSelector }
  | { readonly kind: 'cutLink' | 'cutOneWay' | 'reset'; readonly from: NodeSelector; readonly to: NodeSelector }
  /** With `isReset`, the cut connections do not survive, as when a firewall has forgotten them. */
  | { readonly kind: 'heal'; readonly isReset: boolean }
  /** The messages that cuts have held arrive, as far as their senders still run and have a new connection. */
  | { readonly kind: 'deliverHeld' }

export type MachineStep =
  | { readonly kind: 'crash'; readonly at: NodeSelector; readonly isPowerLoss: boolean }
  | { readonly kind: 'restart' }
  | { readonly kind: 'pause'; readonly at: NodeSelector; readonly ms: number }

/** How a client uses a lock. If `holdMs` is null, it keeps the lock until a step releases it. */
export interface Usage {
  readonly waitMs: number
  /** If false, one call lasts for the whole wait, which can be longer than the TTL of its session. */
  readonly polls: boolean
  readonly holdMs: number | null
}

/** If the client has a request for the lock already, this step sends a duplicate of it. */
export interface AcquireStep extends Usage {
  readonly kind: 'acquire'
  readonly client: ClientName
  readonly lock: Lock
  readonly at: NodeSelector
}

/** What a client can do besides an acquire. `lock` says which of its requests it prefers for that. */
export interface ClientStep {
  readonly kind: 'retry' | 'release' | 'renew' | 'hangUp' | 'giveUp' | 'closeSession' | 'reuseSession' | 'kill'
  readonly client: ClientName
  readonly lock: Lock
  readonly at: NodeSelector
}

export const callKinds = ['acquire', 'renewGrant', 'release', 'openSession', 'renewSession', 'closeSession'] as const

/** The client sends its last successful call of one kind again, with the same ID, as it would after a lost response. */
export interface RepeatStep {
  readonly kind: 'repeat'
  readonly call: (typeof callKinds)[number]
  readonly client: ClientName
  readonly at: NodeSelector
}

export type Step =
  | { readonly kind: 'pass'; readonly ms: number }
  /** Time passes until a node wins an election, but for at most `ms`. */
  | { readonly kind: 'awaitElection'; readonly ms: number }
  /** Time passes until a node becomes a candidate, but for at most `ms`. Its vote requests are not sent yet. */
  | { readonly kind: 'awaitCampaign'; readonly ms: number }
  /**
   * The leader trims entries that the minority of a clean split lacks, while its followers may keep them. The next snapshot of
   * each node in the minority takes `loadMs` longer to load.
   */
  | { readonly kind: 'trimLog'; readonly loadMs: number }
  /** Time passes until a node begins to receive a snapshot or has installed one, but for at most `ms`. */
  | { readonly kind: 'awaitSnapshot'; readonly ms: number }
  | { readonly kind: 'read'; readonly lock: Lock; readonly at: NodeSelector }
  | { readonly kind: 'readEverywhere'; readonly lock: Lock }
  /** If a majority is split off cleanly, the split lasts until a new client has got a free lock at each of its nodes. */
  | { readonly kind: 'probeMajority' }
  /** After such a probe, in a clean split or a whole network, the clients send nothing until their leases must have expired. */
  | { readonly kind: 'silence' }
  /** The view's connection breaks, and its next one goes to this node. */
  | { readonly kind: 'moveView'; readonly at: NodeSelector }
  /** If the cluster has recovered and the view is synced, time passes until the view shows what reads of all locks show. */
  | { readonly kind: 'compareView' }
  | NetworkStep
  | MachineStep
  | AcquireStep
  | ClientStep
  | RepeatStep

/** A message takes a millisecond, and a cut holds it until a step delivers it. */
export const usualNetwork: Scenario['network'] = {
  delayMinMs: 1,
  delayMeanMs: 0,
  loss: 0,
  duplicate: 0,
  reorder: 0,
  backoff: false,
  holdsFrames: true,
}

/** Conditions that hold throughout a schedule. Most of them bring rare paths of a node within reach of a short run. */
export const conditions = {
  slowDisks: { sentence: 'A disk write takes up to 30 ms.', scenario: { writeMs: [1, 30] } },
  slowNetwork: {
    sentence: 'Messages take about 10 ms, and TCP backs off during a cut.',
    scenario: { network: { ...usualNetwork, delayMinMs: 2, delayMeanMs: 8, backoff: true } },
  },
  smallAppends: { sentence: 'The leader sends only a few entries in each message.', scenario: { appendBytesMax: 300 } },
  shortLogs: {
    sentence: 'The nodes compact their logs every eight entries.',
    scenario: { compaction: { entries: 8, logBytes: 2000, records: 40, tailBytes: 0, heldBytesMax: 1000 } },
  },
  smallBudget: { sentence: 'Each log entry removes only one expired record.', scenario: { phaseWorkMax: 1 } },
} as const satisfies Record<string, { sentence: string; scenario: Partial<Scenario> }>
export type Condition = keyof typeof conditions

export interface Schedule {
  readonly members: 3 | 5
  /** Decides the election timeouts, and the delays of messages and writes. */
  readonly seed: number
  readonly conditions: readonly Condition[]
  /** Clients that hold their locks through a session. The grants of the others have a TTL of their own. */
  readonly withSession: readonly ClientName[]
  readonly steps: readonly Step[]
}
