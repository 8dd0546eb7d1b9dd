// The flags of a node, as `--help` and the reference list them. config.ts reads their values.
import { accessOptions } from '../access/flags.ts'
import { tlsOptions } from '../tls/flags.ts'

export type LogLevel = (typeof logLevels)[number]
export const logLevels = ['error', 'warn', 'info', 'debug', 'silent'] as const
export type LogFormat = (typeof logFormats)[number]
export const logFormats = ['json', 'json-words', 'text'] as const

/** One flag, as listed in the reference documentation. */
export interface Option {
  readonly flag: string
  readonly variable: string
  readonly meaning: string
  readonly byDefault: string
  /** A boolean flag, which means `true` when given without a value. */
  readonly isSwitch?: true
}

export const options: readonly Option[] = [
  { flag: 'id', variable: 'HOLDFAST_ID', meaning: 'id of this node', byDefault: 'required' },
  {
    flag: 'members',
    variable: 'HOLDFAST_MEMBERS',
    meaning:
      'ids of the members that found the cluster, and their addresses for each other: `n1=host:port,n2=..`; the same on all of them',
    byDefault: 'required without `join`',
  },
  {
    flag: 'join',
    variable: 'HOLDFAST_JOIN',
    meaning:
      'peer addresses of some members of a running cluster: `host:port,..`. The node founds none, and waits to be added',
    byDefault: 'none',
  },
  {
    flag: 'peer-address',
    variable: 'HOLDFAST_PEER_ADDRESS',
    meaning: 'address at which the other members reach this node',
    byDefault: 'address of this node in `members`',
  },
  { flag: 'data', variable: 'HOLDFAST_DATA', meaning: 'data folder of this node', byDefault: '`.holdfast/<id>`' },
  {
    flag: 'http',
    variable: 'HOLDFAST_HTTP',
    meaning: 'address to listen on for clients',
    byDefault: '`127.0.0.1:7100`',
  },
  {
    flag: 'http-url',
    variable: 'HOLDFAST_HTTP_URL',
    meaning: 'URL under which clients reach this node; `Holdfast-Leader` tells it to them',
    byDefault:
      '`http://<http>`, or `https://` if TLS is required; if `http` is `0.0.0.0`, with the host of this node in `members`',
  },
  {
    flag: 'allow-origins',
    variable: 'HOLDFAST_ALLOW_ORIGINS',
    meaning: 'addresses under which browsers reach this node through a proxy: `https://locks.example,..`',
    byDefault: 'none; pages from `http-url` and from the address itself are always allowed',
  },
  {
    flag: 'peer-listen',
    variable: 'HOLDFAST_PEER_LISTEN',
    meaning: 'address to listen on for the other members',
    byDefault: '`peer-address`',
  },
  ...tlsOptions,
  ...accessOptions,
  {
    flag: 'heartbeat-ms',
    variable: 'HOLDFAST_HEARTBEAT_MS',
    meaning: 'time between heartbeats of the leader',
    byDefault: '75',
  },
  {
    flag: 'election-timeout-min-ms',
    variable: 'HOLDFAST_ELECTION_TIMEOUT_MIN_MS',
    meaning: 'shortest election timeout; each timeout is drawn at random',
    byDefault: '500',
  },
  {
    flag: 'election-timeout-max-ms',
    variable: 'HOLDFAST_ELECTION_TIMEOUT_MAX_MS',
    meaning: 'longest election timeout',
    byDefault: 'twice the shortest',
  },
  {
    flag: 'disk-low-bytes',
    variable: 'HOLDFAST_DISK_LOW_BYTES',
    meaning: 'acquires and new sessions are refused while less disk space is free; 0 turns this off',
    byDefault: '268435456 (256 MiB)',
  },
  {
    flag: 'memory-bytes',
    variable: 'HOLDFAST_MEMORY_BYTES',
    meaning: 'memory for locks and sessions; the least of all members is the limit of the cluster',
    byDefault: 'the most that fits: a third of the heap beyond 128 MiB',
  },
  {
    flag: 'checkpoint-entries',
    variable: 'HOLDFAST_CHECKPOINT_ENTRIES',
    meaning: 'a checkpoint is due after this many log entries, ..',
    byDefault: '10000',
  },
  {
    flag: 'checkpoint-records',
    variable: 'HOLDFAST_CHECKPOINT_RECORDS',
    meaning: '.. or after this many changed records, ..',
    byDefault: '20000',
  },
  {
    flag: 'checkpoint-log-bytes',
    variable: 'HOLDFAST_CHECKPOINT_LOG_BYTES',
    meaning: '.. or after this much log',
    byDefault: '8388608 (8 MiB)',
  },
  {
    flag: 'log-tail-bytes',
    variable: 'HOLDFAST_LOG_TAIL_BYTES',
    meaning: 'how much log to keep before a checkpoint, for members that were away',
    byDefault: '4194304 (4 MiB)',
  },
  {
    flag: 'log-held-bytes',
    variable: 'HOLDFAST_LOG_HELD_BYTES',
    meaning: 'how much log to keep at most for a running backup, or for a member that is getting a snapshot',
    byDefault: '1073741824 (1 GiB)',
  },
  {
    flag: 'finalize-after-ms',
    variable: 'HOLDFAST_FINALIZE_AFTER_MS',
    meaning:
      'how long after the last member was upgraded the cluster begins to use what is new; until then every node can go back',
    byDefault: '600000 (10 minutes)',
  },
  {
    flag: 'restore',
    variable: 'HOLDFAST_RESTORE',
    meaning: 'backup file to found a new cluster from; the same file on every node',
    byDefault: 'none',
  },
  {
    flag: 'never-found',
    variable: 'HOLDFAST_NEVER_FOUND',
    meaning: 'with an empty data folder the node never founds a cluster; set it after the first start',
    byDefault: 'false',
    isSwitch: true,
  },
  { flag: 'log-level', variable: 'HOLDFAST_LOG_LEVEL', meaning: logLevels.join(', '), byDefault: 'info' },
  {
    flag: 'log-format',
    variable: 'HOLDFAST_LOG_FORMAT',
    meaning: '`json`; `json-words` with names of levels and ISO times; `text` for people',
    byDefault: 'json',
  },
]

/** The text that `--help` prints. */
export function usage(): string {
  const lines = options.map(
    ({ flag, variable, meaning, byDefault }) => `  --${flag}  (${variable})\n      ${meaning}; default: ${byDefault}`,
  )
  return [
    'Runs one node of a Holdfast cluster; with --version, only prints its version. Each flag can also be set by the variable behind it.',
    '',
    ...lines,
  ]
    .join('\n')
    .replaceAll('`', '')
}
