// The lifecycle of a node's process: its signals, its graceful shutdown, and its exit after a failure.
//
//   starting --> running --> awaitingSafeStop --> stopping
//
// SIGINT leads to `stopping` from any state. So does SIGTERM, except that with `--safe-stop` it first waits for the cluster.
import { setImmediate } from 'node:timers/promises'
import { isatty } from 'node:tty'
import type { App } from '../http/server.ts'
import type { Failure } from '../node/host/host.ts'
import type { TcpWire } from '../node/links/tcp.ts'
import type { HoldfastNode } from '../node/node.ts'
import { SafeStop } from '../node/operators/safe-stop.ts'
import type { RedisServer } from '../redis/server.ts'
import type { Log } from '../telemetry/log.ts'
import type { Config } from './config.ts'
import { deletionBehind, handleDeletion, waitUntilQuiet } from './deleted-data.ts'
import type { Deletion } from './deleted-data.ts'
import { exitWith, exitWithBug, exitWithError, exitWithFailure } from './exit.ts'

const stopMs = 5000
const sameSignalMs = 200
/** During shutdown, the time for sending the last responses before all connections are closed. */
const drainMs = 1000

/** The parts of a node that has started. */
export interface NodeParts {
  readonly config: Config
  readonly log: Log
  readonly node: HoldfastNode
  readonly server: App
  readonly redis: RedisServer | null
  readonly wire: TcpWire
  /** The access file and the certificates. */
  readonly files: readonly { reload(): Promise<void> }[]
}

type State =
  | { readonly kind: 'starting'; readonly parts: null }
  | { readonly kind: 'running' | 'awaitingSafeStop'; readonly parts: NodeParts }
  /** If the signal came during startup, there are no parts yet, and the shutdown begins when they are complete. */
  | { readonly kind: 'stopping'; readonly parts: NodeParts | null; readonly since: number }

export class Lifecycle {
  #state: State = { kind: 'starting', parts: null }
  /** Both databases can report the same deletion, and only the first report counts. */
  #pendingExit: Promise<never> | null = null

  /** Takes over the signals and the uncaught errors of this process. */
  installHandlers(): void {
    process.on('uncaughtException', exitWithBug)
    process.on('unhandledRejection', exitWithBug)
    // Write errors are ignored, so that the node survives a restart of the process that reads its log.
    for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {})
    process.on('SIGTERM', () => this.#onTerminate())
    process.on('SIGINT', () => this.#beginShutdown())
    // A terminal that has been closed sends SIGHUP too, and from then on is no longer recognized as a terminal.
    const terminals = [1, 2].filter(isatty)
    process.on('SIGHUP', () => (terminals.every(isatty) ? this.#reloadFiles('SIGHUP') : hangUp()))
    // Without a listener, Node.js would open its debugger, which has no authentication.
    process.on('SIGUSR1', () => this.#reloadFiles('SIGUSR1'))
  }

  onStarted(parts: NodeParts): void {
    if (this.#state.kind === 'stopping') {
      this.#state = { ...this.#state, parts }
      stop(parts)
    } else {
      this.#state = { kind: 'running', parts }
    }
  }

  /** Exits because the node cannot continue. The cause may be that its data directory was deleted. */
  exitAfterFailure(config: Config, log: Log, failure: Failure): never {
    const deletion = deletionBehind(config, failure)
    if (deletion === null) exitWithFailure(failure)
    // After a failure, the event loop must not run again, and so no signal handler can. Without a handler, a request to stop
    // ends the process during the wait, before it leaves a marker.
    for (const signal of ['SIGTERM', 'SIGINT']) process.removeAllListeners(signal)
    log.error(deletion.finding)
    waitUntilQuiet(config.dataDirectory)
    this.#exitAfterDeletion(config, deletion)
  }

  /** Exits soon, because files of a database were deleted. The database must await the result, which never settles. */
  onDeletion(config: Config, log: Log, deletion: Deletion): Promise<never> {
    this.#pendingExit ??= this.#exitAfterSignals(config, log, deletion)
    return this.#pendingExit
  }

  /**
   * A script may ask the node to stop right after the deletion, and Node.js handles that signal only in the next complete
   * turn of the event loop. The damaged database confirms no write in that turn.
   */
  async #exitAfterSignals(config: Config, log: Log, deletion: Deletion): Promise<never> {
    log.error(deletion.finding)
    waitUntilQuiet(config.dataDirectory)
    await setImmediate()
    await setImmediate()
    this.#exitAfterDeletion(config, deletion)
  }

  #exitAfterDeletion(config: Config, deletion: Deletion): never {
    const isStopping = this.#state.kind === 'stopping' || this.#state.kind === 'awaitingSafeStop'
    exitWithFailure(handleDeletion(config, deletion, { isStopping }))
  }

  /** The files are also polled, so a signal that arrives during startup can be ignored. */
  #reloadFiles(signal: NodeJS.Signals): void {
    const { parts } = this.#state
    if (parts === null) return
    parts.log.info(`received ${signal}: reloading the access file and the certificates, if they have changed`)
    for (const file of parts.files) void file.reload()
  }

  /** With `--safe-stop`, SIGTERM first waits for the cluster. A supervisor that repeats the signal does not end the wait. */
  #onTerminate(): void {
    const { kind, parts } = this.#state
    if (kind === 'starting' || kind === 'stopping') return this.#beginShutdown()
    const { config, log, node } = parts
    if (!config.safeStop || node.replica === null) return this.#beginShutdown()
    if (kind === 'awaitingSafeStop') return
    this.#state = { kind: 'awaitingSafeStop', parts }
    const safeStop = new SafeStop({
      self: config.id,
      host: node.host,
      replica: node.replica,
      leaderlessMs: 10 * config.electionTimeoutMaxMs,
      fullStopAfterMs: config.fullStopAfterMs,
      warn: (message) => log.warn(message),
      stop: () => {
        if (this.#state.kind !== 'stopping') this.#beginShutdown()
      },
    })
    safeStop.attempt()
  }

  /** The first signal starts a graceful shutdown. A second one ends the process at once. */
  #beginShutdown(): void {
    const now = performance.now()
    if (this.#state.kind === 'stopping') {
      // A terminal or a supervisor may signal both the process and its group; that counts as one signal.
      if (now - this.#state.since < sameSignalMs) return
      exitWith('stop_cut_short', 'a second signal ended the process before its graceful shutdown was complete')
    }
    const { parts } = this.#state
    this.#state = { kind: 'stopping', parts, since: now }
    setTimeout(() => exitWith('stop_cut_short', `the graceful shutdown took longer than ${stopMs} ms`), stopMs)
    if (parts !== null) stop(parts)
  }
}

/** Ends the process by the signal's default action, as a closed terminal ends other programs. */
function hangUp(): void {
  process.removeAllListeners('SIGHUP')
  process.kill(process.pid, 'SIGHUP')
}

/** A Redis client cannot retry safely, so its commands are completed while the node still runs. */
function stop(parts: NodeParts): void {
  parts.log.info('stopping')
  if (parts.redis === null) stopNode(parts)
  else parts.redis.drain(() => stopNode(parts))
}

/** The node first responds to every open call. The server then only has to close idle connections. */
function stopNode({ log, node, server, redis, wire }: NodeParts): void {
  node.stop(() => {
    setInterval(() => server.server.closeIdleConnections(), 50)
    setTimeout(() => server.server.closeAllConnections(), drainMs)
    Promise.all([server.close(), redis?.close(), wire.close()]).then(() => {
      log.info('stopped')
      process.exit(0)
    }, exitWithError)
  })
}
