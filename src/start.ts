// The process of a node. It reads the configuration, then assembles and starts the stores, the node, the service
// and the HTTP server. The client port opens before the node contacts its peers, and reports that it is not ready until
// then. Unless the process is stopped gracefully, it exits with one explanatory line on stderr and an exit code from
// server/exit-codes.ts.
import { writeSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { isatty } from 'node:tty'
import { AccessFileError } from './access/access-file.ts'
import { loadJose } from './access/issuer-keys.ts'
import { ReloadingAccess } from './access/reloading-access.ts'
import { formatAddress } from './base/address.ts'
import { asError } from './base/assert.ts'
import type { ConfigSource } from './base/config-source.ts'
import { resolveListenAddress } from './base/dns-lookup.ts'
import { ownRelease } from './base/version.ts'
import { hashRecord, expiredKeyRanges } from './codec/record.ts'
import type { App } from './http/server.ts'
import { defaultLimits } from './lockfsm/state/state.ts'
import { newestClusterVersion, since } from './lockfsm/state/version.ts'
import type { Failure } from './node/host/host.ts'
import { createProcessHost, createVolume } from './node/host/process-host.ts'
import { connectionsMaxByMemory, createMemory, tableBytesMax } from './node/host/process-memory.ts'
import { createTcpWire } from './node/links/tcp.ts'
import type { TcpWire } from './node/links/tcp.ts'
import type { Restorable } from './node/membership/restore.ts'
import { HoldfastNode } from './node/node.ts'
import type { NodeDeps, NodeOptions } from './node/node.ts'
import { SafeStop } from './node/operators/safe-stop.ts'
import { defaultRaftOptions } from './raft/options.ts'
import type { RedisServer } from './redis/server.ts'
import { ConfigError, exposureWarning, isLoopback, readConfig } from './server/config.ts'
import type { Config } from './server/config.ts'
import { deletionBehind, handleDeletion, rejectMarker, waitUntilQuiet } from './server/deleted-data.ts'
import type { Deletion } from './server/deleted-data.ts'
import { exitCodes } from './server/exit-codes.ts'
import type { ExitReason } from './server/exit-codes.ts'
import { usage } from './server/flags.ts'
import { optimizeEarlyWhileCalm } from './server/early-optimization.ts'
import {
  connectionsMaxByFiles,
  disablePretenuring,
  expectRecords,
  limitHeapGrowth,
  notifySystemdWhenReady,
  runWhen,
} from './server/process-setup.ts'
import type { RedisPorts } from './server/redis-flags.ts'
import { unknownVariableWarnings } from './server/unknown-variables.ts'
import { resumeRestore, summaryOf, withPermissions } from './server/restore-file.ts'
import { isTrialRestore, readWithinMemory, runTrialRestore } from './server/restore-memory.ts'
import { auditSink } from './service/auth/audit.ts'
import type { AuditSink } from './service/auth/audit.ts'
import { whyNotReady } from './service/core/node-status.ts'
import { processLoop } from './service/core/time-slice.ts'
import type { Service } from './service/service.ts'
import { BackupError } from './storage/backup-format.ts'
import { FormatVersionError, LockedError } from './storage/damage.ts'
import { BootstrapFile } from './storage/bootstrap-store.ts'
import type { BootstrapRecord } from './codec/bootstrap-record.ts'
import { readCertifiedHost, storeCertifiedHost } from './storage/certified-host.ts'
import type { DirectoryObserver } from './storage/directory-watcher.ts'
import { openLevelLogStore } from './storage/level-log-store.ts'
import { openLevelStateStore, wipeState } from './storage/level-state-store.ts'
import { DamagedError } from './storage/log-store.ts'
import { defaultPreloadOptions } from './storage/preload.ts'
import { keepDataPrivate } from './storage/private-directory.ts'
import { DamagedStateError } from './storage/state-store.ts'
import type { StateStore } from './storage/state-store.ts'
import { createLog, writeReport } from './telemetry/log.ts'
import type { Log } from './telemetry/log.ts'
import { CredentialsError } from './tls/certificates.ts'
import type { TlsPortName } from './tls/flags.ts'
import { ReloadingCredentials } from './tls/reloading-credentials.ts'
import { TlsPort } from './tls/tls-port.ts'

/** Larger than any frame that a node makes. */
const frameBytesMax = 16 * 1024 * 1024
/** The limit on data queued for a peer that does not read. A working link stays far below it. */
const peerQueueBytesMax = 32 * 1024 * 1024
const dialTimeoutMs = 2000
const stopMs = 5000
const sameSignalMs = 200
/**
 * Limits on connections that have not completed a TLS handshake. Peers start theirs at once. Clients and load balancers
 * may open connections before they need them, and the connection limit already counts those.
 */
const handshakeLimits = {
  peer: { firstByteTimeoutMs: 2000, pendingMax: 16 },
  http: { firstByteTimeoutMs: 60_000, pendingMax: Infinity },
}
/** During shutdown, the time for sending the last responses before all connections are closed. */
const drainMs = 1000
/** A smaller log is replayed within tens of milliseconds, so the node optimizes early from its start. */
const longLogBytes = 1024 * 1024

interface Process {
  readonly config: Config
  readonly log: Log
  readonly node: HoldfastNode
  readonly server: App
  readonly redis: RedisServer | null
  readonly wire: TcpWire
  /** The access file and the certificates. */
  readonly files: readonly { reload(): Promise<void> }[]
}

/** Null until everything is built. */
let running: Process | null = null
let stoppingSince = -Infinity
let safeStop: SafeStop | null = null
let exiting: Promise<never> | null = null

export function start(): void {
  if (isTrialRestore(process.argv.slice(2))) return void runTrialRestore(process.argv.slice(2))
  if (process.argv.includes('--help') || process.argv.includes('-h')) return void process.stdout.write(`${usage()}\n`)
  if (process.argv.includes('--version')) return void process.stdout.write(`${ownRelease}\n`)
  process.on('uncaughtException', exitWithBug)
  process.on('unhandledRejection', exitWithBug)
  // Write errors are ignored, so that the node survives a restart of the process that reads its log.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {})
  process.on('SIGTERM', onTerminate)
  process.on('SIGINT', onSignal)
  // A terminal that has been closed sends SIGHUP too, and from then on is no longer recognized as a terminal.
  const terminals = [1, 2].filter(isatty)
  process.on('SIGHUP', () => (terminals.every(isatty) ? reloadFiles('SIGHUP') : hangUp()))
  // Without a listener, Node.js would open its debugger, which has no authentication.
  process.on('SIGUSR1', () => reloadFiles('SIGUSR1'))
  // A process cannot exit while a DNS lookup is pending. A short timeout limits that delay if a name server is down.
  process.env['RES_OPTIONS'] ??= 'timeout:1'
  assemble().then((parts) => {
    running = parts
    if (stoppingSince > -Infinity) stop(parts)
  }, exitWithError)
}

async function assemble(): Promise<Process> {
  const config = readConfig(process.argv.slice(2), process.env)
  const log = createLog(config.id, config.logLevel, config.logFormat)
  for (const warning of [...config.warnings, ...unknownVariableWarnings(process.env)]) log.warn(warning)
  const memory = createMemory(tableBytes(config))
  const clientsMax = Math.min(connectionsMaxByFiles(), connectionsMaxByMemory({ usesTls: config.httpTls !== null }))
  const bootstrapStore = new BootstrapFile(join(config.dataDirectory, 'founding'))
  // The backup is read before anything is written, so that a wrong file leaves the data directory unchanged.
  const record = bootstrapStore.read()
  const backup = record === null ? await readRestore(config, log) : null
  const peerTls = await openTls('peer', config, log)
  const httpTls = await openTls('http', config, log)
  prepareDataDirectory(config, log)
  const store = await openLevelLogStore(join(config.dataDirectory, 'log'), { observer: observerOf('log', config, log) })
  checkOwner(config, store.stored.meta?.node ?? config.id)
  const restored = record === null ? backup : await resumeRestore(config, record, store.stored.meta)
  checkInitialMembers(config, record)
  if (httpTls !== null) recordCertifiedHost(httpTls, config, log)
  const isUpgrading = bootstrapStore.read() !== null && store.version < since.requireAccess
  const { state, resetState } = await openResettableState(config, log)
  // Another thread now reads a large checkpoint. The slowest modules are loaded only here, so that the two overlap.
  const { Service } = await import('./service/service.ts')
  const { CronThread } = await import('./service/workers/cron-thread.ts')
  const { accessFile, audit } = await openAccess(config, log, isUpgrading)
  const wire = await createTcpWire({
    listen: await peerListenAddress(config, log),
    frameBytesMax,
    queueBytesMax: peerQueueBytesMax,
    dialTimeoutMs,
    tls: peerTls === null ? undefined : { port: peerTls, report: (report) => writeReport(log, report) },
  })
  const host = createProcessHost({
    expectRecords,
    report: (report) => writeReport(log, report),
    fatal: (failure) => exitAfterFailure(config, log, failure),
  })
  const volume = createVolume(config.dataDirectory)
  const tlsPorts = [httpTls, peerTls].filter((port) => port !== null)
  const certificates = () =>
    tlsPorts.map(({ setup }) => ({ port: setup.name, expiresAt: Math.max(0, setup.credentials.current.expiresAt) }))
  const configSources = (): readonly ConfigSource[] => [
    ...(accessFile?.sources ?? [service.authorizer.enforcement.source]),
    ...tlsPorts.map(({ setup }) => setup.credentials.source),
  ]
  const parts = { host, wire, store, state, resetState, bootstrapStore, volume, memory, certificates, configSources }
  const node = new HoldfastNode(nodeSetup(config, restored), { readsIdentities: accessFile !== null, ...parts })
  if (restored !== null) releaseRunsAfterBootstrap(restored, node)
  const { replicatesIdentities, failsClosed, requiresKeyTtl } = config
  const settings = { replicatesIdentities, failsClosed, requiresKeyTtl, clientsMax, cron: new CronThread({ log }) }
  const service: Service = new Service(node, { ...settings, log, access: accessFile?.access, audit, loop: processLoop })
  service.metrics.addProcess()
  service.metrics.addTlsPorts(tlsPorts)
  service.limits.startLogging()
  const server = await serveHttp(service, config, httpTls)
  const redis = config.redis === null ? null : await serveRedis(config.redis, service, httpTls)
  if (config.noBootstrap && node.bootstrapRecord === null) log.warn(whyNotReady(node))
  limitHeapGrowth()
  node.start(() => {
    disablePretenuring()
    optimizeEarlyWhileCalm(() => store.bytes < longLogBytes || hasApplied(node, store.stored.lastIndex))
  })
  notifySystemdWhenReady(
    () => node.replica?.fitness.canServeClients === true,
    (error) => log.warn({ err: error }, 'failed to notify systemd that this node is ready'),
  )
  const files = [accessFile ?? [], tlsPorts.map(({ setup }) => setup.credentials)].flat()
  return { config, log, node, server, redis, wire, files }
}

/** The lock table then gets its own copy of the runs from the log, and the heap may be too small for both. */
function releaseRunsAfterBootstrap(restored: { runs: Restorable['runs'] }, node: HoldfastNode): void {
  runWhen(
    () => node.replica !== null,
    () => (restored.runs = []),
  )
}

/** Whether the node has applied its log up to `index`, or up to its end if a leader has since truncated it. */
function hasApplied({ replica }: HoldfastNode, index: number): boolean {
  if (replica === null) return false
  const { appliedIndex, log } = replica.core.raft
  return appliedIndex >= Math.min(index, log.lastIndex)
}

async function serveHttp(service: Service, config: Config, tls: TlsPort | null): Promise<App> {
  const { buildServer } = await import('./http/server.ts')
  const server = await buildServer(service, { allowedOrigins: config.allowedOrigins, tls: tls ?? undefined })
  const listens = await resolveListenAddress(config.http)
  await server.listen(listens)
  const http = config.httpUrl
  const peers = formatAddress(config.peerListen)
  service.log.info({ http, listens: formatAddress(listens), peers, data: config.dataDirectory }, 'started')
  return server
}

/** The transport and Lua are loaded only here, so that a node without these ports does not pay for them. */
async function serveRedis(
  { redis, sentinel }: RedisPorts,
  service: Service,
  tls: TlsPort | null,
): Promise<RedisServer> {
  const { RedisServer } = await import('./redis/server.ts')
  const server = new RedisServer(service, tls)
  await server.serveLocks(await resolveListenAddress(redis.listen))
  if (sentinel !== null) await server.serveSentinel(await resolveListenAddress(sentinel.listen))
  const addresses = { redis: formatAddress(redis.listen), sentinel: sentinel && formatAddress(sentinel.listen) }
  service.log.info(addresses, 'serving the Redis protocol')
  return server
}

/** Warns about Debian's default of resolving the machine's own host name to 127.0.1.1, which peers cannot reach. */
async function peerListenAddress({ peerListen }: Config, log: Log): Promise<Config['peerListen']> {
  const address = await resolveListenAddress(peerListen)
  if (isLoopback(address) && !isLoopback(peerListen)) {
    const advice = `If there are members on other machines, add --peer-listen 0.0.0.0:${address.port}`
    log.warn(
      `${peerListen.host} resolves to ${address.host} here, so only this machine can reach the peer port. ${advice}`,
    )
  }
  return address
}

async function openAccess(
  config: Config,
  log: Log,
  isUpgrading: boolean,
): Promise<{ accessFile: ReloadingAccess | null; audit: AuditSink }> {
  const exposure = exposureWarning(config)
  if (exposure !== null) log.warn(exposure)
  const report = (level: 'info' | 'warn', message: string): void => log[level](message)
  const accessFile =
    config.access === null ? null : await ReloadingAccess.open({ ...config.access, isUpgrading, now: Date.now, report })
  // The first token issuer may be added after an installation has replaced this package.
  if (accessFile !== null) await loadJose()
  accessFile?.start()
  return { accessFile, audit: auditSink(config.auditFile, (message) => log.warn(message)) }
}

/** Null if the port has no TLS. */
async function openTls(name: TlsPortName, config: Config, log: Log): Promise<TlsPort | null> {
  const { files, isRequired } = (name === 'peer' ? config.peerTls : config.httpTls) ?? {
    files: null,
    isRequired: false,
  }
  if (files === null) return null
  const member = name === 'peer' ? config.id : null
  const report = (level: 'info' | 'warn' | 'error', message: string): void => log[level](message)
  const advertised = name === 'http' && {
    url: config.httpUrl,
    certifiedHost: await readCertifiedHost(config.dataDirectory),
  }
  const options = { files, member, isRequired, now: Date.now, report }
  const credentials = await ReloadingCredentials.open({ ...options, ...advertised })
  credentials.start()
  return new TlsPort({ name, credentials, isRequired, ...handshakeLimits[name] })
}

/** Call once this process has locked the data directory. */
function recordCertifiedHost({ setup: { credentials } }: TlsPort, { dataDirectory }: Config, log: Log): void {
  credentials.subscribe(() => {
    storeCertifiedHost(dataDirectory, credentials.certifiedHost).catch((error: unknown) =>
      log.warn({ err: error }, 'failed to record the host that the certificate names'),
    )
  })
}

function prepareDataDirectory(config: Config, log: Log): void {
  rejectMarker(config)
  keepDataPrivate(config.dataDirectory, (message) => log.warn(message))
}

function checkOwner({ id, dataDirectory }: Config, owner: string): void {
  if (owner !== id) throw new ConfigError(`--data: ${dataDirectory} belongs to node ${owner}, not to ${id}`)
}

/** After bootstrap the log defines the membership. Rejects a different `--members`, which would have no effect. */
function checkInitialMembers({ members, join }: Config, bootstrap: BootstrapRecord | null): void {
  if (join.length > 0) return
  const initial = bootstrap?.members.map(({ id }) => id).sort()
  const configured = [...members.keys()].sort()
  if (initial === undefined || initial.join() === configured.join()) return
  throw new ConfigError(
    `--members: this node belongs to a cluster whose initial members are ${initial.join()}, not ` +
      `${configured.join()}. List the initial members, or use --join. To change the membership, use \`holdfast ` +
      'members add` and `remove`',
  )
}

function tableBytes({ memoryBytes }: Config): number {
  const max = tableBytesMax()
  if (memoryBytes === null || memoryBytes <= max) return memoryBytes ?? max
  throw new ConfigError(
    `--memory-bytes: this process supports at most ${max}. A higher value needs a heap of three times the value ` +
      'plus 128 MiB (NODE_OPTIONS=--max-old-space-size=<MiB>), and a machine with twice as much memory as that heap',
  )
}

function nodeSetup(config: Config, restored: Restorable | null): NodeOptions {
  const { id, members, httpUrl, heartbeatMs, electionTimeoutMinMs, electionTimeoutMaxMs, diskLowBytes } = config
  return {
    self: id,
    members: config.join.length > 0 ? [] : [...members.keys()],
    addresses: new Map([...members].map(([member, address]) => [member, formatAddress(address)])),
    join: config.join.map(formatAddress),
    noBootstrap: config.noBootstrap,
    httpUrl,
    redisAddresses: {
      redis: config.redis?.redis.advertised ?? null,
      sentinel: config.redis?.sentinel?.advertised ?? null,
    },
    preferredLeaders: config.preferredLeaders,
    limits: defaultLimits,
    raft: { ...defaultRaftOptions, heartbeatMs, electionTimeoutMinMs, electionTimeoutMaxMs },
    compaction: config.compaction,
    diskLowBytes,
    releaseInfo: { release: ownRelease, maxVersion: newestClusterVersion },
    finalizeAfterMs: config.finalizeAfterMs,
    restored,
  }
}

function observerOf(database: 'log' | 'state', config: Config, log: Log): DirectoryObserver {
  return {
    otherFiles: database === 'log' ? [join(config.dataDirectory, 'founding')] : [],
    deleted: (finding) => (exiting ??= exitAfterSignals(config, log, { database, finding })),
    warn: (message) => log.warn(message),
  }
}

async function openResettableState(config: Config, log: Log): Promise<Pick<NodeDeps, 'state' | 'resetState'>> {
  const directory = join(config.dataDirectory, 'state')
  const options = {
    rules: { hashRecord, expiredKeyRanges },
    observer: observerOf('state', config, log),
    // On one core, a second thread would only add work.
    ...(availableParallelism() > 1 && { preloading: defaultPreloadOptions }),
  }
  const reopen = async (): Promise<StateStore> => {
    await wipeState(directory)
    return openLevelStateStore(directory, options)
  }
  // A damaged state store is wiped. The log is intact, and the node recovers from a snapshot (DESIGN 6).
  let state = await openLevelStateStore(directory, options).catch((error: unknown) => {
    if (!(error instanceof DamagedStateError)) throw error
    log.error(error.message)
    return reopen()
  })
  const resetState: NodeDeps['resetState'] = (done) => {
    state
      .close()
      .then(reopen)
      .then(
        (opened) => {
          state = opened
          process.nextTick(done, null, opened)
        },
        (error: unknown) => process.nextTick(done, asError(error), null),
      )
  }
  return { state, resetState }
}

/** Reads the backup for a new cluster, and logs what the cluster takes over from it. */
async function readRestore({ restore, restorePolicy, access }: Config, log: Log): Promise<Restorable | null> {
  if (restore === null) return null
  limitHeapGrowth()
  const restored = await readWithinMemory(restore, await withPermissions(restorePolicy, access?.file))
  const { keptRuns, quarantineMs, quarantinedScopes, warnings } = summaryOf(restored)
  log.info({ keptRuns, quarantineMs, quarantinedScopes }, `restoring a backup of cluster ${restored.from}`)
  for (const warning of warnings) log.warn(warning)
  if (access !== null && restored.identities === null)
    log.warn(
      `this backup has no replicated identities, so those in ${access.file} are used. If the old cluster replicated its identities after the backup, keys that it revoked are valid again`,
    )
  return restored
}

/** The files are also polled, so a signal that arrives during startup can be ignored. */
function reloadFiles(signal: NodeJS.Signals): void {
  if (running === null) return
  running.log.info(`received ${signal}: reloading the access file and the certificates, if they have changed`)
  for (const file of running.files) void file.reload()
}

/** Ends the process by the signal's default action. Node.js 20 aborts in an ordinary exit if its terminal is gone. */
function hangUp(): void {
  process.removeAllListeners('SIGHUP')
  process.kill(process.pid, 'SIGHUP')
}

/** With `--safe-stop`, SIGTERM first waits for the cluster. A supervisor that repeats the signal does not end the wait. */
function onTerminate(): void {
  if (running?.config.safeStop !== true || running.node.replica === null || stoppingSince > -Infinity) return onSignal()
  if (safeStop !== null) return
  const { config, log, node } = running
  safeStop = new SafeStop({
    self: config.id,
    host: node.host,
    replica: running.node.replica,
    leaderlessMs: 10 * config.electionTimeoutMaxMs,
    fullStopAfterMs: config.fullStopAfterMs,
    warn: (message) => log.warn(message),
    stop: () => {
      if (stoppingSince === -Infinity) onSignal()
    },
  })
  safeStop.attempt()
}

/** The first signal starts a graceful shutdown. A second one ends the process at once. */
function onSignal(): void {
  const now = performance.now()
  // A terminal or a supervisor may signal both the process and its group; that counts as one signal.
  if (now - stoppingSince < sameSignalMs) return
  if (stoppingSince > -Infinity)
    end('stop_cut_short', 'a second signal ended the process before its graceful shutdown was complete')
  stoppingSince = now
  setTimeout(() => end('stop_cut_short', `the graceful shutdown took longer than ${stopMs} ms`), stopMs)
  if (running !== null) stop(running)
}

/** A Redis client cannot retry safely, so its commands are completed while the node still runs. */
function stop(parts: Process): void {
  parts.log.info('stopping')
  if (parts.redis === null) stopNode(parts)
  else parts.redis.drain(() => stopNode(parts))
}

/** The node first responds to every open call. The server then only has to close idle connections. */
function stopNode({ log, node, server, redis, wire }: Process): void {
  node.stop(() => {
    setInterval(() => server.server.closeIdleConnections(), 50)
    setTimeout(() => server.server.closeAllConnections(), drainMs)
    Promise.all([server.close(), redis?.close(), wire.close()]).then(() => {
      log.info('stopped')
      process.exit(0)
    }, exitWithError)
  })
}

function exitAfterFailure(config: Config, log: Log, failure: Failure): never {
  const deletion = deletionBehind(config, failure)
  if (deletion === null) exitWithFailure(failure)
  // After a failure, the event loop must not run again, and so no signal handler can. Without a handler, a request to stop
  // ends the process during the wait, before it leaves a marker.
  for (const signal of ['SIGTERM', 'SIGINT']) process.removeAllListeners(signal)
  log.error(deletion.finding)
  waitUntilQuiet(config.dataDirectory)
  exitAfterDeletion(config, deletion)
}

/**
 * A script may ask the node to stop right after the deletion, and Node.js handles that signal only in the next complete
 * turn of the event loop. The damaged database confirms no write in that turn.
 */
async function exitAfterSignals(config: Config, log: Log, deletion: Deletion): Promise<never> {
  log.error(deletion.finding)
  waitUntilQuiet(config.dataDirectory)
  await setImmediate()
  await setImmediate()
  exitAfterDeletion(config, deletion)
}

function exitAfterDeletion(config: Config, deletion: Deletion): never {
  exitWithFailure(handleDeletion(config, deletion, { isStopping: stoppingSince > -Infinity || safeStop !== null }))
}

function exitWithFailure({ code, message, advice }: Failure): never {
  end(code, `${message}. ${advice}`)
}

/** Exits with the code for an error during startup or shutdown. */
function exitWithError(error: unknown): never {
  const code = error instanceof Error && 'code' in error ? String(error.code) : ''
  if (error instanceof ConfigError)
    end('config', [error.message, ...unknownVariableWarnings(process.env), '--help lists all flags'].join('. '))
  if (error instanceof CredentialsError || error instanceof AccessFileError) end('config', error.message)
  if (error instanceof LockedError) end('locked', error.message)
  if (error instanceof FormatVersionError) end(error.code, error.message)
  if (error instanceof BackupError) end('backup_damaged', `${textOf(error)}. Nothing was changed`)
  if (error instanceof DamagedError) end('damaged', error.message)
  if (code === 'EADDRINUSE')
    end('address_in_use', `${textOf(error)}. Stop the process that listens there, or give this node another address`)
  // These are error codes of the operating system and of LevelDB. Any other error is a bug.
  if (/^(E[A-Z]+|LEVEL_[A-Z_]+)$/.test(code))
    end('cannot_start', `${textOf(error)}. Remove the cause, then start the node again`)
  exitWithBug(error)
}

/** The stack trace comes before the last line. */
function exitWithBug(error: unknown): never {
  if (error instanceof Error) writeLast(`${error.stack}\n`)
  end('bug', `${textOf(error)}. This is a bug in Holdfast: please report it with the lines above`)
}

/** Writes the last line of the process. */
function end(ending: ExitReason, message: string): never {
  writeLast(`holdfast: ${ending}: ${message.replaceAll('\n', ' ')}\n`)
  process.exit(exitCodes[ending].code)
}

/**
 * Writes to stderr synchronously, and retries for up to a second. A stream would lose the text if the pipe is full at
 * exit.
 */
function writeLast(text: string): void {
  let rest = Buffer.from(text)
  for (let attempt = 0; attempt < 100 && rest.length > 0; attempt++) {
    try {
      rest = rest.subarray(writeSync(2, rest))
    } catch (error) {
      if (!(error instanceof Error && 'code' in error && error.code === 'EAGAIN')) return
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10)
    }
  }
}

function textOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  return error.cause instanceof Error ? `${error.message} (${error.cause.message})` : error.message
}
