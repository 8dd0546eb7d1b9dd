// Lists all mutants, from one file per topic. README.md says which known bugs of other systems do not apply to
// Holdfast.
import { backlogMutants } from './backlogs.ts'
import { muxMutants } from './mux.ts'
import { capacityMutants } from './capacity.ts'
import { clientMutants } from './client.ts'
import { commandMutants } from './commands.ts'
import { diskMutants } from './disks.ts'
import { electionMutants } from './elections.ts'
import { eventMutants } from './events.ts'
import { fixMutants } from './fixes.ts'
import { ownerMutants } from './owners.ts'
import { holdTimeMutants } from './hold-times.ts'
import { identityMutants } from './identities.ts'
import { keyMutants } from './keys.ts'
import { leaseMutants } from './leases.ts'
import { lockMutants } from './lockfsm.ts'
import { memberMutants } from './members.ts'
import type { Mutant } from './mutant.ts'
import { nodeMutants } from './node.ts'
import { partitionMutants } from './partitions.ts'
import { quotaMutants } from './quotas.ts'
import { replicationMutants } from './replication.ts'
import { pauseMutants } from './pauses.ts'
import { recoveryMutants } from './recovery.ts'
import { redisMutants } from './redis.ts'
import { revokingMutants } from './revoking.ts'
import { runMutants } from './runs.ts'
import { multiLockMutants } from './multi-lock.ts'
import { serviceMutants } from './service.ts'
import { sharedModeMutants } from './shared-modes.ts'
import { slowNodeMutants } from './slow-nodes.ts'
import { storageMutants } from './storage.ts'
import { timeMutants } from './time.ts'

export const mutants: readonly Mutant[] = [
  ...electionMutants,
  ...replicationMutants,
  ...diskMutants,
  ...memberMutants,
  ...timeMutants,
  ...lockMutants,
  ...sharedModeMutants,
  ...holdTimeMutants,
  ...revokingMutants,
  ...ownerMutants,
  ...quotaMutants,
  ...runMutants,
  ...partitionMutants,
  ...multiLockMutants,
  ...keyMutants,
  ...redisMutants,
  ...backlogMutants,
  ...commandMutants,
  ...nodeMutants,
  ...eventMutants,
  ...serviceMutants,
  ...muxMutants,
  ...clientMutants,
  ...leaseMutants,
  ...capacityMutants,
  ...storageMutants,
  ...recoveryMutants,
  ...identityMutants,
  ...pauseMutants,
  ...slowNodeMutants,
  ...fixMutants,
]
