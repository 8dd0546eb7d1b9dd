// Schemas for operating a cluster: status, identities, membership, upgrades, health and backups.
import { closed, count, oneOf, orNull, Type } from './schema.ts'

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

export const TransferBody = Type.Object(
  {
    to: Type.Optional(
      Type.String({ pattern: '^[A-Za-z0-9._-]{1,32}$', description: 'id of the new leader; without it, any member' }),
    ),
  },
  closed,
)

const MemberId = Type.String({ description: 'member id' })
const Certificate = Type.Object({
  port: Type.String({ description: 'The port that uses the certificate: `http` or `peer`.' }),
  expiresAt: Type.String({ description: 'When the first certificate of the chain expires, in UTC (RFC 3339).' }),
  expiresInMs: Type.Integer({ description: "The time until then by this node's clock; negative once expired." }),
})
export const ClusterQuery = Type.Object(
  {
    details: Type.Optional(
      oneOf(['true', 'false'], {
        description:
          'Also ask the other members, to add `lagEntries` and `certificates`. An unresponsive member delays the response by up to a second.',
      }),
    ),
  },
  closed,
)
export const ClusterView = Type.Object({
  clusterId: orNull(Type.String({ description: 'null until the cluster is founded' })),
  self: MemberId,
  leader: orNull(MemberId),
  term: count('current term of this node'),
  members: Type.Array(
    Type.Object(
      {
        id: MemberId,
        httpUrl: orNull(Type.String({ description: 'null until this node has met the member' })),
        peerUrl: Type.String(),
        learner: Type.Optional(
          Type.Boolean({ description: 'it is still catching up, and has no vote; absent from nodes of 0.1.0' }),
        ),
        role: oneOf(['leader', 'follower', 'candidate', 'unknown'], { description: 'as far as this node knows' }),
        incarnation: orNull(
          Type.String({ description: 'id of the disk with which it is a member; null until the cluster is founded' }),
        ),
        reachable: Type.Boolean({ description: 'from this node' }),
        program: orNull(
          Type.String({ description: 'version of Holdfast that it runs; null until this node has heard it' }),
        ),
        memoryBytes: orNull(count('memory that it has for locks and sessions; null until it has said so')),
        shortOf: orNull(Type.String({ description: '`disk` or `memory`, while it takes no new work for lack of it' })),
        matchIndex: orNull(
          Type.Integer({ minimum: 0, description: 'last log entry on its disk; only the leader knows' }),
        ),
        lagEntries: Type.Optional(
          count(
            'With `details`: committed entries that the member lacks, as reported by the leader. Absent if unknown.',
          ),
        ),
        certificates: Type.Optional(
          Type.Array(Certificate, {
            description: "With `details`: the member's TLS certificates. Absent if the member did not report them.",
          }),
        ),
      },
      { title: 'Member' },
    ),
  ),
  commitIndex: count('last log entry that this node knows to be committed'),
  leaderCommitIndex: Type.Optional(
    count('only at a follower: what its leader has said is committed, even if it lacks it'),
  ),
  appliedIndex: count('last log entry that this node has applied'),
  clusterTimeMs: count('cluster time of that entry'),
  version: count('version of the rules that all members follow; it rises after the last member was upgraded'),
  upgrade: orNull(
    Type.Object(
      {
        to: count('the version that the program of this node brings'),
        finalizedInMs: orNull(
          Type.Integer({ minimum: 0, description: 'until the version rises, and no member can go back any more' }),
        ),
        waitingFor: orNull(Type.String({ description: 'what keeps the version from rising' })),
      },
      { description: 'null unless the program of this node brings a newer version' },
    ),
  ),
  access: NodeAccess,
  totals: Type.Object(
    {
      sessions: count('open sessions'),
      held: count('requests that hold a lock'),
      waiting: count('requests that wait for one'),
    },
    { description: 'what this node has applied; a few that have just ended are still counted' },
  ),
  memory: Type.Object({
    usedBytes: count('what locks and sessions count'),
    limitBytes: orNull(count('the least `memoryBytes` of all members; beyond it new work is refused')),
  }),
  log: Type.Object({
    firstIndex: count('oldest log entry that this node still has'),
    lastIndex: count('last log entry of this node'),
    bytes: count('approximate size of these entries'),
  }),
  digest: orNull(
    Type.Object(
      {
        index: count('log index of the last checkpoint of this node'),
        value: Type.String({ description: '12 hexadecimal digits, equal on all members at the same index' }),
        agreeing: Type.Array(MemberId, { description: 'members known to have the same value at that index' }),
        differences: count('number of checkpoints at which members differed; nodes that differ stop'),
      },
      { description: 'null until this node has made a checkpoint' },
    ),
  ),
})
export const FinalizeBody = Type.Object(
  {
    without: Type.Optional(
      Type.Array(MemberId, { maxItems: 9, description: 'members that are gone for good, and cannot be upgraded' }),
    ),
  },
  { additionalProperties: false },
)
export const FinalizeResponse = Type.Object({ version: count('the version that the cluster has now') })
export const ReplaceParams = Type.Object({ id: MemberId })
export const ReplaceBody = Type.Object(
  {
    incarnation: Type.String({
      pattern: '^[0-9a-f]{32}$',
      description: 'id of the new disk; the refused node prints it',
    }),
  },
  { additionalProperties: false },
)
export const ReplaceResponse = Type.Object({ member: MemberId, incarnation: Type.String() })
export const TransferResponse = Type.Object({ leader: MemberId })

const NewMemberId = Type.String({ pattern: '^[A-Za-z0-9._-]{1,32}$', description: 'member id' })
const PeerAddress = Type.String({ maxLength: 300, description: '`host:port` at which the other members reach it' })
const force = (description: string) => Type.Optional(Type.Boolean({ description }))
export const MemberParams = Type.Object({ id: NewMemberId })
export const AddMemberBody = Type.Object(
  { id: NewMemberId, address: PeerAddress, force: force('although a voter does not answer') },
  closed,
)
export const RemoveMemberBody = Type.Object(
  { force: force('although those that are left and answer are no majority; nothing is granted until they are') },
  closed,
)
export const MoveMemberBody = Type.Object(
  { address: PeerAddress, force: force('although it does not answer there yet') },
  closed,
)
export const MembershipChange = Type.Object(
  {
    member: MemberId,
    changed: Type.Boolean({ description: 'false if it was so already' }),
    voters: Type.Array(MemberId, { description: 'the members that vote now' }),
  },
  { title: 'MembershipChange' },
)
export const Readiness = Type.Object({
  ready: Type.Unsafe<true>({ type: 'boolean', enum: [true] }),
  refusing: Type.Optional(Type.String({ description: 'why all nodes refuse acquires and new sessions, if they do' })),
})

export const Health = Type.Object({ status: oneOf(['ok']) })
export const MetricsText = Type.String()
export const BackupFile = Type.Unsafe<Uint8Array>({ type: 'string', format: 'binary' })
