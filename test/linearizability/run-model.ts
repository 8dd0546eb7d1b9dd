// The sequential model of one run of a job. Attempts are numbered consecutively up to a limit, only the latest attempt
// can finish the run, and a run that is done gets no further attempts. The lock's own model (lock-model.ts) checks that
// attempts do not overlap.
import type { Model } from './checker.ts'

export type RunAction =
  /** `token` and `number` are null if the acquire got no response. */
  | { readonly kind: 'attempt'; readonly token: number | null; readonly number: number | null }
  | { readonly kind: 'finish'; readonly token: number; readonly outcome: 'done' | 'failed' }
  /** `token` is the token of the last attempt, as reported in the rejection. */
  | { readonly kind: 'refused'; readonly code: 'already_done' | 'attempts_exhausted'; readonly token: number }
  | { readonly kind: 'forget' }

interface RunState {
  readonly attempts: number
  /** The token of the last attempt; null if no client has seen it. */
  readonly token: number | null
  /** Null while the last attempt may still be in progress. */
  readonly outcome: 'done' | 'failed' | null
}

const initial: RunState = { attempts: 0, token: null, outcome: 'failed' }

export function runModel(maxAttempts: number): Model<RunState, RunAction> {
  return {
    initial,
    step(state, action) {
      const { attempts, token, outcome } = state
      const isExhausted = outcome !== 'done' && attempts >= maxAttempts
      switch (action.kind) {
        case 'attempt': {
          const isNext = outcome !== 'done' && !isExhausted && (action.number ?? attempts + 1) === attempts + 1
          return isNext ? [{ attempts: attempts + 1, token: action.token, outcome: null }] : []
        }
        case 'finish':
          return token === action.token && outcome === null ? [{ attempts, token, outcome: action.outcome }] : []
        case 'refused': {
          const isSo = action.code === 'already_done' ? outcome === 'done' : isExhausted
          return isSo && (token ?? action.token) === action.token ? [state] : []
        }
        case 'forget':
          return outcome === null ? [initial, state] : [initial]
      }
    },
    keyOf: ({ attempts, token, outcome }) => `${attempts} ${token} ${outcome}`,
  }
}
