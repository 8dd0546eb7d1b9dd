// The messages to the renewing thread, as they go through its mailbox or its port. They are flat, because copying an
// object costs time for every name in it. Measured at the port: a `hold` takes 5.5 us as an object and 1.6 us as a
// list, a `forget` 1.8 and 0.6 us.
import type { RenewalHint } from '../calls/calls-connection.ts'
import type { LeaseName, ToRenewer } from './renewer-messages.ts'
import type { OnLost } from '../shared/types.ts'

export type Packed =
  /** Forget this lease. */
  | number
  /** The endpoints belong to this cluster now. */
  | string
  | readonly [
      id: number,
      /** 0 for a session. */
      token: number,
      lockOrSession: string,
      ttlMs: number,
      sentAtMonotonicMs: number,
      sentSinceBootMs: number | null,
      validForMs: number,
      onLost: OnLost,
    ]
  /** This lease was given up. */
  | readonly [id: number]
  /** This lease is to run out. */
  | readonly [id: number, runsOut: true]
  | RenewalHint

/** Means nothing by itself: it wakes the thread to read its mailbox. */
export const wakeUp: Packed = 0

export function packed(message: ToRenewer): Packed {
  switch (message.kind) {
    case 'forget':
      return message.id
    case 'givenUp':
      return [message.id]
    case 'moved':
      return message.cluster
    case 'hint':
      return message.hint
    case 'runOut':
      return [message.id, true]
    case 'hold': {
      const { id, what, ttlMs, valid, onLost } = message.lease
      const { from, ms } = valid
      const [token, name] = what.kind === 'lock' ? [what.token, what.lock] : [0, what.session]
      return [id, token, name, ttlMs, from.monotonicMs, from.sinceBootMs, ms, onLost]
    }
  }
}

export function unpacked(message: Packed): ToRenewer {
  if (typeof message === 'number') return { kind: 'forget', id: message }
  if (typeof message === 'string') return { kind: 'moved', cluster: message }
  if ('tokens' in message) return { kind: 'hint', hint: message }
  if (message.length === 1) return { kind: 'givenUp', id: message[0] }
  if (message.length === 2) return { kind: 'runOut', id: message[0] }
  const [id, token, name, ttlMs, monotonicMs, sinceBootMs, ms, onLost] = message
  const what: LeaseName = token === 0 ? { kind: 'session', session: name } : { kind: 'lock', lock: name, token }
  return { kind: 'hold', lease: { id, what, ttlMs, valid: { from: { monotonicMs, sinceBootMs }, ms }, onLost } }
}
