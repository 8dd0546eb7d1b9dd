// Types of the API responses that the console displays.
import type { Static } from 'typebox'
import type { CallerView } from '../api/cluster.ts'
import type * as api from '../api/index.ts'
import type { LastEvents } from '../api/events.ts'

export type Cluster = Static<typeof api.ClusterView>
export type Member = Cluster['members'][number]
export type Locks = Static<typeof api.LocksView>
export type LockSummary = Locks['locks'][number]
export type Folder = NonNullable<Locks['folders']>[number]
export type Lock = Static<typeof api.LockView>
export type Holder = Lock['holders'][number]
export type Waiter = Lock['queue'][number]
export type Revocation = Static<typeof api.RevokeResponse>
export type Sessions = Static<typeof api.SessionsView>
export type Session = Static<typeof api.SessionView>
export type Jobs = Static<typeof api.JobsView>
export type Job = Static<typeof api.JobView>
export type JobSummary = Jobs['jobs'][number]
export type Run = Job['runs'][number]
export type Groups = Static<typeof api.GroupsView>
export type Group = Static<typeof api.GroupView>
export type Pause = Static<typeof api.Pause>
export type Paused = Static<typeof api.PauseResponse>
export type Deadlocks = Static<typeof api.DeadlocksView>
export type History = Static<typeof LastEvents>
export type PastEvent = History['events'][number]
export type Usage = Static<typeof api.UsageView>['usage'][number]
export type Caller = Static<typeof CallerView>
