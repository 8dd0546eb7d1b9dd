import type { ExchangeResponse } from '../calls/exchange.ts'
import type { FromRenewer, ToRenewer } from './renewer-messages.ts'

/** An output of the renewal state machine, which the renewer performs. */
export type Action =
  | {
      readonly kind: 'send'
      readonly renewal: number
      readonly endpoint: string
      readonly path: string
      readonly body: unknown
      readonly timeoutMs: number
    }
  /** Abort this renewal request: send no more of it, and ignore its response. */
  | { readonly kind: 'cancel'; readonly renewal: number }
  | { readonly kind: 'tell'; readonly message: FromRenewer }
  /** Kill this process with SIGKILL. */
  | { readonly kind: 'kill' }
  | { readonly kind: 'sleep'; readonly forMs: number }

/** An input of the renewal state machine. */
export type RenewalEvent =
  | ToRenewer
  | { readonly kind: 'answered'; readonly renewal: number; readonly response: NodeResponse }
  | { readonly kind: 'failed'; readonly renewal: number; readonly failure: RenewalFailure }

/** A response with the headers that name the cluster and its leader. */
export type NodeResponse = Omit<ExchangeResponse, 'retryAfterMs'>

export interface RenewalFailure {
  readonly why: string
  /** Whether an idle keep-alive connection turned out to be closed, which does not mean that the endpoint is down. */
  readonly wasStale: boolean
}
