// The entry point for calls on Redis keys. They cannot be operations, because a script decides which keys it uses while
// it runs. Only a node with a Redis port has this service.
import { assert } from '../../base/assert.ts'
import type { Caller } from '../auth/authorizer.ts'
import type { Backend } from '../operations/operation.ts'
import { KeyQueues } from './key-queues.ts'
import { KeyTransaction } from './key-transaction.ts'
import type {
  CommandWindow,
  KeyContext,
  Keys,
  TransactionOptions,
  TransactionResult,
  WatchResult,
} from './key-transaction.ts'

export interface KeyServiceOptions {
  /** Rejects transactions that would leave a key without a TTL. Default: false. */
  readonly requiresKeyTtl?: boolean
}

export class KeyService {
  readonly #context: KeyContext

  constructor(backend: Backend, { requiresKeyTtl = false }: KeyServiceOptions = {}) {
    const meter = backend.metrics.meter('key_transaction')
    this.#context = { backend, meter, queues: new KeyQueues(), requiresTtl: requiresKeyTtl }
  }

  /**
   * Runs `body` as one linearizable transaction on Redis keys. It may run several times, so it must have no other
   * effects. `done` is called once, possibly before this method returns. The returned function cancels the call: `done`
   * is not called, and nothing more is submitted. Never throws.
   */
  transact<T>(
    caller: Caller,
    { owner, watched, deletesByName, window }: TransactionOptions,
    body: (keys: Keys) => T,
    done: (result: TransactionResult<T>) => void,
  ): () => void {
    return new KeyTransaction(this.#context, { caller, owner, watched, deletesByName, window, body, done }).begin()
  }

  /** Reads the current state of these keys, for the `watched` option of `transact`. Cancels like `transact`. */
  watchKeys(
    caller: Caller,
    names: readonly string[],
    done: (result: WatchResult) => void,
    window?: CommandWindow,
  ): () => void {
    return new KeyTransaction(this.#context, {
      caller,
      owner: null,
      window,
      body: (draft) => {
        for (const name of names) draft.get(name)
        return draft.steps()
      },
      done: (result) => {
        assert(result.kind === 'done' || result.kind === 'failed', 'a read without watched keys has a known outcome')
        done(result)
      },
    }).begin()
  }
}
