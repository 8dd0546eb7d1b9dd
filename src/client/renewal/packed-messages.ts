// A compact encoding of the messages to the renewal thread. They are flat arrays, because copying an object costs time
// for each property name. Measured at the message port, a `hold` takes 5.5 us as an object and 1.6 us as an array, and
// a `forget` 1.8 and 0.6 us.
import type { RenewalHint } from '../calls/mux-connection.ts'
import type { LeaseName, ToRenewer } from './messages.ts'
import type { OnLost } from '../shared/types.ts'

export type PackedMessage =
  /** `forget`: the lease ID. */
  | number
  /** `moved`: the ID of the new cluster. */
  | string
  | readonly [
      id: number,
      /** The lock's token, or 0 for a session. */
      token: number,
      lockOrSession: string,
      ttlMs: number,
      sentAtMonotonicMs: number,
      sentSinceBootMs: number | null,
      validForMs: number,
      onLost: OnLost,
    ]
  /** `givenUp`: the lease was reported as lost. */
  | readonly [id: number]
  /** `runOut`: the lease is left to expire. */
  | readonly [id: number, runsOut: true]
  | RenewalHint

/** A message without content that wakes the renewal thread to read its mailbox. */
export const wakeUp: PackedMessage = 0

export function pack(message: ToRenewer): PackedMessage {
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

export function unpack(message: PackedMessage): ToRenewer {
  if (typeof message === 'number') return { kind: 'forget', id: message }
  if (typeof message === 'string') return { kind: 'moved', cluster: message }
  if ('tokens' in message) return { kind: 'hint', hint: message }
  if (message.length === 1) return { kind: 'givenUp', id: message[0] }
  if (message.length === 2) return { kind: 'runOut', id: message[0] }
  const [id, token, name, ttlMs, monotonicMs, sinceBootMs, ms, onLost] = message
  const what: LeaseName = token === 0 ? { kind: 'session', session: name } : { kind: 'lock', lock: name, token }
  return { kind: 'hold', lease: { id, what, ttlMs, valid: { from: { monotonicMs, sinceBootMs }, ms }, onLost } }
}
