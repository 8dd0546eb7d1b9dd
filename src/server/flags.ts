// The flags of a node, as `--help` and the reference list them. config.ts reads their values.
import { Command, Option as HelpOption } from 'commander'
import { accessOptions } from '../access/flags.ts'
import { tlsOptions } from '../tls/flags.ts'
import { redisOptions } from './redis-flags.ts'

export type LogLevel = (typeof logLevels)[number]
export const logLevels = ['error', 'warn', 'info', 'debug', 'silent'] as const
export type LogFormat = (typeof logFormats)[number]
export const logFormats = ['json', 'json-words', 'text'] as const

/** One flag, as listed in the reference documentation. */
export interface Option {
  readonly flag: string
  readonly variable: string
  /** The placeholder for its value, or null for a boolean flag, which means `true` when given without a value. */
  readonly value: string | null
  readonly meaning: string
  readonly byDefault: string
}

/** The flags by the heading under which `--help` lists them. */
const optionGroups: Readonly<Record<string, readonly Option[]>> = {
  Cluster: [
    { flag: 'id', variable: 'HOLDFAST_ID', value: 'id', meaning: 'member ID of this node', byDefault: 'required' },
    {
      flag: 'members',
      variable: 'HOLDFAST_MEMBERS',
      value: 'list',
      meaning:
        'IDs and peer addresses of the initial members, as `n1=host:port,n2=host:port`; must be the same on all of them',
      byDefault: 'required without `--join`',
    },
    {
      flag: 'join',
      variable: 'HOLDFAST_JOIN',
      value: 'list',
      meaning:
        'comma-separated peer addresses (`host:port`) of members of a running cluster; the node waits to be added instead of bootstrapping a cluster',
      byDefault: 'none',
    },
    {
      flag: 'no-bootstrap',
      variable: 'HOLDFAST_NO_BOOTSTRAP',
      value: null,
      meaning: 'never bootstrap a new cluster, even if the data directory is empty; set this after the first start',
      byDefault: 'false',
    },
    {
      flag: 'preferred-leaders',
      variable: 'HOLDFAST_PREFERRED_LEADERS',
      value: 'list',
      meaning:
        'comma-separated IDs of the members that should lead while they are fit; use the same list on every node',
      byDefault: 'none',
    },
    {
      flag: 'disposable',
      variable: 'HOLDFAST_DISPOSABLE',
      value: null,
      meaning: 'for development and tests: if the data is deleted while the node runs, let its next start begin afresh',
      byDefault: 'false',
    },
    {
      flag: 'restore',
      variable: 'HOLDFAST_RESTORE',
      value: 'file',
      meaning: 'backup to bootstrap a new cluster from; use the same file on every node',
      byDefault: 'none',
    },
    {
      flag: 'restore-quarantine-ms',
      variable: 'HOLDFAST_RESTORE_QUARANTINE_MS',
      value: 'ms',
      meaning:
        'with `--restore`: how long the new cluster grants nothing, so that old leases expire; `auto` for the largest TTL plus lock delay of the identities that may hold a lock, and at least 30 s',
      byDefault: 'auto',
    },
    {
      flag: 'restore-drop-runs',
      variable: 'HOLDFAST_RESTORE_DROP_RUNS',
      value: null,
      meaning: 'with `--restore`: do not keep completed job runs, so that they can run again',
      byDefault: 'false',
    },
    {
      flag: 'finalize-after-ms',
      variable: 'HOLDFAST_FINALIZE_AFTER_MS',
      value: 'ms',
      meaning:
        'delay between the upgrade of the last member and the automatic finalization of the upgrade; until then, any node can be rolled back',
      byDefault: '600000 (10 minutes)',
    },
    {
      flag: 'safe-stop',
      variable: 'HOLDFAST_SAFE_STOP',
      value: null,
      meaning: 'after SIGTERM, keep serving until the cluster keeps its quorum without this node; SIGINT does not wait',
      byDefault: 'false',
    },
    {
      flag: 'full-stop-after-ms',
      variable: 'HOLDFAST_FULL_STOP_AFTER_MS',
      value: 'ms',
      meaning:
        'with `--safe-stop`: stop anyway when all running voters have been waiting to stop for this long, or `never`',
      byDefault: '120000 (2 minutes)',
    },
  ],
  Network: [
    {
      flag: 'http',
      variable: 'HOLDFAST_HTTP',
      value: 'host:port',
      meaning: 'listen address for clients',
      byDefault: '`127.0.0.1:7100`',
    },
    {
      flag: 'http-url',
      variable: 'HOLDFAST_HTTP_URL',
      value: 'url',
      meaning: 'URL advertised to clients, for example in the `Holdfast-Leader` header',
      byDefault:
        '`http://<http>`, or `https://<http>` if TLS is required; a wildcard host such as `0.0.0.0` is replaced by the host of the peer address',
    },
    {
      flag: 'trusted-network',
      variable: 'HOLDFAST_TRUSTED_NETWORK',
      value: null,
      meaning: 'allow ports beyond loopback without TLS or access control; only trusted hosts may reach them',
      byDefault: 'false',
    },
    {
      flag: 'check-host',
      variable: 'HOLDFAST_CHECK_HOST',
      value: null,
      meaning: 'reject HTTP requests for unknown host names, which protects against DNS rebinding',
      byDefault: 'true if `--http` is on loopback and permissions are not enforced',
    },
    {
      flag: 'allow-origins',
      variable: 'HOLDFAST_ALLOW_ORIGINS',
      value: 'list',
      meaning:
        'comma-separated origins from which browsers reach this node through a proxy, such as `https://locks.example`; their hosts pass `--check-host`',
      byDefault: 'none; `--http-url` and same-origin requests are always allowed',
    },
    {
      flag: 'peer-address',
      variable: 'HOLDFAST_PEER_ADDRESS',
      value: 'host:port',
      meaning: 'peer address advertised to the other members',
      byDefault: 'the address of this node in `--members`',
    },
    {
      flag: 'peer-listen',
      variable: 'HOLDFAST_PEER_LISTEN',
      value: 'host:port',
      meaning: 'listen address for the other members',
      byDefault: '`--peer-address`',
    },
  ],
  'Redis protocol': redisOptions,
  TLS: tlsOptions,
  'Access control': accessOptions,
  'Storage and memory': [
    { flag: 'data', variable: 'HOLDFAST_DATA', value: 'dir', meaning: 'data directory', byDefault: '`.holdfast/<id>`' },
    {
      flag: 'disk-low-bytes',
      variable: 'HOLDFAST_DISK_LOW_BYTES',
      value: 'bytes',
      meaning: 'reject acquires and new sessions while free disk space is below this size; 0 disables the check',
      byDefault: '268435456 (256 MiB)',
    },
    {
      flag: 'memory-bytes',
      variable: 'HOLDFAST_MEMORY_BYTES',
      value: 'bytes',
      meaning: 'memory budget for locks and sessions; the smallest budget among the members limits the cluster',
      byDefault: 'the maximum, which is a third of the heap beyond 128 MiB',
    },
    {
      flag: 'checkpoint-entries',
      variable: 'HOLDFAST_CHECKPOINT_ENTRIES',
      value: 'count',
      meaning: 'write a checkpoint after this many log entries',
      byDefault: '10000',
    },
    {
      flag: 'checkpoint-records',
      variable: 'HOLDFAST_CHECKPOINT_RECORDS',
      value: 'count',
      meaning: 'write a checkpoint after this many changed records',
      byDefault: '20000',
    },
    {
      flag: 'checkpoint-log-bytes',
      variable: 'HOLDFAST_CHECKPOINT_LOG_BYTES',
      value: 'bytes',
      meaning: 'write a checkpoint after the log has grown by this size',
      byDefault: '8388608 (8 MiB)',
    },
    {
      flag: 'log-tail-bytes',
      variable: 'HOLDFAST_LOG_TAIL_BYTES',
      value: 'bytes',
      meaning:
        'amount of Raft log to retain before a checkpoint, so that lagging members can catch up without a snapshot',
      byDefault: '4194304 (4 MiB)',
    },
    {
      flag: 'log-held-bytes',
      variable: 'HOLDFAST_LOG_HELD_BYTES',
      value: 'bytes',
      meaning: 'maximum amount of Raft log to retain for a backup or snapshot transfer in progress',
      byDefault: '1073741824 (1 GiB)',
    },
  ],
  'Raft timing': [
    {
      flag: 'heartbeat-ms',
      variable: 'HOLDFAST_HEARTBEAT_MS',
      value: 'ms',
      meaning: 'interval between heartbeats from the leader',
      byDefault: '75',
    },
    {
      flag: 'election-timeout-min-ms',
      variable: 'HOLDFAST_ELECTION_TIMEOUT_MIN_MS',
      value: 'ms',
      meaning: 'minimum of the randomized election timeout',
      byDefault: '500',
    },
    {
      flag: 'election-timeout-max-ms',
      variable: 'HOLDFAST_ELECTION_TIMEOUT_MAX_MS',
      value: 'ms',
      meaning: 'maximum of the randomized election timeout',
      byDefault: 'twice the minimum',
    },
  ],
  Logging: [
    {
      flag: 'log-level',
      variable: 'HOLDFAST_LOG_LEVEL',
      value: 'level',
      meaning: `log level: ${logLevels.join(', ')}`,
      byDefault: 'info',
    },
    {
      flag: 'log-format',
      variable: 'HOLDFAST_LOG_FORMAT',
      value: 'format',
      meaning: 'log format: `json`, `json-words` (JSON with level names and ISO timestamps) or `text`',
      byDefault: 'json',
    },
  ],
}

export const options: readonly Option[] = Object.values(optionGroups).flat()

/** The text that `--help` prints. Commander formats it, as it does for the other commands, but does not parse flags. */
export function usage(): string {
  const command = new Command('holdfast serve').description(
    'Run a cluster node in the foreground. Each flag can also be set with an environment variable; the flag takes precedence.',
  )
  for (const [heading, group] of Object.entries(optionGroups)) {
    command.optionsGroup(`${heading}:`)
    for (const option of group) command.addOption(helpOptionOf(option))
  }
  command.optionsGroup('Other:').option('--version', 'print the version').helpOption('-h, --help', 'show this help')
  return command.helpInformation().trimEnd()
}

function helpOptionOf({ flag, variable, value, meaning, byDefault }: Option): HelpOption {
  const defaultText = byDefault.startsWith('required') ? byDefault : `default: ${byDefault}`
  const description = `${meaning} (${defaultText}, env: ${variable})`.replaceAll('`', '')
  return new HelpOption(value === null ? `--${flag}` : `--${flag} <${value}>`, description)
}
