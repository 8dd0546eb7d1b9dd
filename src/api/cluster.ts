// Schemas for operating a cluster: status, identities, membership, upgrades, health and backups.
import { closed, count, oneOf, orNull, Type } from './schema.ts'

const mode = oneOf(['open', 'report', 'require'], {
  description:
    '`open`: the node has no access file; `report`: it serves all callers and logs the calls that it would deny; ' +
    '`require`: it enforces permissions',
})
const Scopes = Type.Array(Type.String(), {
  description: 'lock names, prefixes that end in `/` or `*`, or `*` for all locks',
})

const Usage = Type.Object({
  identity: Type.String(),
  resource: Type.String({
    description:
      'in the cluster: `records`, `memory` and `kept_runs` (in bytes), `tombstones`, `jobs`, `sessions`, `sessionless` or ' +
      '`multi_lock_waits`; on this node: `connections`, `listeners`, `calls`, `upkeep_calls`, `waiting_calls`, ' +
      '`reads`, `long_reads` or `audit_lines`',
  }),
  used: count('how much of the resource the identity uses'),
  quota: orNull(count('the usage at which new work is rejected, given what the others use now; null for no limit')),
})

export const UsageView = Type.Object({
  usage: Type.Array(Usage, {
    description: "the resources in use, by identity; without `read` on `*`, only those of the caller's identity",
  }),
})

export const CallerView = Type.Object({
  mode,
  identity: orNull(Type.String({ description: "the caller's identity; null without an access key or JWT" })),
  rights: Type.Object(
    { read: Scopes, hold: Scopes, operate: Scopes, administer: Scopes },
    { description: "the caller's permissions on this node; unrestricted unless `mode` is `require`" },
  ),
  limit: orNull(count("the identity's quota of sessions, locks and waiting requests")),
  isLoaded: Type.Optional(
    Type.Boolean({ description: 'as in `GET /v1/cluster`; while it is false, `used` and `usage` omit the lock table' }),
  ),
  used: count("how much of the quota is in use, according to this node's applied state"),
  usage: Type.Array(Usage, { description: 'the resources that the identity uses' }),
})

const NodeAccess = Type.Object({
  mode,
  digest: orNull(Type.String({ description: 'digest of the identities in use; equal on nodes that have the same' })),
})

export const TransferBody = Type.Object(
  {
    to: Type.Optional(
      Type.String({ pattern: '^[A-Za-z0-9._-]{1,32}$', description: 'id of the new leader; if absent, any voter' }),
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
const ConfigError = Type.Object(
  {
    source: Type.String({ description: '`access_file`, `issuer_keys:ALIAS`, `http_tls` or `peer_tls`' }),
    detail: Type.String({ description: 'why it cannot be used; the cause is shown only with `administer`' }),
  },
  { title: 'ConfigError' },
)
const SharedSetting = Type.Object(
  {
    setting: Type.String({ description: '`access_file`, `access_mode` or `issuer_keys:ALIAS`' }),
    value: Type.String({ description: 'the mode, or a digest of the content that the node uses' }),
  },
  { title: 'SharedSetting' },
)
export const ClusterQuery = Type.Object(
  {
    details: Type.Optional(
      oneOf(['true', 'false'], {
        description:
          'Also ask the other members, to add `lagEntries`, `certificates`, `configErrors` and `sharedSettings`. An unresponsive member delays the response by up to a second.',
      }),
    ),
  },
  closed,
)
export const ClusterView = Type.Object({
  clusterId: orNull(Type.String({ description: 'null until the cluster is bootstrapped' })),
  self: MemberId,
  leader: orNull(MemberId),
  term: count('current term of this node'),
  members: Type.Array(
    Type.Object(
      {
        id: MemberId,
        httpUrl: orNull(
          Type.String({ description: "the member's client URL; null until this node has connected to the member" }),
        ),
        peerUrl: Type.String(),
        learner: Type.Optional(
          Type.Boolean({
            description: 'whether the member is a learner, which is catching up and does not vote',
          }),
        ),
        role: oneOf(['leader', 'follower', 'candidate', 'unknown'], {
          description: "the member's Raft role, as known to this node",
        }),
        incarnation: orNull(
          Type.String({
            description: "id of the member's disk (data directory); null until the cluster is bootstrapped",
          }),
        ),
        reachable: Type.Boolean({ description: 'whether this node can reach the member' }),
        program: orNull(
          Type.String({
            description: 'the Holdfast release that the member runs; null until the member has reported it',
          }),
        ),
        memoryBytes: orNull(
          count("the member's memory capacity for locks and sessions; null until the member has reported it"),
        ),
        shortOf: orNull(
          Type.String({
            description: '`disk` or `memory` while the member rejects new work because that resource is low',
          }),
        ),
        slowness: Type.Optional(
          Type.String({
            description: '`disk`, `cpu` or `link` while that makes the member clearly slower than a majority',
          }),
        ),
        matchIndex: orNull(
          Type.Integer({
            minimum: 0,
            description: "index of the last log entry on the member's disk; known only to the leader",
          }),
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
        configErrors: Type.Optional(
          Type.Array(ConfigError, { description: "With `details`: the member's configuration that failed to reload." }),
        ),
        sharedSettings: Type.Optional(
          Type.Array(SharedSetting, {
            description: 'With `details`: the settings that must be the same on all members.',
          }),
        ),
      },
      { title: 'Member' },
    ),
  ),
  commitIndex: count('last log entry that this node knows to be committed'),
  leaderCommitIndex: Type.Optional(
    count("followers only: the commit index reported by the leader, which may be ahead of this node's log"),
  ),
  appliedIndex: count('last log entry that this node has applied'),
  clusterTimeMs: count('cluster time of the last applied entry'),
  isLoaded: Type.Optional(
    Type.Boolean({
      description:
        "false from the node's start until it has applied its log again, which needs a leader. Meanwhile `version`, " +
        '`totals` and `memory` are absent, and `upgrade` and `quarantine` are unknown',
    }),
  ),
  version: Type.Optional(
    count('the cluster version, which determines the available features; it increases after all members are upgraded'),
  ),
  upgrade: orNull(
    Type.Object(
      {
        to: count("the newest cluster version that this node's release supports"),
        finalizedInMs: orNull(
          Type.Integer({
            minimum: 0,
            description: 'time until the upgrade is finalized, after which rollback is impossible',
          }),
        ),
        waitingFor: orNull(Type.String({ description: 'what blocks the upgrade from being finalized' })),
      },
      { description: 'the pending version upgrade; null unless this node supports a newer cluster version' },
    ),
  ),
  quarantine: orNull(
    Type.Object(
      {
        remainingMs: count('time until all locks are granted; it passes only while the cluster has a leader'),
        allLocksMs: count('the part of that time during which no lock is granted'),
        scopes: Type.Array(
          Type.Object({
            scope: Type.String({ description: 'a lock name, or a prefix that ends in `/` or `*`' }),
            remainingMs: count('time until these locks are granted'),
          }),
          { description: 'the locks that stay in quarantine for longer, as far as the caller may read them' },
        ),
      },
      {
        description: 'the quarantine of a recovered cluster, during which locks are not granted; null if there is none',
      },
    ),
  ),
  preferredLeaders: Type.Array(Type.String(), { description: "this node's `--preferred-leaders`" }),
  access: NodeAccess,
  configErrors: Type.Array(ConfigError, {
    description: 'configuration that this node could not reload, so that the previous content is still in use',
  }),
  totals: Type.Optional(
    Type.Object(
      {
        sessions: count('open sessions'),
        held: count('requests that hold a lock'),
        waiting: count('requests that wait for a lock'),
      },
      { description: "counts in this node's applied state; they may include a few items that have just ended" },
    ),
  ),
  memory: Type.Optional(
    Type.Object({
      usedBytes: count('memory accounted to locks and sessions'),
      limitBytes: orNull(count('the smallest `memoryBytes` of all members; above it, new work is rejected')),
    }),
  ),
  nearLimits: Type.Array(
    Type.Object({
      limit: Type.String({ description: 'the name of the limit, as in `quota_exceeded` and in the metrics' }),
      scope: oneOf(['cluster', 'node'], { description: 'whether the limit applies to the cluster or to this node' }),
      used: count('how much is in use'),
      max: count('the usage at which new work is rejected'),
      fullest: Type.Optional(
        Type.String({ description: 'the session, lock, job or identity concerned; only with `read` on `*`' }),
      ),
      detail: Type.String({ description: 'the usage, its likely cause and the remedy' }),
    }),
    { description: 'the limits of which at least 80% are in use' },
  ),
  log: Type.Object({
    firstIndex: count('oldest log entry that this node still has'),
    lastIndex: count('last log entry of this node'),
    bytes: count('approximate size of these entries'),
  }),
  digest: orNull(
    Type.Object(
      {
        index: count('log index of the last checkpoint of this node'),
        value: Type.String({
          description: 'digest of the state at that index: 12 hexadecimal digits, equal on all members',
        }),
        agreeing: Type.Array(MemberId, { description: 'members known to have the same value at that index' }),
        differences: count("number of checkpoints at which the members' digests differed; a node that diverges exits"),
      },
      { description: 'null until this node has made a checkpoint' },
    ),
  ),
})
export const FinalizeBody = Type.Object(
  {
    without: Type.Optional(
      Type.Array(MemberId, { maxItems: 9, description: 'members that are permanently lost and cannot be upgraded' }),
    ),
  },
  { additionalProperties: false },
)
export const FinalizeResponse = Type.Object({ version: count('the current cluster version') })
export const ShortenQuarantineBody = Type.Object(
  {
    remainingMs: Type.Integer({
      minimum: 0,
      maximum: Number.MAX_SAFE_INTEGER,
      description: 'end the quarantine after at most this time; 0 ends it now',
    }),
  },
  closed,
)
export const ShortenQuarantineResponse = Type.Object({
  remainingMs: count('time until locks are granted; 0 if the cluster is not in quarantine'),
})
export const ReplaceParams = Type.Object({ id: MemberId })
export const ReplaceBody = Type.Object(
  {
    incarnation: Type.String({
      pattern: '^[0-9a-f]{32}$',
      description: 'id of the new disk; the rejected node logs it',
    }),
  },
  { additionalProperties: false },
)
export const ReplaceResponse = Type.Object({ member: MemberId, incarnation: Type.String() })
export const TransferResponse = Type.Object({
  leader: MemberId,
  preferredLeader: Type.Optional(
    Type.Object(
      { member: MemberId, waitMs: Type.Integer({ description: 'how long it must be fit first' }) },
      { title: 'PreferredLeader', description: 'The member of `--preferred-leaders` that will take leadership back.' },
    ),
  ),
})

const NewMemberId = Type.String({ pattern: '^[A-Za-z0-9._-]{1,32}$', description: 'member id' })
const PeerAddress = Type.String({
  maxLength: 300,
  description: 'the `host:port` at which the other members reach the node',
})
const force = (description: string) => Type.Optional(Type.Boolean({ description }))
export const MemberParams = Type.Object({ id: NewMemberId })
export const AddMemberBody = Type.Object(
  { id: NewMemberId, address: PeerAddress, force: force('add the node even if a voter is unreachable') },
  closed,
)
export const RemoveMemberBody = Type.Object(
  {
    force: force(
      'remove the member even if the remaining reachable voters are not a quorum; no lock is granted until they are',
    ),
  },
  closed,
)
export const MoveMemberBody = Type.Object(
  { address: PeerAddress, force: force('change the address even if the member does not respond there yet') },
  closed,
)
export const MembershipChange = Type.Object(
  {
    member: MemberId,
    changed: Type.Boolean({ description: 'false if the change was already in effect' }),
    voters: Type.Array(MemberId, { description: 'the current voters' }),
  },
  { title: 'MembershipChange' },
)
export const CanStopResponse = Type.Object({
  member: MemberId,
  voters: count('number of voters in the cluster'),
  remaining: count('other voters that are ready and connected to one another; a majority of `voters`'),
})
export const Readiness = Type.Object({
  ready: Type.Unsafe<true>({ type: 'boolean', enum: [true], description: 'always true' }),
  refusing: Type.Optional(
    Type.String({ description: 'present while all nodes reject acquires and new sessions, with the reason' }),
  ),
})

export const Health = Type.Object({ status: oneOf(['ok']) })
export const MetricsText = Type.String()
export const BackupFile = Type.Unsafe<Uint8Array>({ type: 'string', format: 'binary' })
