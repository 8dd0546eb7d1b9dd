// The part of the HTTP contract (api.ts) that is about identities and rights.
import { count, oneOf, orNull } from '../fields.ts'
import { Type } from '../schema.ts'

const mode = oneOf(['open', 'report', 'require'], {
  description: '`open`: this node has no access file; `report`: it serves everybody, and records who would be refused',
})
const Scopes = Type.Array(Type.String(), { description: 'names of locks, prefixes that end in `/`, or `*` for all' })

export const CallerView = Type.Object({
  mode,
  identity: orNull(Type.String({ description: 'null without a key or token' })),
  rights: Type.Object(
    { read: Scopes, hold: Scopes, operate: Scopes, administer: Scopes },
    { description: 'what this node lets the caller do; everything unless `mode` is `require`' },
  ),
  limit: orNull(count('how many sessions, locks and waiting requests the identity may have')),
  used: count('how many it has, as far as this node has applied'),
})

export const NodeAccess = Type.Object({
  mode,
  digest: orNull(Type.String({ description: 'of the access file in force; equal on nodes with the same file' })),
})
