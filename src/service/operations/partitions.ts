// The operations that show and retire partition groups. A caller sees a group if it may read all locks under the group's prefix.
import * as api from '../../api/index.ts'
import { asLockName } from '../../base/ids.ts'
import { groupNames, summarizeGroups, viewGroup } from '../../lockfsm/views/partitions.ts'
import { ok } from '../core/responder.ts'
import { cursorOf, pageOf } from './inputs.ts'
import { operation } from './operation.ts'
import { showPause } from './views.ts'

export const listGroups = operation({
  name: 'listGroups',
  metric: 'list_groups',
  summary: 'List the partition groups, including those that have lost all workers, in byte order of their names',
  requires: { permission: 'read', on: 'someLock' },
  query: api.LocksQuery,
  responses: { ok: api.GroupsView },
  isLong: true,
  view: ({ query, auth }) => {
    const { limit, ...range } = pageOf(query)
    return (state) => {
      const { names, isPartial } = groupNames(state, range)
      const readable = names.filter((name) => auth.permissions.on('read', `${name}/`))
      const groups = summarizeGroups(state, readable, limit)
      const next = groups.length < readable.length ? (groups.at(-1)?.group ?? null) : null
      return ok({ groups, isPartial, cursor: cursorOf('locks', next) })
    }
  },
})

export const readGroup = operation({
  name: 'readGroup',
  metric: 'read_group',
  summary: 'Show the workers of a partition group, and the state of each partition',
  requires: { permission: 'read', on: ({ params }) => `${params.group}/` },
  params: api.GroupParams,
  query: api.ReadQuery,
  responses: { ok: api.GroupView },
  isLong: true,
  view: (call) => (state) => {
    const group = viewGroup(state, asLockName(call.params.group))
    return ok({ ...group, pauses: group.pauses.map((pause) => showPause(pause, call)) })
  },
})

export const retireGroup = operation({
  name: 'retireGroup',
  metric: 'retire_group',
  summary: 'Retire a partition group whose workers have stopped, so that it is no longer listed or reported',
  requires: { permission: 'hold', on: ({ params }) => `${params.group}/` },
  params: api.GroupParams,
  responses: { empty: api.NoContent },
  command: ({ params }) => ({ kind: 'retireGroup', group: asLockName(params.group) }),
})
