// The campaign loop, which `lead`, `elect`, `partitions`, `runInSession` and `holdfast elect` share: queue, serve a term, and
// queue again when the term has ended. No failure is silent, and no failure causes a busy loop.
import { backoffMs, retry } from '../runtime/backoff.ts'
import type { Backoff } from '../runtime/backoff.ts'
import { elapsedMs } from '../runtime/clock.ts'
import type { Time } from '../runtime/clock.ts'
import { isHoldfastError, isPermanent } from '../types/errors.ts'
import { sleep } from '../runtime/stop-signal.ts'
import type { StopSignal } from '../runtime/stop-signal.ts'
import type { ElectOptions } from '../types/locks.ts'
import type { CallerSignal, Scope } from '../leases/scope.ts'

export interface CampaignContext {
  readonly environment: Time & { random(): number }
  /** The campaign stops when this scope ends. */
  readonly scope: Scope
}

/** `lost` and `failed` make the candidate campaign again, the latter after a backoff. `finished` ends the campaign. */
export type TermEnd = 'finished' | 'lost' | 'failed'

export interface Campaign<Term> {
  /** Stops the campaign. A term in progress must react to it by itself. */
  readonly signal: CallerSignal | undefined
  /** The delay after a lost term. A term that lasts longer than the maximum resets it. Default: no delay. */
  readonly lossBackoff?: Backoff
  /** Waits until a term starts. */
  enter(signal: StopSignal): Promise<Term>
  /** Resolves when the term has ended. If it rejects, so does the campaign. */
  serve(term: Term): Promise<TermEnd>
  /**
   * Receives a failure of `enter` that will be retried, such as a denial, unless it has the same code as the previous
   * one. If it throws, the campaign rejects.
   */
  onError(error: unknown): void
}

const enterBackoff = { firstMs: 100, maxMs: 5000 }
/** The delay after a failed term. A term that lasts longer than the maximum resets it. */
const termBackoff = { firstMs: 1000, maxMs: 32_000 }

/** Resolves when a term has finished or the campaign was stopped. Rejects with an error that no retry can fix. */
export async function runCampaign<Term>(context: CampaignContext, campaign: Campaign<Term>): Promise<void> {
  const { environment, scope } = context
  const isStopped = (): boolean => scope.hasEnded || campaign.signal?.aborted === true
  const { lossBackoff } = campaign
  // Half of each delay is fixed, so that work is never restarted at once.
  const jitter = (): number => 0.5 + environment.random() / 2
  for (let delayMs = 0, failures = 0, losses = 0; !isStopped();) {
    let term: Term
    try {
      term = await enterAfter(delayMs, context, campaign)
    } catch (error) {
      if (isStopped()) return
      throw error
    }
    const from = environment.clock.now()
    const end = await campaign.serve(term)
    if (end === 'finished') return
    const termMs = elapsedMs({ from, to: environment.clock.now() })
    if (termMs > termBackoff.maxMs) failures = 0
    if (termMs > (lossBackoff?.maxMs ?? 0)) losses = 0
    if (end === 'failed') delayMs = backoffMs(termBackoff, failures++, jitter())
    else delayMs = lossBackoff === undefined ? 0 : backoffMs(lossBackoff, losses++, jitter())
  }
}

function enterAfter<Term>(
  delayMs: number,
  { environment, scope }: CampaignContext,
  campaign: Campaign<Term>,
): Promise<Term> {
  let lastCode: string | null = null
  return scope.run(campaign.signal, async (signal) => {
    const shouldRetry = (error: unknown): boolean => {
      if (signal.aborted || !isHoldfastError(error) || isPermanent(error)) return false
      if (error.code !== lastCode) campaign.onError(error)
      lastCode = error.code
      return true
    }
    if (delayMs > 0) await sleep(environment, { delayMs, signal })
    return retry(environment, { backoff: enterBackoff, signal, shouldRetry }, () => campaign.enter(signal))
  })
}

/** Stores the leader's value in the `value` field of the lock metadata. */
export function leaderMetadata({ value, metadata }: Pick<ElectOptions, 'value' | 'metadata'>): Record<string, unknown> {
  return { ...metadata, value: value ?? metadata?.['value'] ?? null }
}

export function campaignFailed(name: string): string {
  return `this client cannot campaign in the election ${name}, and keeps trying`
}
