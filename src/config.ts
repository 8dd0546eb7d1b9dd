// Every tunable of a node with its default, unit and limits, read from flags or, where a flag is absent, the environment.
import { parseArgs } from 'node:util'
import { accessOptions, readAccessFlags } from './access/flags.ts'
import type { AccessFlags } from './access/flags.ts'
import { addressText, isWildcard, readAddress } from './address.ts'
import type { Address } from './address.ts'
import { asNodeId } from './ids.ts'
import type { NodeId } from './ids.ts'
import { readPortTls, tlsOptions } from './tls/flags.ts'
import type { PortTls } from './tls/flags.ts'

export interface Config {
  readonly id: NodeId
  /** Addresses at which the members reach each other, ascending by id. */
  readonly members: ReadonlyMap<NodeId, Address>
  /** Addresses of members of the cluster to join. With none, `members` found one. */
  readonly join: readonly Address[]
  /** Where this node listens for peers; by default its own address in `members`. */
  readonly peerListen: Address
  /** Where this node listens for clients. */
  readonly http: Address
  /** The address under which clients and other nodes reach that. */
  readonly httpUrl: string
  /** Where else web pages may come from that change something. */
  readonly allowedOrigins: readonly string[]
  /** For clients; null without TLS. */
  readonly httpTls: PortTls | null
  /** For the other members; null without TLS. */
  readonly peerTls: PortTls | null
  /** Null: everybody may do everything. */
  readonly access: AccessFlags | null
  /** For the record of acts; null: stdout. */
  readonly auditFile: string | null
  readonly dataFolder: string
  readonly heartbeatMs: number
  readonly electionTimeoutMinMs: number
  readonly electionTimeoutMaxMs: number
  /** New work is refused while less disk space than this is free; 0: never. */
  readonly diskLowBytes: number
  /** How much memory the lock table may count; null for as much as the process has. */
  readonly memoryBytes: number | null
  /** How long after the last member came with a newer program the cluster begins to use what is new. */
  readonly finalizeAfterMs: number
  /** The backup to found the cluster from. */
  readonly restore: string | null
  readonly compaction: CompactionSizes
  readonly logLevel: LogLevel
}

/** When checkpoints are made, and how much of the log is kept behind them. */
export interface CompactionSizes {
  readonly entries: number
  readonly records: number
  readonly logBytes: number
  readonly tailBytes: number
  readonly heldBytesMax: number
}

export type LogLevel = (typeof logLevels)[number]
export const logLevels = ['error', 'warn', 'info', 'debug', 'silent'] as const

const nodeIdPattern = /^[A-Za-z0-9._-]{1,32}$/

/** A flag or variable is missing or makes no sense. */
export class ConfigError extends Error {
  override readonly name = 'ConfigError'
  readonly code = 'config'
}

/** One line of the table in docs/reference.md. */
export interface Option {
  readonly flag: string
  readonly variable: string
  readonly meaning: string
  readonly byDefault: string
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
  { flag: 'log-level', variable: 'HOLDFAST_LOG_LEVEL', meaning: logLevels.join(', '), byDefault: 'info' },
]

/** Reads flags and, where they are absent, variables. Throws ConfigError naming the flag. */
export function readConfig(args: readonly string[], environment: Readonly<Record<string, string | undefined>>): Config {
  const flags = parseFlags(args)
  // An empty variable counts as none: docker compose passes on what is not set as empty. Files from Windows leave a
  // carriage return at the end.
  const variable = (name: string): string | undefined => environment[name]?.trim() || undefined
  const text = (flag: string, byDefault?: string): string => {
    const option = options.find((known) => known.flag === flag)
    const value = flags[flag] ?? variable(option?.variable ?? '') ?? byDefault
    if (value === undefined || value === '') throw new ConfigError(`--${flag} (or ${option?.variable}) is missing`)
    return value
  }
  const count = (flag: string, byDefault: number): number =>
    parseCount(flag, text(flag, String(byDefault)), 1, 1024 ** 5)
  const given = (flag: string): string | null =>
    flags[flag] ?? variable(options.find((known) => known.flag === flag)?.variable ?? '') ?? null
  const { id, own, members, join } = readMembers(text, given)
  const http = parseAddress('http', text('http', '127.0.0.1:7100'))
  const electionTimeoutMinMs = parseCount('election-timeout-min-ms', text('election-timeout-min-ms', '500'), 50, 60_000)
  const heartbeatMs = parseCount('heartbeat-ms', text('heartbeat-ms', '75'), 10, 10_000)
  if (heartbeatMs * 3 > electionTimeoutMinMs)
    throw new ConfigError('--heartbeat-ms must be at most a third of --election-timeout-min-ms')
  const wrong = (message: string): Error => new ConfigError(message)
  const httpTls = readPortTls('http', given, wrong)
  const peerTls = readPortTls('peer', given, wrong)
  const peerListen = parseAddress('peer-listen', text('peer-listen', addressText(own)))
  const isAlone = members.size === 1 && join.length === 0 && isLoopback(peerListen)
  const scheme = httpTls?.isRequired === true ? 'https' : 'http'
  return {
    id,
    members,
    join,
    httpTls,
    peerTls,
    peerListen,
    access: readAccessFlags(given, wrong, { arePeersProven: peerTls?.isRequired === true || isAlone }),
    auditFile: given('audit-file'),
    http,
    httpUrl: parseUrl('http-url', text('http-url', `${scheme}://${addressText(seenByOthers(http, own))}`)),
    allowedOrigins: (flags['allow-origins'] ?? variable('HOLDFAST_ALLOW_ORIGINS') ?? '')
      .split(',')
      .filter((part) => part.trim() !== '')
      .map((part) => parseUrl('allow-origins', part.trim())),
    dataFolder: text('data', `.holdfast/${id}`),
    heartbeatMs,
    electionTimeoutMinMs,
    electionTimeoutMaxMs: parseCount(
      'election-timeout-max-ms',
      text('election-timeout-max-ms', String(2 * electionTimeoutMinMs)),
      electionTimeoutMinMs + 1,
      120_000,
    ),
    diskLowBytes: parseCount('disk-low-bytes', text('disk-low-bytes', String(256 * 1024 ** 2)), 0, 1024 ** 5),
    memoryBytes:
      given('memory-bytes') === null
        ? null
        : parseCount('memory-bytes', text('memory-bytes'), 4 * 1024 ** 2, 1024 ** 5),
    finalizeAfterMs: parseCount('finalize-after-ms', text('finalize-after-ms', '600000'), 0, 2 ** 31 - 1),
    restore: flags['restore'] ?? variable('HOLDFAST_RESTORE') ?? null,
    compaction: {
      entries: count('checkpoint-entries', 10_000),
      records: count('checkpoint-records', 20_000),
      logBytes: count('checkpoint-log-bytes', 8 * 1024 ** 2),
      tailBytes: count('log-tail-bytes', 4 * 1024 ** 2),
      heldBytesMax: count('log-held-bytes', 1024 ** 3),
    },
    logLevel: parseLevel(text('log-level', 'info')),
  }
}

/** Who this node is, and how it finds the others. `text` reads a flag that is required, `given` one that is not. */
function readMembers(
  text: (flag: string) => string,
  given: (flag: string) => string | null,
): Pick<Config, 'id' | 'members' | 'join'> & { readonly own: Address } {
  const join = given('join')?.split(',').map(parseContact) ?? []
  const members = new Map(join.length > 0 && given('members') === null ? [] : parseMembers(text('members')))
  const id = asNodeId(text('id'))
  if (join.length === 0 && !members.has(id)) throw new ConfigError(`--id: ${id} is not one of --members`)
  if (!nodeIdPattern.test(id))
    throw new ConfigError(`--id: ${quoted(id)} is not 1 to 32 letters, digits, ".", "_" or "-"`)
  if (join.length > 0 && given('restore') !== null)
    throw new ConfigError('--restore founds a new cluster and --join enters a running one: give only one of them')
  const listed = given('peer-address') === null ? members.get(id) : undefined
  const own = listed ?? parseAddress('peer-address', text('peer-address'))
  if (listed === undefined && isWildcard(own))
    throw new ConfigError(`--peer-address: nobody reaches this node at ${own.host}. Give that to --peer-listen`)
  return { id, own, members: members.set(id, own), join }
}

/** A part of `--join`. It may have an id in front, as in `--members`. */
function parseContact(part: string): Address {
  if (/^\s*https?:\/\//.test(part))
    throw new ConfigError(
      `--join: ${quoted(part)} is an address for clients. \`holdfast members\` shows those for peers`,
    )
  return parseAddress('join', part.trim().replace(/^([^=]+=|tcp:\/\/)/, ''))
}

function parseFlags(args: readonly string[]): Readonly<Record<string, string | undefined>> {
  try {
    const known = Object.fromEntries(options.map(({ flag }) => [flag, { type: 'string' as const }]))
    return parseArgs({ args: [...args], options: known, strict: true, allowPositionals: false }).values
  } catch (error) {
    throw new ConfigError(error instanceof Error ? error.message : String(error))
  }
}

function parseMembers(text: string): ReadonlyMap<NodeId, Address> {
  const members = new Map<NodeId, Address>()
  for (const part of text.split(',').sort()) {
    const [id = '', address = '', ...rest] = part.split('=')
    if (!nodeIdPattern.test(id) || address === '' || rest.length > 0)
      throw new ConfigError(`--members: ${quoted(part)} is not id=host:port`)
    if (members.has(asNodeId(id))) throw new ConfigError(`--members names ${id} twice`)
    members.set(asNodeId(id), parseAddress('members', address))
  }
  if (members.size > 9) throw new ConfigError('--members: a cluster can have at most 9 members')
  return members
}

/** An address that means all interfaces leads nowhere from another machine, so we take the host that the peers use. */
function seenByOthers(http: Address, own: Address): Address {
  return isWildcard(http) ? { host: own.host, port: http.port } : http
}

/** `host:port`; IPv6 hosts in brackets. */
function parseAddress(flag: string, text: string): Address {
  const address = readAddress(text)
  if (address === null) {
    throw new ConfigError(`--${flag}: ${quoted(text)} is not host:port (write an IPv6 host in brackets)`)
  }
  return address
}

function parseCount(flag: string, text: string, min: number, max: number): number {
  const value = Number(text)
  if (!/^\d+$/.test(text) || value < min || value > max) {
    throw new ConfigError(`--${flag}: ${quoted(text)} is not a whole number from ${min} to ${max}`)
  }
  return value
}

/** Parsed and written again, because it will stand in a header. */
function parseUrl(flag: string, text: string): string {
  const url = URL.canParse(text) ? new URL(text) : null
  if (url === null || !/^https?:$/.test(url.protocol))
    throw new ConfigError(`--${flag}: ${quoted(text)} is not an http or https URL`)
  return url.href.replace(/\/$/, '')
}

/** Shows control characters, which would hide the rest of the message. */
function quoted(text: string): string {
  return JSON.stringify(text)
}

function parseLevel(text: string): LogLevel {
  const level = logLevels.find((known) => known === text)
  if (level === undefined) throw new ConfigError(`--log-level: ${quoted(text)} is not one of ${logLevels.join(', ')}`)
  return level
}

export function isLoopback({ host }: Address): boolean {
  return host === 'localhost' || host === '::1' || /^127(\.\d+){3}$/.test(host)
}

/** What --help prints. */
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
