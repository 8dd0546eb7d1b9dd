// Creates Redis keys on an in-process node, for tests of how the native API shows them.
import { noCredential } from '../../../src/access/access.ts'
import { assert } from '../../../src/base/assert.ts'
import type { ServedNode } from '../../../src/node/node-interface.ts'
import type { TransactionResult } from '../../../src/service/redis/key-transaction.ts'
import { Service } from '../../../src/service/service.ts'
import { createLog } from '../../../src/telemetry/log.ts'
import { keyServiceOf } from '../../support/key-service.ts'

export const keyValue = 'the-secret-value'

export async function createKey(node: ServedNode, name: string, ttlMs: number): Promise<void> {
  const service = new Service(node, { log: createLog('n1', 'silent') })
  const caller = { credential: noCredential, address: null }
  const { kind } = await new Promise<TransactionResult<void>>((done) =>
    keyServiceOf(service).transact(caller, { owner: 'worker' }, (keys) => keys.set(name, keyValue, ttlMs), done),
  )
  assert(kind === 'done', 'the key is created')
}
