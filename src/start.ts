// Assembles and starts a node. It reads the configuration, and then builds the stores, the node, the service and the HTTP
// server. The client port opens before the node contacts its peers, and reports that it is not ready until then.
// server/lifecycle.ts handles the signals and the shutdown.
import { flushCompileCache } from 'node:module'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { loadJose } from './access/jose.ts'
import { ReloadingAccess } from './access/reloading-access.ts'
import { formatAddress } from './base/address.ts'
import type { Address } from './base/address.ts'
import { asError } from './base/assert.ts'
import type { ConfigSource } from './base/config-source.ts'
import { ownRelease } from './base/version.ts'
import { hashRecord, expiredKeyRanges } from './codec/record.ts'
import type { App } from './http/server.ts'
import { defaultLimits } from './lockfsm/state/state.ts'
import { newestClusterVersion } from './lockfsm/state/version.ts'
import { createProcessHost, createVolume } from './node/host/process-host.ts'
import { connectionsMaxByMemory, createMemory, tableBytesMax } from './node/host/process-memory.ts'
import { createTcpWire } from './node/links/tcp.ts'
import type { Restorable } from './node/membership/restore.ts'
import { HoldfastNode } from './node/node.ts'
import type { NodeDeps, NodeOptions } from './node/node.ts'
import { defaultRaftOptions } from './raft/options.ts'
import type { RedisServer } from './redis/server.ts'
import { ConfigError, readConfig } from './server/config.ts'
import type { Config } from './server/config.ts'
import { rejectMarker } from './server/deleted-data.ts'
import { exitWithError } from './server/exit.ts'
import { checkExposure, checksHost, resolveListenAddresses } from './server/exposure.ts'
import type { ListenAddresses } from './server/exposure.ts'
import { usage } from './server/flags.ts'
import { optimizeEarlyWhileCalm } from './server/early-optimization.ts'
import { connectionsMaxByFiles } from './server/file-limit.ts'
import { disablePretenuring, expectRecords, limitHeapGrowth } from './server/garbage-collection.ts'
import { Lifecycle } from './server/lifecycle.ts'
import type { NodeParts } from './server/lifecycle.ts'
import { isLoopback } from './server/loopback.ts'
import { unknownVariableWarnings } from './server/unknown-variables.ts'
import { resumeRestore, summaryOf, withPermissions } from './server/restore-file.ts'
import { isTrialRestore, readWithinMemory, runTrialRestore } from './server/restore-memory.ts'
import { runWhen } from './server/run-when.ts'
import { notifySystemdWhenReady } from './server/systemd.ts'
import { unsentBytesMaxFor } from './service/core/unsent-bytes.ts'
import { auditSink } from './service/auth/audit.ts'
import type { AuditSink } from './service/auth/audit.ts'
import { whyNotReady } from './service/core/node-status.ts'
import { processLoop } from './service/core/time-slice.ts'
import type { Service } from './service/service.ts'
import { BootstrapFile } from './storage/bootstrap-store.ts'
import type { BootstrapRecord } from './codec/bootstrap-record.ts'
import { readCertifiedHost, storeCertifiedHost } from './storage/certified-host.ts'
import type { DirectoryObserver } from './storage/directory-watcher.ts'
import { openLevelLogStore } from './storage/level-log-store.ts'
import { openLevelStateStore, wipeState } from './storage/level-state-store.ts'
import { defaultPreloadOptions } from './storage/preload.ts'
import { keepDataPrivate } from './storage/private-directory.ts'
import { DamagedStateError } from './storage/state-store.ts'
import type { StateStore } from './storage/state-store.ts'
import { createLog, writeReport } from './telemetry/log.ts'
import type { Log } from './telemetry/log.ts'
import type { TlsPortName } from './tls/flags.ts'
import { ReloadingCredentials } from './tls/reloading-credentials.ts'
import { TlsPort } from './tls/tls-port.ts'

/** Larger than any frame that a node makes. */
const frameBytesMax = 16 * 1024 * 1024
/** The limit on data queued for a peer that does not read. A working link stays far below it. */
const peerQueueBytesMax = 32 * 1024 * 1024
const dialTimeoutMs = 2000
/**
 * Limits on connections that have not completed a TLS handshake. Peers start theirs at once. Clients and load balancers
 * may open connections before they need them, and the connection limit already counts those.
 */
const handshakeLimits = {
  peer: { firstByteTimeoutMs: 2000, pendingMax: 16 },
  http: { firstByteTimeoutMs: 60_000, pendingMax: Infinity },
}
/** A smaller log is replayed within tens of milliseconds, so the node optimizes early from its start. */
const longLogBytes = 1024 * 1024

export function start(): void {
  if (isTrialRestore(process.argv.slice(2))) return void runTrialRestore(process.argv.slice(2))
  if (process.argv.includes('--help') || process.argv.includes('-h')) return void process.stdout.write(`${usage()}\n`)
  if (process.argv.includes('--version')) return void process.stdout.write(`${ownRelease}\n`)
  const lifecycle = new Lifecycle()
  lifecycle.installHandlers()
  // A process cannot exit while a DNS lookup is pending. A short timeout limits that delay if a name server is down.
  process.env['RES_OPTIONS'] ??= 'timeout:1'
  assemble(lifecycle).then((parts) => lifecycle.onStarted(parts), exitWithError)
}

async function assemble(lifecycle: Lifecycle): Promise<NodeParts> {
  const config = readConfig(process.argv.slice(2), process.env)
  const log = createLog(config.id, config.logLevel, config.logFormat)
  for (const warning of [...config.warnings, ...unknownVariableWarnings(process.env)]) log.warn(warning)
  const addresses = await checkListenAddresses(config, log)
  const memory = createMemory(tableBytes(config))
  const clientsMax = Math.min(connectionsMaxByFiles(), connectionsMaxByMemory({ usesTls: config.httpTls !== null }))
  const bootstrapStore = new BootstrapFile(join(config.dataDirectory, 'founding'))
  // The backup is read before anything is written, so that a wrong file leaves the data directory unchanged.
  const record = bootstrapStore.read()
  const backup = record === null ? await readRestore(config, log) : null
  const peerTls = await openTls('peer', config, log)
  const httpTls = await openTls('http', config, log)
  prepareDataDirectory(config, log)
  const observerOf = directoryObservers(config, log, lifecycle)
  const store = await openLevelLogStore(join(config.dataDirectory, 'log'), { observer: observerOf('log') })
  checkOwner(config, store.stored.meta?.node ?? config.id)
  const restored = record === null ? backup : await resumeRestore(config, record, store.stored.meta)
  checkInitialMembers(config, record)
  if (httpTls !== null) recordCertifiedHost(httpTls, config, log)
  const { state, resetState } = await openResettableState(config, log, observerOf('state'))
  // Another thread now reads a large checkpoint. The slowest modules are loaded only here, so that the two overlap.
  const { Service } = await import('./service/service.ts')
  const { CronThread } = await import('./service/workers/cron-thread.ts')
  const { accessFile, audit } = await openAccess(config, log)
  const wire = await createTcpWire({
    listen: addresses.peer,
    frameBytesMax,
    queueBytesMax: peerQueueBytesMax,
    dialTimeoutMs,
    tls: peerTls === null ? undefined : { port: peerTls, report: (report) => writeReport(log, report) },
  })
  const host = createProcessHost({
    expectRecords,
    report: (report) => writeReport(log, report),
    fatal: (failure) => lifecycle.exitAfterFailure(config, log, failure),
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
  const { replicatesIdentities, failsClosed } = config
  const maxima = { clientsMax, unsentBytesMax: unsentBytesMaxFor(tableBytes(config)) }
  const settings = { replicatesIdentities, failsClosed, cron: new CronThread({ log }), ...maxima }
  const service: Service = new Service(node, { ...settings, log, access: accessFile?.access, audit, loop: processLoop })
  service.metrics.addProcess()
  service.metrics.addTlsPorts(tlsPorts)
  service.limits.startLogging()
  const server = await serveHttp(service, config, addresses, httpTls)
  const redis = await serveRedis(service, config, addresses, httpTls)
  if (config.noBootstrap && node.bootstrapRecord === null) log.warn(whyNotReady(node))
  // Node.js would otherwise keep the new entries in memory until the process exits, and lose them in a crash.
  flushCompileCache()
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

async function serveHttp(
  service: Service,
  config: Config,
  addresses: ListenAddresses,
  tls: TlsPort | null,
): Promise<App> {
  const { buildServer } = await import('./http/server.ts')
  const server = await buildServer(service, {
    allowedOrigins: config.allowedOrigins,
    hostCheck: checksHost(config, addresses) ? { listenHost: config.http.host } : undefined,
    tls: tls ?? undefined,
  })
  await server.listen({ ...addresses.http })
  const listens = formatAddress(addresses.http)
  const peers = formatAddress(config.peerListen)
  service.log.info({ http: config.httpUrl, listens, peers, data: config.dataDirectory }, 'started')
  return server
}

/** The transport and Lua are loaded only here, so that a node without these ports does not pay for them. */
async function serveRedis(
  service: Service,
  { requiresKeyTtl }: Config,
  { redis, sentinel }: ListenAddresses,
  tls: TlsPort | null,
): Promise<RedisServer | null> {
  if (redis === null) return null
  const { RedisServer } = await import('./redis/server.ts')
  const server = new RedisServer(service, { tls, requiresKeyTtl })
  await server.serveLocks(redis)
  if (sentinel !== null) await server.serveSentinel(sentinel)
  const addresses = { redis: formatAddress(redis), sentinel: sentinel && formatAddress(sentinel) }
  service.log.info(addresses, 'serving the Redis protocol')
  return server
}

/** Call before anything is written, so that a rejected start leaves the data directory unchanged. */
async function checkListenAddresses(config: Config, log: Log): Promise<ListenAddresses> {
  const addresses = await resolveListenAddresses(config)
  const exposure = checkExposure(config, addresses)
  if (exposure !== null) log.warn(exposure)
  warnOfUnreachablePeerPort(config, addresses.peer, log)
  return addresses
}

/** Debian by default resolves the machine's own host name to 127.0.1.1, which peers cannot reach. */
function warnOfUnreachablePeerPort({ peerListen }: Config, address: Address, log: Log): void {
  if (!isLoopback(address) || isLoopback(peerListen)) return
  const advice = `If there are members on other machines, add --peer-listen 0.0.0.0:${address.port}`
  log.warn(
    `${peerListen.host} resolves to ${address.host} here, so only this machine can reach the peer port. ${advice}`,
  )
}

async function openAccess(config: Config, log: Log): Promise<{ accessFile: ReloadingAccess | null; audit: AuditSink }> {
  const report = (level: 'info' | 'warn', message: string): void => log[level](message)
  const accessFile =
    config.access === null ? null : await ReloadingAccess.open({ ...config.access, now: Date.now, report })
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
    servesRedis: config.redis !== null,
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
    countsFromClock: true,
  }
}

function directoryObservers(
  config: Config,
  log: Log,
  lifecycle: Lifecycle,
): (database: 'log' | 'state') => DirectoryObserver {
  return (database) => ({
    otherFiles: database === 'log' ? [join(config.dataDirectory, 'founding')] : [],
    deleted: (finding) => lifecycle.onDeletion(config, log, { database, finding }),
    warn: (message) => log.warn(message),
  })
}

async function openResettableState(
  config: Config,
  log: Log,
  observer: DirectoryObserver,
): Promise<Pick<NodeDeps, 'state' | 'resetState'>> {
  const directory = join(config.dataDirectory, 'state')
  const options = {
    rules: { hashRecord, expiredKeyRanges },
    observer,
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
