// Creates a member's Raft state from its disk. It starts as a follower with no known leader (Figure 2, §5.2).
import type { DiskId, Index, NodeId } from '../base/ids.ts'
import { createDurability } from './durability.ts'
import type { Configuration, HardState } from './entry.ts'
import { createLog } from './log.ts'
import type { StoredLog } from './log.ts'
import { updateMembers } from './voter-disks.ts'
import type { RaftOptions } from './options.ts'
import { drawElectionTimeout, followerOf } from './roles.ts'
import type { RaftState } from './state.ts'

export interface RaftStartOptions {
  readonly self: NodeId
  readonly options: RaftOptions
  readonly random: () => number
  readonly now: number
  readonly stored: StoredLog & { readonly hardState: HardState }
  /** Index of the loaded checkpoint, which is in the log or at its start; 0 without one. */
  readonly applied: Index
  /** The configuration at `applied`, from the checkpoint or else from the bootstrap record. */
  readonly configuration: Configuration
  /** Our own disk, and the stored index of the entry that made it a voter. */
  readonly diskId: DiskId
  readonly voterSince: Index | null
  readonly hasState: boolean
}

export function createRaft(setup: RaftStartOptions): RaftState {
  const { stored, applied } = setup
  const state: RaftState = {
    self: setup.self,
    options: setup.options,
    random: setup.random,
    now: setup.now,
    currentTerm: stored.hardState.currentTerm,
    votedFor: stored.hardState.votedFor,
    log: createLog(stored),
    durability: createDurability(stored.lastIndex),
    commitIndex: applied,
    appliedIndex: applied,
    role: followerOf(null, setup.now + drawElectionTimeout(setup)),
    leaderOfTerm: null,
    lastHeartbeatRound: -1,
    preVoteRound: 0,
    nextLoad: 1,
    loads: new Map(),
    applyLoad: null,
    diskId: setup.diskId,
    voterSince: setup.voterSince,
    storingVoterSince: null,
    voterProof: null,
    startConfiguration: setup.configuration,
    configuration: [],
    members: [],
    voters: [],
    hasState: setup.hasState,
  }
  updateMembers(state)
  return state
}
