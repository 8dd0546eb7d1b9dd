// Implements `runInSession`, a campaign in which each term has a new session and, optionally, its member lock. This file
// opens and joins, and session-term.ts runs the work of one term.
import { escapeControls } from '../../base/printable-json.ts'
import type { ClientContext } from '../leases/context.ts'
import type { HeldLock } from '../leases/lock.ts'
import { retry } from '../runtime/backoff.ts'
import { sleep, Stopper } from '../runtime/stop-signal.ts'
import type { StopSignal } from '../runtime/stop-signal.ts'
import { categoryOf } from '../types/errors.ts'
import type { RunInSessionOptions, SessionWork } from '../types/groups.ts'
import { SessionTerm } from './session-term.ts'
import type { JoinedSession } from './session-term.ts'
import { HeldSession } from './session.ts'
import { superviseCampaign } from './supervisor.ts'

/** Even the first delay has jitter, because a whole fleet loses its sessions at once. */
const lossBackoff = { firstMs: 250, maxMs: 4000 }
/** How long a process waits for its member lock before it says so. */
const silentWaitMs = 1000

/** Resolves when the work returns while its session is live. It also ends as `superviseCampaign` describes. */
export function runInSession(context: ClientContext, work: SessionWork, options: RunInSessionOptions): Promise<void> {
  const { signal, onError, member } = options
  const joining = member === undefined ? 'open a session' : `join as ${member}`
  return superviseCampaign<JoinedSession>(context, { signal, onError, subject: 'runInSession()' }, (supervisor) => ({
    lossBackoff,
    enter: (stop) => join(context, options, stop),
    serve: (joined) => new SessionTerm(context, joined, supervisor).run(work),
    onError: (error) => supervisor.reportError(`this client cannot ${joining}, and keeps trying`, error),
  }))
}

/** Waits through any outage. A session that ends during the wait has protected no work, so it is replaced in silence. */
async function join(context: ClientContext, options: RunInSessionOptions, signal: StopSignal): Promise<JoinedSession> {
  const { member: name, metadata, ...sessionOptions } = options
  const settings = { ...sessionOptions, signal, timeoutMs: Infinity, startsWaiting: name !== undefined }
  const open = (): Promise<HeldSession> =>
    HeldSession.open(context, settings, (session) => context.resources.add(session))
  if (name === undefined) return { session: await open(), member: null }

  const notice = new WaitNotice(context, name)
  const shouldRetry = (error: unknown): boolean => categoryOf(error) === 'ended'
  try {
    return await retry(context.environment, { backoff: lossBackoff, signal, shouldRetry }, async () => {
      const session = await open()
      const request = { metadata, signal, waitMs: Infinity, onQueued: () => notice.start(session) }
      const member: HeldLock = await session.take(name, request).catch((error: unknown) => {
        session.closeInBackground()
        throw error
      })
      return { session, member }
    })
  } finally {
    notice.cancel()
  }
}

/** Says once why a process waits for its member lock. The usual cause is a second process with the same name. */
class WaitNotice {
  readonly #context: ClientContext
  readonly #lock: string
  readonly #canceled = new Stopper()
  /** The ID of the session that waits; null until a request is queued. */
  #session: string | null = null

  constructor(context: ClientContext, lock: string) {
    this.#context = context
    this.#lock = lock
  }

  start({ id }: HeldSession): void {
    if (this.#session === null) void this.#report()
    this.#session = id
  }

  cancel(): void {
    this.#canceled.stop()
  }

  async #report(): Promise<void> {
    const { environment, operations, options } = this.#context
    const lock = this.#lock
    const signal = this.#canceled
    // The read fails if the caller may not see the holder.
    const status = await sleep(environment, { delayMs: silentWaitMs, signal })
      .then(() => operations.lock(lock, { signal }))
      .catch(() => null)
    const holder = status?.holders.find(({ mode }) => mode !== 'resting')
    if (signal.aborted || holder?.session === this.#session) return
    const heldBy = holder === undefined ? '' : `, which ${escapeControls(holder.owner ?? 'another client')} holds`
    options.onTrouble({ kind: 'waits_to_join', message: `waiting to join as ${lock}${heldBy}`, lock })
  }
}
