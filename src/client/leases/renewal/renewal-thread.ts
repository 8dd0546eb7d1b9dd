// The production lease manager. It renews leases in a worker thread, so that a blocked event loop cannot delay
// renewals. The thread starts with the first lease and does not depend on this thread's event loop to start. If it
// crashes (for example, out of memory) or stops reading its messages, a new one takes over all leases. If no thread can
// be started (its file is gone, or Node.js may not create threads), the current thread renews the leases.
import { existsSync } from 'node:fs'
import { extname } from 'node:path'
import { MessageChannel, receiveMessageOnPort, Worker } from 'node:worker_threads'
import type { MessagePort } from 'node:worker_threads'
import { clearTimeout, setTimeout } from '../../../base/real-timers.ts'
import { prepareThreadSource } from '../../../base/thread-source.ts'
import { isBunOrDeno, setBackgroundTimer, systemClock, systemTimers } from '../../runtime/clock.ts'
import { monitorLiveness } from '../../runtime/liveness.ts'
import { warn } from '../../runtime/report.ts'
import { Transports, systemTransportDeps } from '../../connections/transport.ts'
import { HoldSlots } from './hold-slots.ts'
import type { FromRenewer, ToRenewer } from './messages.ts'
import { renewInThisThread } from './same-thread-renewal.ts'
import { RenewingLeaseManager } from './lease-manager.ts'
import type { LeaseManager, RenewalOptions, LinkEvents, RenewerLink } from './lease-manager.ts'
import { endProcess, networkSettings, renewingProcess } from './process-bindings.ts'
import type { NetworkSettings } from './process-bindings.ts'
import { localClocks, readOrigin, refineMessage } from './thread-clocks.ts'
import type { Origin } from './thread-clocks.ts'
import { workerText } from './worker-text.ts'
import { Credentials } from '../../settings/credentials.ts'
import type { CredentialSources } from '../../settings/credentials.ts'

interface ThreadOptions extends RenewalOptions {
  readonly credentials: Credentials
}

/** The `workerData` of the thread. */
export interface WorkerData extends RenewalOptions {
  readonly credentials: CredentialSources
  readonly port: MessagePort
  /** The number of messages that the thread has read, in shared memory. */
  readonly progress: Int32Array
  readonly slotMemory: SharedArrayBuffer
  readonly network: NetworkSettings
  /** Null if the threads share their clock. */
  readonly origin: Origin | null
}

export function workerLeaseManager(renewal: RenewalOptions, credentials = new Credentials()): LeaseManager {
  let source: URL | string | null = threadProgram()
  const failedToStart = (error: unknown): void => {
    source = null
    const why = error instanceof Error ? error.message : String(error)
    warn(
      `no thread could be started to renew locks (${why}): the current thread renews them, and loses them if it is blocked`,
    )
  }
  let replacements = -1
  const connect = (events: LinkEvents): RenewerLink => {
    const options = { credentials, ...renewal }
    replacements++
    if (source !== null) {
      try {
        return connectToThread({ source, replacements }, options, { ...events, failedToStart })
      } catch (error) {
        failedToStart(error)
      }
    }
    return connectToThisThread(options, events)
  }
  return leaseManagerOf(connect)
}

/** Starts no thread. The renewals still have connections of their own, so that waiting calls cannot delay them. */
export function thisThreadLeaseManager(renewal: RenewalOptions, credentials = new Credentials()): LeaseManager {
  return leaseManagerOf((events) => connectToThisThread({ credentials, ...renewal }, events))
}

function leaseManagerOf(connect: (events: LinkEvents) => RenewerLink): LeaseManager {
  return new RenewingLeaseManager({
    ...systemTimers,
    setBackgroundTimer,
    clock: systemClock,
    connect,
    exit: (code) => process.exit(code),
    killAfter: (delayMs) => {
      const timer = setTimeout(endProcess, delayMs).unref()
      return { cancel: () => clearTimeout(timer) }
    },
  })
}

/**
 * Returns the thread's code. The packages embed it, because a bundler may omit its file, and an installation may replace the
 * file before the thread starts. Without either, this throws, because the client would lose its locks whenever its event
 * loop is blocked.
 */
function threadProgram(): URL | string {
  if (workerText !== null) return workerText
  // Some bundlers leave `import.meta.url` undefined.
  const here: unknown = import.meta.url
  const file = typeof here === 'string' ? new URL(`./renewal-program${extname(here)}`, here) : null
  if (file !== null && existsSync(file)) return file
  throw new Error(
    'holdfast/client renews locks in a worker thread, and the file of that thread, renewal-program.js, is missing: tell your ' +
      'bundler not to bundle holdfast (esbuild: --external:holdfast, webpack: externals, Next.js: serverExternalPackages)',
  )
}

function connectToThisThread(options: ThreadOptions, events: LinkEvents): RenewerLink {
  const exchanges = new Transports(systemTransportDeps(options.credentials))
  const link = renewInThisThread(options, renewingProcess(exchanges), events)
  exchanges.onHint = (hint) => link.post({ kind: 'hint', hint })
  return {
    ...link,
    close: async () => {
      await link.close()
      exchanges.close()
    },
  }
}

interface ThreadEvents extends LinkEvents {
  /** The thread could not be started from this source, so retrying it is pointless. `crashed` is called next. */
  failedToStart(error: unknown): void
}

function startThread(source: URL | string, workerData: WorkerData): Worker {
  const { code, options } = prepareThreadSource(source)
  const worker = new Worker(code, {
    ...options,
    name: 'holdfast renewals',
    workerData,
    transferList: [workerData.port],
    env: { ...process.env, NODE_OPTIONS: '' },
    // The thread prints nothing. Without these options Node.js would open this process's stdout for it, which makes a
    // pipe non-blocking for every process that shares it.
    stdout: true,
    stderr: true,
  })
  worker.unref()
  return worker
}

function inLocalTime(message: FromRenewer): FromRenewer {
  return isBunOrDeno ? refineMessage(message, localClocks) : message
}

function connectToThread(
  { source, replacements }: { readonly source: URL | string; readonly replacements: number },
  options: ThreadOptions,
  events: ThreadEvents,
): RenewerLink {
  const { port1, port2 } = new MessageChannel()
  const progress = new Int32Array(new SharedArrayBuffer(4))
  const isSecure = options.endpoints.some((endpoint) => endpoint.startsWith('https:'))
  const credentials = options.credentials.sources()
  const network = networkSettings({ usesDefaultTrust: isSecure && credentials.authorities === null })
  const slots = new HoldSlots()
  const worker = startThread(source, {
    ...options,
    credentials,
    port: port2,
    progress,
    slotMemory: slots.memory,
    network,
    origin: isBunOrDeno ? readOrigin(localClocks) : null,
  })
  const post = (message: ToRenewer): void => {
    const text = slots.encode(message, systemClock)
    if (text !== null) port1.postMessage(text)
  }
  let hasStarted = false
  let isOver = false
  const stop = async (): Promise<void> => {
    isOver = true
    liveness.cancel()
    port1.close()
    await worker.terminate()
  }
  const broke = (tell: () => void): void => {
    if (isOver) return
    void stop()
    // Terminating refs the thread. One that is stuck in a system call must not keep the process alive.
    worker.unref()
    tell()
    events.crashed()
  }
  const replace = (why: string): void => broke(() => warn(`the thread that renews locks ${why}; starting another`))
  const liveness = monitorLiveness({
    replacements,
    ping: () => post({ kind: 'ping' }),
    progress: () => Atomics.load(progress, 0),
    onSilent: (silentMs) => replace(`has not responded for ${silentMs} ms`),
  })
  // Wait for a message instead of `online`, which fires before the thread has loaded its modules. Loading can fail if
  // they are inside an archive or a deployment has replaced them.
  worker.once('message', () => (hasStarted = true))
  // The thread cannot print, so this one rereads a changed file and warns if it is invalid.
  worker.on('message', (message) => {
    if (message === 'file changed') void options.credentials.reload()
  })
  // A listener for messages keeps the process alive again.
  worker.unref()
  worker.on('error', (error: Error) =>
    hasStarted ? replace(`ended (${error.message})`) : broke(() => events.failedToStart(error)),
  )
  worker.on('exit', (code) => replace(`ended (exit code ${code})`))
  port1.on('message', (message: FromRenewer) => events.received(inLocalTime(message)))
  port1.unref()
  return {
    post,
    receive: () => {
      const received: { readonly message: FromRenewer } | undefined = receiveMessageOnPort(port1)
      return received === undefined ? undefined : inLocalTime(received.message)
    },
    close: () => (isOver ? Promise.resolve() : stop()),
  }
}
