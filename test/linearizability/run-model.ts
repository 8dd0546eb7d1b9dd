// One run of a job, as seen by clients that ask for it one after the other: attempts are counted one by one up to their
// limit, only the newest can finish the run, and nobody makes one after that. That no two attempts overlap is a matter
// of their lock (lock-model.ts).
import type { Model } from './checker.ts'

export type RunAction =
  /** Token and number are null if the acquire was not answered. */
  | { readonly kind: 'attempt'; readonly token: number | null; readonly number: number | null }
  | { readonly kind: 'finish'; readonly token: number; readonly outcome: 'done' | 'failed' }
  /** `token`: of the last attempt, as the refusal says. */
  | { readonly kind: 'refused'; readonly code: 'already_done' | 'attempts_exhausted'; readonly token: number }
  | { readonly kind: 'forget' }

interface RunState {
  readonly attempts: number
  /** Of the last attempt; null if nobody knows it. */
  readonly token: number | null
  /** Null while the last attempt may still be under way. */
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
