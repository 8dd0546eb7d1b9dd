// The production lease manager. It renews leases in a worker thread, so that a blocked event loop cannot delay
// renewals. The thread starts with the first lease and does not depend on this thread's event loop to start. If it
// crashes (for example, out of memory), a new one takes over all leases. If no thread can be started (the startup
// directory is gone, or Node.js may not create threads), the current thread renews the leases itself.
import { existsSync } from 'node:fs'
import { MessageChannel, receiveMessageOnPort, Worker } from 'node:worker_threads'
import type { MessagePort } from 'node:worker_threads'
import { systemClock } from '../shared/clock.ts'
import { Transports, systemTransportDeps } from '../calls/transport.ts'
import type { FromRenewer } from './messages.ts'
import { renewInThisThread } from './same-thread-renewal.ts'
import { RenewingLeaseManager } from './lease-manager.ts'
import type { LeaseManager, RenewalOptions, LinkEvents, RenewerLink } from './lease-manager.ts'
import { openMailbox, wakeUp } from './mailbox.ts'
import { networkSettings, renewingProcess } from './process-bindings.ts'
import type { NetworkSettings } from './process-bindings.ts'
import { workerText } from './worker-text.ts'
import { noCredentials } from '../shared/credentials.ts'
import type { CredentialSources } from '../shared/credentials.ts'

interface ThreadOptions extends RenewalOptions {
  readonly credentials: CredentialSources
}

/** The `workerData` of the thread. */
export interface WorkerData extends ThreadOptions {
  readonly port: MessagePort
  readonly mailbox: SharedArrayBuffer
  readonly network: NetworkSettings
}

/** The mailbox size: enough for the messages of a few thousand short locks between two polls. */
const mailboxBytes = 512 * 1024

export function workerLeaseManager(renewal: RenewalOptions, credentials = noCredentials): LeaseManager {
  const sources = threadPrograms()
  const failedToStart = (error: unknown): void => {
    sources.shift()
    if (sources.length > 0) return
    const why = error instanceof Error ? error.message : String(error)
    warn(
      `no thread could be started to renew locks (${why}): the current thread renews them, and loses them if it is blocked`,
    )
  }
  const connect = (events: LinkEvents): RenewerLink => {
    const options = { credentials, ...renewal }
    try {
      const [source] = sources
      if (source !== undefined) return connectToThread(source, options, { ...events, failedToStart })
    } catch (error) {
      failedToStart(error)
    }
    return connectToThisThread(options, events)
  }
  return new RenewingLeaseManager({
    clock: systemClock,
    setTimer: (delayMs, fire) => {
      const timer = setTimeout(fire, delayMs)
      return { cancel: () => clearTimeout(timer) }
    },
    connect,
    exit: (code) => process.exit(code),
  })
}

/**
 * Lists the sources of the worker's code, a file and an embedded string, in the order in which they are tried. A
 * bundler may have omitted or broken the file. If neither exists, this throws, because the client would otherwise lose
 * its locks whenever its event loop is blocked.
 */
function threadPrograms(): (URL | string)[] {
  // Some bundlers leave `import.meta.url` undefined.
  const here: unknown = import.meta.url
  const hasFile = typeof here === 'string' && existsSync(new URL('./renewal-worker.js', import.meta.url))
  const sources = [
    ...(hasFile ? [new URL('./renewal-worker.js', import.meta.url)] : []),
    ...(workerText === null ? [] : [workerText]),
  ]
  if (sources.length > 0) return sources
  throw new Error(
    'holdfast/client renews locks in a worker thread, and the file of that thread, renewal-worker.js, is missing: tell your ' +
      'bundler not to bundle holdfast (esbuild: --external:holdfast, webpack: externals, Next.js: serverExternalPackages)',
  )
}

function warn(text: string): void {
  process.emitWarning(text, 'HoldfastWarning')
}

function connectToThisThread(options: ThreadOptions, events: LinkEvents): RenewerLink {
  const exchanges = new Transports(systemTransportDeps(options.credentials))
  const link = renewInThisThread(options, renewingProcess(exchanges), events)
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

function connectToThread(source: URL | string, options: ThreadOptions, events: ThreadEvents): RenewerLink {
  const { port1, port2 } = new MessageChannel()
  const mailbox = openMailbox(mailboxBytes)
  const network = networkSettings({ isSecure: options.endpoints.some((endpoint) => endpoint.startsWith('https:')) })
  const workerData: WorkerData = { ...options, port: port2, mailbox: mailbox.memory, network }
  const worker = new Worker(source, {
    eval: typeof source === 'string',
    name: 'holdfast renewals',
    workerData,
    transferList: [port2],
    // Do not pass this process's flags, such as loaders or the inspector, to the thread.
    execArgv: [],
    env: { ...process.env, NODE_OPTIONS: '' },
    // The thread prints nothing. Without these options Node.js would open this process's stdout for it, which makes a
    // pipe non-blocking for every process that shares it.
    stdout: true,
    stderr: true,
  })
  worker.unref()
  let hasStarted = false
  let isOver = false
  let isFull = false
  const broke = (tell: () => void): void => {
    if (isOver) return
    isOver = true
    port1.close()
    tell()
    events.crashed()
  }
  const ended = (why: string): void =>
    broke(() => warn(`the thread that renews locks ended (${why}); starting another`))
  // Wait for a message instead of `online`, which fires before the thread has loaded its modules. Loading can fail if
  // they are inside an archive or a deployment has replaced them.
  worker.once('message', () => (hasStarted = true))
  worker.on('error', (error) => (hasStarted ? ended(error.message) : broke(() => events.failedToStart(error))))
  worker.on('exit', (code) => ended(`exit code ${code}`))
  port1.on('message', (message: FromRenewer) => events.received(message))
  port1.unref()
  return {
    post: (message) => {
      // Once the mailbox has overflowed, all messages use the port. The thread drains the mailbox first, which
      // preserves their order.
      isFull ||= !mailbox.put(JSON.stringify(message))
      if (isFull) port1.postMessage(message)
      else if (mailbox.needsWakeUp()) port1.postMessage(wakeUp)
    },
    receive: () => {
      const received: { readonly message: FromRenewer } | undefined = receiveMessageOnPort(port1)
      return received?.message
    },
    close: async () => {
      if (isOver) return
      isOver = true
      port1.close()
      await worker.terminate()
    },
  }
}
