// The sequential model of one run of a job. Attempts are numbered consecutively up to a limit, only the latest attempt
// can finish the run, and a run that is done gets no further attempts. The lock's own model (lock-model.ts) checks that
// attempts do not overlap.
import type { Model } from './checker.ts'

export type RunAction =
  /** `token` and `number` are null if the acquire got no response. `mayNotCount`: the grant may end unconfirmed. */
  | {
      readonly kind: 'attempt'
      readonly token: number | null
      readonly number: number | null
      readonly mayNotCount?: boolean
    }
  | { readonly kind: 'finish'; readonly token: number; readonly outcome: 'done' | 'failed' | 'interrupted' }
  /** `token` is the token of the last attempt, as reported in the rejection. */
  | { readonly kind: 'refused'; readonly code: 'already_done' | 'attempts_exhausted'; readonly token: number }
  | { readonly kind: 'forget' }
  /** The history of runs was full. No client sees this, so only a simulation can record it. */
  | { readonly kind: 'evict' }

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
          const begun = { attempts: attempts + 1, token: action.token, outcome: null }
          if (!isNext) return []
          return action.mayNotCount === true ? [begun, state] : [begun]
        }
        case 'finish':
          if (token !== action.token || outcome !== null) return []
          if (action.outcome !== 'interrupted') return [{ attempts, token, outcome: action.outcome }]
          return [{ attempts: maxAttempts === 1 ? attempts : attempts - 1, token, outcome: 'failed' }]
        case 'refused': {
          const isSo = action.code === 'already_done' ? outcome === 'done' : isExhausted
          return isSo && (token ?? action.token) === action.token ? [state] : []
        }
        case 'forget':
          return outcome === null ? [initial, state] : [initial]
        case 'evict':
          return [initial]
      }
    },
    keyOf: ({ attempts, token, outcome }) => `${attempts} ${token} ${outcome}`,
  }
}
