// Schemas for partition groups.
import { partitionStates, workerStates } from '../base/partition-groups.ts'
import { groupSearchMax } from '../lockfsm/views/partitions.ts'
import { AppliedIndex, Cursor, Identity, LockName, SessionId, Token } from './fields.ts'
import { Pause, WithheldBy } from './pauses.ts'
import { closed, count, oneOf, orNull, Type } from './schema.ts'

export const GroupParams = Type.Object({ group: LockName }, closed)

const summary = {
  group: Type.String({ description: 'the group name' }),
  workerCount: count('number of workers, including crashed ones whose sessions have not expired; 0 if all were lost'),
  partitionCount: count('number of partitions'),
  running: count('number of partitions whose `state` or `actualState` is `running`'),
  notRunning: count('number of partitions in any state but `running` and `paused`'),
  paused: Type.Optional(count('number of paused partitions; absent if there are none')),
  stillRunning: Type.Optional(
    count('number of paused partitions that are still held, or whose work hangs; absent if there are none'),
  ),
}

const Worker = Type.Object(
  {
    session: SessionId,
    owner: orNull(Type.String()),
    identity: Identity,
    state: oneOf(workerStates, {
      description:
        '`joining`: it gets no partitions yet; `probation`: it may be the restart of a crashed worker; `standby`: it is ' +
        'unhealthy, because its work hangs, or keeps failing and no partition runs on it; `unresponsive`: it has missed a roll call, or has not renewed for half its TTL',
    }),
    joinedMs: count('time since the worker joined'),
    held: count('number of partitions that the worker holds'),
    listed: count("number of partitions in the worker's list"),
    maxPartitions: Type.Optional(count('the most partitions that the worker takes; absent if it has no limit')),
    failing: Type.Array(Type.String(), { description: 'partitions whose work keeps failing on this worker' }),
    unnamedFailing: Type.Optional(
      count('number of further partitions that fail on it; they count as not running, but are listed as `running`'),
    ),
    cause: Type.Optional(Type.String({ description: 'why the first partition in `failing` last failed' })),
    hung: Type.Array(Type.String(), { description: 'partitions whose work still runs although their locks were lost' }),
  },
  { title: 'PartitionWorker' },
)

const Partition = Type.Object(
  {
    partition: Type.String(),
    state: oneOf(partitionStates, {
      description:
        '`stopping`: it was revoked, is due to move, or its holder has left the group; `failing`: its work keeps ' +
        'failing; `unresponsive`: its worker is; `hung`: its work hangs, and no other worker has room; ' +
        '`unassigned`: no worker holds it; `paused`: it gets no new holder, and runs only while it keeps its current one',
    }),
    actualState: Type.Optional(
      oneOf(
        partitionStates.filter((state) => state !== 'paused'),
        { description: 'with `paused`: the state apart from the pause' },
      ),
    ),
    withheldBy: WithheldBy,
    cause: Type.Optional(Type.String({ description: 'with `failing`: the message of the last error, if known' })),
    holder: orNull(
      Type.Object({
        session: orNull(SessionId),
        owner: orNull(Type.String()),
        identity: Identity,
        token: Token,
        heldMs: count('time since the grant'),
        revokedEndsInMs: Type.Optional(count('only if the grant was revoked: the time until its lease expires')),
      }),
    ),
  },
  { title: 'Partition' },
)

export const GroupView = Type.Object({
  ...summary,
  listsDiffer: Type.Boolean({ description: 'whether the workers have different lists, as during a deployment' }),
  pauses: Type.Array(Pause, { description: 'the pauses that cover any of its partitions' }),
  workers: Type.Array(Worker, { description: 'in the order in which they joined; empty for an unknown group' }),
  partitions: Type.Array(Partition, {
    description: 'a partition without a holder is counted but not listed if the list of names is too long to publish',
  }),
  appliedIndex: AppliedIndex,
})

export const GroupsView = Type.Object({
  groups: Type.Array(Type.Object(summary)),
  isPartial: Type.Boolean({
    description: `true if only the oldest ${groupSearchMax} sessions were searched for groups`,
  }),
  cursor: Cursor,
  appliedIndex: AppliedIndex,
})
