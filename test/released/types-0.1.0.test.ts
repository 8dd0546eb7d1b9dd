// Uses the public types as programs written for release 0.1.0 do. The main check is that this file compiles.
import t from 'tap'
import { HoldfastError, LockClient } from '../../src/client/index.ts'
import type { ClientOptions, Lock, Work } from '../../src/client/index.ts'

class OurLock implements Lock {
  readonly name = 'x'
  readonly token = 1
  readonly sequence = 1
  readonly signal = new AbortController().signal
  remainingMs = (): number => 1
  assertHeld = (): void => {}
  release = async (): Promise<void> => {}
  async [Symbol.asyncDispose](): Promise<void> {}
}

class OurClient extends LockClient {
  readonly count: number

  constructor(options: ClientOptions) {
    super(options)
    this.count = options.endpoints.length
  }
}

type Options = ConstructorParameters<typeof OurClient>[0]

t.test('code written against the types of 0.1.0 still compiles and works', async (t) => {
  const options: Options = { endpoints: ['http://127.0.0.1:1'] }
  const work: Work<number> = ({ token, lock }) => token + lock.sequence
  const lock: Lock = new OurLock()
  t.equal(await work({ lock, token: lock.token, signal: lock.signal }), 2)
  await using client = new OurClient({ ...options, onLost: 'kill' })
  t.equal(client.count, options.endpoints.length)
  const error: HoldfastError = new HoldfastError('lock_held', 'busy', { details: { queueLength: 1 } })
  t.equal(error.code === 'lock_held' && error.details.queueLength, 1)
})
