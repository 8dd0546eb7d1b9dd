// The kinds of faults that scenarios choose from. faults/fault.ts injects them.

/** Each scenario draws one or two of these fault kinds, or about a third of them. */
export const commonKinds = [
  'crash',
  'crashBetweenEffects',
  'crashAll',
  'powerLoss',
  'stop',
  'isolate',
  'isolateLeader',
  'isolateOneWay',
  'split',
  'cutLink',
  'cutLeaderFromOne',
  'holdLink',
  'leaderWithOne',
  'hitNewLeaders',
  'slowLink',
  'reset',
  'breakOff',
  'pause',
  'pauseLeader',
  'suspendLeader',
  'pauseAll',
  'slowDisk',
  'slowDisks',
  'writeError',
  'transfer',
  'clockJump',
] as const

/** Fault kinds that are drawn separately and less often, because they would mask the others. */
const rareKinds = [
  'wipe',
  'slowedDisk',
  'fullDisk',
  'shortage',
  'loseDisk',
  'rotLog',
  'rotState',
  'loseTail',
  'revert',
  'away',
  'hitInstalls',
  'handOver',
  'changeMembers',
  'holdAcrossTerms',
  'restartInFlight',
  'lag',
] as const

export const faultKinds = [...commonKinds, ...rareKinds] as const

export type FaultKind = (typeof faultKinds)[number]

/** Disk faults. All but the first four damage synced data. */
export const diskFaultKinds = [
  'slowDisk',
  'slowedDisk',
  'fullDisk',
  'writeError',
  'loseDisk',
  'rotLog',
  'rotState',
  'loseTail',
] as const satisfies readonly FaultKind[]

/** The process faults that `--faults disk` combines with the disk faults. */
export const crashKinds = [
  'crash',
  'crashBetweenEffects',
  'crashAll',
  'powerLoss',
  'stop',
  'away',
  'hitInstalls',
] as const
