// Reads and validates a node's configuration from flags or, where a flag is absent, from environment variables.
import { parseArgs } from 'node:util'
import { offSpellings, onSpellings } from '../base/switches.ts'
import { readAccessFlags } from '../access/flags.ts'
import type { AccessFlags } from '../access/flags.ts'
import { formatAddress, isWildcard, readAddress } from '../base/address.ts'
import type { Address } from '../base/address.ts'
import { asNodeId } from '../base/ids.ts'
import type { NodeId } from '../base/ids.ts'
import { pathMistake, pathWarning } from '../base/typed-path.ts'
import { preferredLeadersMax } from '../codec/status-frame.ts'
import type { RestorePolicy } from '../node/membership/restore.ts'
import { readPortTls } from '../tls/flags.ts'
import type { PortTls } from '../tls/flags.ts'
import { logFormats, logLevels, options } from './flags.ts'
import type { LogFormat, LogLevel } from './flags.ts'
import { isLoopback } from './loopback.ts'
import { readRedisPorts } from './redis-flags.ts'
import type { RedisPorts } from './redis-flags.ts'

export interface Config {
  readonly id: NodeId
  /** The members' peer addresses, sorted by id. */
  readonly members: ReadonlyMap<NodeId, Address>
  /** Peer addresses of the cluster to join. If empty, `members` bootstrap a new cluster. */
  readonly join: readonly Address[]
  /** The members that should lead while they are fit, in the given order. */
  readonly preferredLeaders: readonly NodeId[]
  /** Where this node listens for peers; by default its own address in `members`. */
  readonly peerListen: Address
  /** Where this node listens for clients. */
  readonly http: Address
  /** The URL that this node advertises to clients and other nodes. */
  readonly httpUrl: string
  /** Null if the Redis and Sentinel ports are off. */
  readonly redis: RedisPorts | null
  readonly requiresKeyTtl: boolean
  /** Additional origins from which browsers may send state-changing requests. */
  readonly allowedOrigins: readonly string[]
  /** Whether ports beyond loopback may lack TLS and access control. */
  readonly trustsNetwork: boolean
  /** Whether the HTTP port rejects foreign host names, or null for the default. */
  readonly checksHost: boolean | null
  /** TLS settings of the client port, or null for plaintext. */
  readonly httpTls: PortTls | null
  /** TLS settings of the peer port, or null for plaintext. */
  readonly peerTls: PortTls | null
  /** Access control settings. Null if the node has no access file. */
  readonly access: AccessFlags | null
  readonly replicatesIdentities: boolean
  /** False with `--access open`: the node then serves all callers even if its cluster enforces permissions. */
  readonly failsClosed: boolean
  /** The path of the audit log, or null for stdout. */
  readonly auditFile: string | null
  readonly dataDirectory: string
  readonly heartbeatMs: number
  readonly electionTimeoutMinMs: number
  readonly electionTimeoutMaxMs: number
  /** New work is rejected while less disk space is free. 0 disables the check. */
  readonly diskLowBytes: number
  /** The lock table's memory budget, or null for the largest that the process supports. */
  readonly memoryBytes: number | null
  /** How long after the last member starts a newer release the cluster version is upgraded. */
  readonly finalizeAfterMs: number
  /** The path of the backup to bootstrap the cluster from. */
  readonly restore: string | null
  readonly restorePolicy: RestorePolicy
  readonly noBootstrap: boolean
  /** Whether deleting the data is meant to reset the node. */
  readonly isDisposable: boolean
  /** Whether SIGTERM waits until the cluster keeps its quorum without this node. */
  readonly safeStop: boolean
  readonly fullStopAfterMs: number
  readonly compaction: CompactionSizes
  readonly logLevel: LogLevel
  readonly logFormat: LogFormat
  /** Probable mistakes that do not prevent the start. */
  readonly warnings: readonly string[]
}

/** The thresholds that trigger a checkpoint, and how much of the log before it is retained. */
export interface CompactionSizes {
  readonly entries: number
  readonly records: number
  readonly logBytes: number
  readonly tailBytes: number
  readonly heldBytesMax: number
}

const nodeIdPattern = /^[A-Za-z0-9._-]{1,32}$/

/** A flag or environment variable is missing or invalid. */
export class ConfigError extends Error {
  override readonly name = 'ConfigError'
  readonly code = 'config'
}

/** Flags take precedence over environment variables. Throws a ConfigError that names the offending flag. */
export function readConfig(args: readonly string[], environment: Readonly<Record<string, string | undefined>>): Config {
  const flags = parseFlags(args)
  // Treat an empty variable as unset, because Docker Compose passes unset variables as empty. Trimming removes the
  // carriage return that env files from Windows leave.
  const variable = (name: string): string | undefined => environment[name]?.trim() || undefined
  // Ignoring this safety setting would let the node bootstrap a new cluster in an empty directory.
  if (variable('HOLDFAST_NEVER_FOUND') !== undefined)
    throw new ConfigError('HOLDFAST_NEVER_FOUND is no longer supported: rename it to HOLDFAST_NO_BOOTSTRAP')
  const variableOf = (flag: string): string => options.find((known) => known.flag === flag)?.variable ?? ''
  const given = (flag: string): string | null => flags[flag] ?? variable(variableOf(flag)) ?? null
  const text = (flag: string, defaultValue?: string): string => {
    const value = given(flag) ?? defaultValue
    if (value === undefined || value === '') throw new ConfigError(`--${flag} (or ${variableOf(flag)}) is missing`)
    return value
  }
  const warnings = checkPaths(given)
  const { id, own, members, join } = readMembers(text, given)
  const http = parseAddress('http', text('http', '127.0.0.1:7100'))
  const configError = (message: string): Error => new ConfigError(message)
  const httpTls = readPortTls('http', given, configError)
  const peerTls = readPortTls('peer', given, configError)
  const peerListen = parseAddress('peer-listen', text('peer-listen', formatAddress(own)))
  const isAlone = members.size === 1 && join.length === 0 && isLoopback(peerListen)
  const scheme = httpTls?.isRequired === true ? 'https' : 'http'
  const httpUrl = parseUrl('http-url', text('http-url', `${scheme}://${formatAddress(advertisedAddress(http, own))}`))
  const optionalAddress = (flag: string): Address | null =>
    given(flag) === null ? null : parseAddress(flag, text(flag))
  return {
    id,
    members,
    join,
    preferredLeaders: parsePreferredLeaders(given('preferred-leaders') ?? ''),
    httpTls,
    peerTls,
    peerListen,
    access: readAccessFlags(given, configError, { arePeersProven: peerTls?.isRequired === true || isAlone }),
    replicatesIdentities: readReplicatesIdentities(given),
    failsClosed: given('access') !== 'open',
    auditFile: given('audit-file'),
    http,
    httpUrl,
    redis: readRedisPorts({ address: optionalAddress, http, httpUrl, error: configError }),
    requiresKeyTtl: parseSwitch('redis-require-ttl', text('redis-require-ttl', 'false')),
    allowedOrigins: parseOrigins(given('allow-origins') ?? ''),
    trustsNetwork: parseSwitch('trusted-network', text('trusted-network', 'false')),
    checksHost: given('check-host') === null ? null : parseSwitch('check-host', text('check-host')),
    dataDirectory: text('data', `.holdfast/${id}`),
    ...readRaftTiming(text),
    diskLowBytes: parseCount('disk-low-bytes', text('disk-low-bytes', String(256 * 1024 ** 2)), 0, 1024 ** 5),
    memoryBytes:
      given('memory-bytes') === null
        ? null
        : parseCount('memory-bytes', text('memory-bytes'), 4 * 1024 ** 2, 1024 ** 5),
    finalizeAfterMs: parseCount('finalize-after-ms', text('finalize-after-ms', '600000'), 0, 2 ** 31 - 1),
    restore: flags['restore'] ?? variable('HOLDFAST_RESTORE') ?? null,
    restorePolicy: readRestorePolicy(text),
    compaction: readCompaction(text),
    noBootstrap: parseSwitch('no-bootstrap', text('no-bootstrap', 'false')),
    isDisposable: parseSwitch('disposable', text('disposable', 'false')),
    safeStop: parseSwitch('safe-stop', text('safe-stop', 'false')),
    fullStopAfterMs: parseFullStop(text('full-stop-after-ms', '120000')),
    logLevel: parseEnum('log-level', text('log-level', 'info'), logLevels),
    logFormat: parseEnum('log-format', text('log-format', 'json'), logFormats),
    warnings,
  }
}

/** Throws for an invalid path, and returns a warning for each suspicious one. */
function checkPaths(given: (flag: string) => string | null): readonly string[] {
  return options.flatMap(({ flag, value }) => {
    const path = value === 'file' || value === 'dir' ? given(flag) : null
    if (path === null) return []
    const mistake = pathMistake(path)
    if (mistake !== null) throw new ConfigError(`--${flag}: ${mistake}`)
    const warning = pathWarning(path)
    return warning === null ? [] : [`--${flag}: ${warning}`]
  })
}

function readRaftTiming(
  text: (flag: string, defaultValue: string) => string,
): Pick<Config, 'heartbeatMs' | 'electionTimeoutMinMs' | 'electionTimeoutMaxMs'> {
  const electionTimeoutMinMs = parseCount('election-timeout-min-ms', text('election-timeout-min-ms', '500'), 50, 60_000)
  const heartbeatMs = parseCount('heartbeat-ms', text('heartbeat-ms', '75'), 10, 10_000)
  if (heartbeatMs * 3 > electionTimeoutMinMs)
    throw new ConfigError('--heartbeat-ms must be at most a third of --election-timeout-min-ms')
  return {
    heartbeatMs,
    electionTimeoutMinMs,
    electionTimeoutMaxMs: parseCount(
      'election-timeout-max-ms',
      text('election-timeout-max-ms', String(2 * electionTimeoutMinMs)),
      electionTimeoutMinMs + 1,
      120_000,
    ),
  }
}

function readCompaction(text: (flag: string, defaultValue: string) => string): CompactionSizes {
  const count = (flag: string, defaultValue: number): number =>
    parseCount(flag, text(flag, String(defaultValue)), 1, 1024 ** 5)
  return {
    entries: count('checkpoint-entries', 10_000),
    records: count('checkpoint-records', 20_000),
    logBytes: count('checkpoint-log-bytes', 8 * 1024 ** 2),
    tailBytes: count('log-tail-bytes', 4 * 1024 ** 2),
    heldBytesMax: count('log-held-bytes', 1024 ** 3),
  }
}

function readRestorePolicy(text: (flag: string, defaultValue: string) => string): RestorePolicy {
  const quarantine = text('restore-quarantine-ms', 'auto')
  return {
    keepsRuns: !parseSwitch('restore-drop-runs', text('restore-drop-runs', 'false')),
    quarantine:
      quarantine === 'auto' ? quarantine : parseCount('restore-quarantine-ms', quarantine, 0, 365 * 86_400_000),
  }
}

/** Reads this node's id and the peer addresses. `text` reads a required flag, and `given` an optional one. */
function readMembers(
  text: (flag: string) => string,
  given: (flag: string) => string | null,
): Pick<Config, 'id' | 'members' | 'join'> & { readonly own: Address } {
  const join = given('join')?.split(',').map(parseJoinAddress) ?? []
  const members = new Map(join.length > 0 && given('members') === null ? [] : parseMembers(text('members')))
  const id = asNodeId(text('id'))
  if (join.length === 0 && !members.has(id)) throw new ConfigError(`--id: ${id} is not one of --members`)
  if (!nodeIdPattern.test(id))
    throw new ConfigError(`--id: ${quoted(id)} is not 1 to 32 letters, digits, ".", "_" or "-"`)
  if (join.length > 0 && given('restore') !== null)
    throw new ConfigError('--restore bootstraps a new cluster and --join joins an existing one. Use only one of them')
  const listed = given('peer-address') === null ? members.get(id) : undefined
  const own = listed ?? parseAddress('peer-address', text('peer-address'))
  if (listed === undefined && isWildcard(own))
    throw new ConfigError(
      `--peer-address: other members cannot connect to the wildcard address ${own.host}. Use it with --peer-listen instead`,
    )
  return { id, own, members: members.set(id, own), join }
}

/** Parses one address of `--join`. It may have an `id=` prefix, as in `--members`. */
function parseJoinAddress(part: string): Address {
  if (/^\s*https?:\/\//.test(part))
    throw new ConfigError(
      `--join: ${quoted(part)} is a client URL, not a peer address. Run \`holdfast members\` to see the peer addresses`,
    )
  return parseAddress('join', part.trim().replace(/^([^=]+=|tcp:\/\/)/, ''))
}

function parseFlags(args: readonly string[]): Readonly<Record<string, string | undefined>> {
  try {
    const known = Object.fromEntries(options.map(({ flag }) => [flag, { type: 'string' as const }]))
    const switches = options.filter(({ value }) => value === null).map(({ flag }) => `--${flag}`)
    const isAlone = (arg: string, position: number): boolean =>
      switches.includes(arg) && (args[position + 1] ?? '-').startsWith('-')
    const valued = args.map((arg, position) => (isAlone(arg, position) ? `${arg}=true` : arg))
    return parseArgs({ args: valued, options: known, strict: true, allowPositionals: false }).values
  } catch (error) {
    throw new ConfigError(error instanceof Error ? error.message : String(error))
  }
}

function parseOrigins(text: string): readonly string[] {
  const parts = text.split(',').map((part) => part.trim())
  return parts.filter((part) => part !== '').map((part) => parseUrl('allow-origins', part))
}

function parseMembers(text: string): ReadonlyMap<NodeId, Address> {
  const members = new Map<NodeId, Address>()
  for (const part of text
    .split(',')
    .map((member) => member.trim())
    .sort()) {
    const [id = '', address = '', ...rest] = part.split('=')
    if (!nodeIdPattern.test(id) || address === '' || rest.length > 0)
      throw new ConfigError(`--members: ${quoted(part)} is not id=host:port`)
    if (members.has(asNodeId(id))) throw new ConfigError(`--members: ${id} is listed twice`)
    members.set(asNodeId(id), parseAddress('members', address))
  }
  if (members.size > 9) throw new ConfigError('--members: a cluster can have at most 9 members')
  return members
}

/** The IDs need not be in `--members`, which lists only the initial members. */
function parsePreferredLeaders(text: string): readonly NodeId[] {
  if (text.trim() === '') return []
  const ids = text.split(',').map((part) => part.trim())
  if (ids.length > preferredLeadersMax)
    throw new ConfigError(`--preferred-leaders: the list can have at most ${preferredLeadersMax} IDs`)
  for (const [position, id] of ids.entries()) {
    if (!nodeIdPattern.test(id))
      throw new ConfigError(`--preferred-leaders: ${quoted(id)} is not a member ID. Write a list such as n1,n2`)
    if (ids.indexOf(id) < position) throw new ConfigError(`--preferred-leaders: ${id} is listed twice`)
  }
  return ids.map(asNodeId)
}

/** The HTTP address to advertise. Other machines cannot dial a wildcard address, so the peer host replaces it. */
function advertisedAddress(http: Address, own: Address): Address {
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

function parseFullStop(text: string): number {
  return text === 'never' ? Infinity : parseCount('full-stop-after-ms', text, 0, 2 ** 31 - 1)
}

function parseCount(flag: string, text: string, min: number, max: number): number {
  const value = Number(text)
  if (!/^\d+$/.test(text) || value < min || value > max) {
    throw new ConfigError(`--${flag}: ${quoted(text)} is not an integer from ${min} to ${max}`)
  }
  return value
}

/** Validates and normalizes a URL, so that it is safe to use in an HTTP header. */
function parseUrl(flag: string, text: string): string {
  const url = URL.canParse(text) ? new URL(text) : null
  if (url === null || !/^https?:$/.test(url.protocol))
    throw new ConfigError(`--${flag}: ${quoted(text)} is not an http or https URL`)
  return url.href.replace(/\/$/, '')
}

/** Quotes a value and escapes control characters, which could hide the rest of the error message. */
function quoted(text: string): string {
  return JSON.stringify(text)
}

function parseEnum<Value extends string>(flag: string, text: string, values: readonly Value[]): Value {
  const value = values.find((known) => known === text.toLowerCase())
  if (value === undefined) throw new ConfigError(`--${flag}: ${quoted(text)} is not one of ${values.join(', ')}`)
  return value
}

function readReplicatesIdentities(given: (flag: string) => string | null): boolean {
  const isOn = parseSwitch('replicate-identities', given('replicate-identities') ?? 'false')
  if (isOn && given('access-file') === null)
    throw new ConfigError('--access-file is missing; it is required with --replicate-identities')
  return isOn
}

function parseSwitch(flag: string, text: string): boolean {
  return onSpellings.includes(parseEnum(flag, text, [...onSpellings, ...offSpellings]))
}
