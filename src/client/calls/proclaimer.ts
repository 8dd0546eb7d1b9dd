// The changes of one holder's metadata, one after the other. Each has a higher revision than all before it, also than
// those whose outcome is unknown, so none of these can undo it later (H59).
import { isHoldfastError } from '../shared/errors.ts'
import { checkMetadata } from '../shared/options.ts'
import type { CallOptions } from '../shared/types.ts'

export interface Proclamation extends CallOptions {
  readonly metadata: Readonly<Record<string, unknown>>
  readonly revision: number
}

export class Proclaimer {
  readonly #send: (proclamation: Proclamation) => Promise<void>
  #revision = 0
  #last: Promise<unknown> = Promise.resolve()

  constructor(send: (proclamation: Proclamation) => Promise<void>) {
    this.#send = send
  }

  async proclaim(given: Proclamation['metadata'], { signal, timeoutMs }: CallOptions): Promise<void> {
    checkMetadata(given)
    // The caller may change its object while this waits for its turn.
    const metadata: Proclamation['metadata'] = JSON.parse(JSON.stringify(given))
    const sendNext = (): Promise<void> => this.#send({ metadata, revision: ++this.#revision, signal, timeoutMs })
    const done = this.#last.then(sendNext).catch((error: unknown) => {
      if (!isHoldfastError(error) || error.code !== 'revision_stale') throw error
      // Another process has used the token, such as the one from which the lock was adopted.
      this.#revision = error.details.revision ?? this.#revision
      return sendNext()
    })
    this.#last = done.catch(() => {})
    return done
  }
}
