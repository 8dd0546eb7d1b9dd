// Which cluster versions this program knows. Replicas must apply an entry alike, whatever program each of them runs. So
// whoever changes what `apply` does with a command, a number that it uses, or what a record contains, adds a version
// here, and keeps the old rules for states that have not reached it (`state.version`). That holds for corrections, too,
// and for the events of an entry.
//
//   1  the rules of Holdfast 0.1.0
//   2  a lock can rest after its grant has ended (`minHoldMs`); a request without a session can be polled (`pollMs`)
//   3  locks can be shared, and held by permits; releases are remembered in blocks (memory/releases.ts)
//   4  several locks at once, runs of jobs, rules of holding, values that change, owners, a limit of memory, and members
//      that change; a refused acquire no longer claims its session
import { asClusterVersion } from '../../ids.ts'

/** The newest version that this program can follow. */
export const newestClusterVersion = asClusterVersion(4)

/** From this version on, what is named can be used. */
export const since = {
  minHold: asClusterVersion(2),
  pollWithoutSession: asClusterVersion(2),
  releaseBlocks: asClusterVersion(3),
  modes: asClusterVersion(3),
  capacity: asClusterVersion(4),
  memberChanges: asClusterVersion(4),
  holdingRules: asClusterVersion(4),
  proclaim: asClusterVersion(4),
  owners: asClusterVersion(4),
  once: asClusterVersion(4),
  several: asClusterVersion(4),
  refusalsChangeNothing: asClusterVersion(4),
} as const
