// The lease manager of a real process. Leases are renewed in a worker thread, so a blocked event loop in this one does
// not delay them. The thread starts when something is first held, and needs no help from this thread's event loop to
// begin. If it breaks (it may run out of memory), another takes its place and is told of everything that is held. If
// none can be started (the program's start folder is gone, or Node.js may not create threads), this thread renews the
// leases itself.
import { existsSync } from 'node:fs'
import { MessageChannel, receiveMessageOnPort, Worker } from 'node:worker_threads'
import type { MessagePort } from 'node:worker_threads'
import { systemClock } from '../shared/clock.ts'
import { Exchanges, processParts } from '../calls/exchanges.ts'
import type { FromRenewer } from './renewer-messages.ts'
import { renewInThisThread } from './same-thread-renewal.ts'
import { packed, wakeUp } from './packed-messages.ts'
import { RenewingLeaseManager } from './lease-manager.ts'
import type { LeaseManager, RenewalOptions, LinkEvents, RenewerLink } from './lease-manager.ts'
import { openMailbox } from './mailbox.ts'
import { networkSettings } from './network-settings.ts'
import type { NetworkSettings } from './network-settings.ts'
import { renewingProcess } from './renewing-process.ts'
import { workerText } from './worker-text.ts'
import { noCredentials } from '../shared/credentials.ts'
import type { CredentialSources } from '../shared/credentials.ts'

interface RenewerSetup extends RenewalOptions {
  readonly credentials: CredentialSources
}

/** The `workerData` of the thread. */
export interface WorkerData extends RenewerSetup {
  readonly port: MessagePort
  readonly mailbox: SharedArrayBuffer
  readonly network: NetworkSettings
}

/** Room for what a few thousand short locks write between two looks of the other thread. */
const mailboxBytes = 512 * 1024

export function workerLeaseManager(renewal: RenewalOptions, credentials = noCredentials): LeaseManager {
  const programs = threadPrograms()
  const neverBegan = (error: unknown): void => {
    programs.shift()
    if (programs.length > 0) return
    const why = error instanceof Error ? error.message : String(error)
    warn(
      `no thread could be started to renew locks (${why}): the current thread renews them, and loses them if it is blocked`,
    )
  }
  const connect = (events: LinkEvents): RenewerLink => {
    const options = { credentials, ...renewal }
    try {
      const [program] = programs
      if (program !== undefined) return connectToThread(program, options, { ...events, neverBegan })
    } catch (error) {
      neverBegan(error)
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
 * The program of the thread, as a file or as a text, in the order in which they are tried. A bundler may have left out
 * the file, or changed it so that it does not run. Without either, a client would lose its locks whenever its event
 * loop is blocked, so it fails at once instead.
 */
function threadPrograms(): (URL | string)[] {
  // Some bundlers make it undefined.
  const here: unknown = import.meta.url
  const hasFile = typeof here === 'string' && existsSync(new URL('./renewal-worker.js', import.meta.url))
  const programs = [
    ...(hasFile ? [new URL('./renewal-worker.js', import.meta.url)] : []),
    ...(workerText === null ? [] : [workerText]),
  ]
  if (programs.length > 0) return programs
  throw new Error(
    'holdfast/client renews locks in a worker thread, and the file of that thread, renewal-worker.js, is missing: tell your ' +
      'bundler not to bundle holdfast (esbuild: --external:holdfast, webpack: externals, Next.js: serverExternalPackages)',
  )
}

function warn(text: string): void {
  process.emitWarning(text, 'HoldfastWarning')
}

function connectToThisThread(options: RenewerSetup, events: LinkEvents): RenewerLink {
  const exchanges = new Exchanges(processParts(options.credentials))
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
  /** No thread can be started, so there is no use in trying again; `broke` comes next. */
  neverBegan(error: unknown): void
}

function connectToThread(program: URL | string, options: RenewerSetup, events: ThreadEvents): RenewerLink {
  const { port1, port2 } = new MessageChannel()
  const mailbox = openMailbox(mailboxBytes)
  const network = networkSettings({ isSecure: options.endpoints.some((endpoint) => endpoint.startsWith('https:')) })
  const workerData: WorkerData = { ...options, port: port2, mailbox: mailbox.memory, network }
  const worker = new Worker(program, {
    eval: typeof program === 'string',
    name: 'holdfast renewals',
    workerData,
    transferList: [port2],
    // The flags of this process are not meant for the thread: no loaders, no inspector.
    execArgv: [],
    env: { ...process.env, NODE_OPTIONS: '' },
    // It prints nothing. Otherwise Node.js would open our own output for it, which makes a pipe non-blocking for
    // everybody who shares it.
    stdout: true,
    stderr: true,
  })
  worker.unref()
  let hasBegun = false
  let isOver = false
  let isFull = false
  const broke = (tell: () => void): void => {
    if (isOver) return
    isOver = true
    port1.close()
    tell()
    events.broke()
  }
  const ended = (why: string): void =>
    broke(() => warn(`the thread that renews locks ended (${why}); starting another`))
  // We do not use `online`, because it comes before the thread has found its files. These may be inside an archive, or
  // may have been replaced by a deployment.
  worker.once('message', () => (hasBegun = true))
  worker.on('error', (error) => (hasBegun ? ended(error.message) : broke(() => events.neverBegan(error))))
  worker.on('exit', (code) => ended(`exit code ${code}`))
  port1.on('message', (message: FromRenewer) => events.received(message))
  port1.unref()
  return {
    post: (message) => {
      // Once the mailbox has been full, everything goes through the port. The thread reads the mailbox first, so the
      // order is kept.
      isFull ||= !mailbox.put(JSON.stringify(packed(message)))
      if (isFull) port1.postMessage(packed(message))
      else if (mailbox.isToBeWoken()) port1.postMessage(wakeUp)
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
