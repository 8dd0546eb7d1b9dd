// Calls the service as a transport other than HTTP would.
import t from 'tap'
import { Access, noCredential } from '../../../src/access/access.ts'
import type { Result } from '../../../src/service/core/responder.ts'
import * as operations from '../../../src/service/operations/index.ts'
import type { Operation } from '../../../src/service/operations/operation.ts'
import { Service } from '../../../src/service/service.ts'
import { createLog } from '../../../src/telemetry/log.ts'
import { startOneMember } from '../../support/http/one-member.ts'

const member = await startOneMember()
t.teardown(() => member[Symbol.asyncDispose]())

function connect(access?: Access) {
  const audited: object[] = []
  const log = createLog('n1', 'silent')
  const service = new Service(member.node, { log, access, audit: (line) => void audited.push(JSON.parse(line)) })
  t.teardown(() => service.close())
  const call = (operation: Operation, params: object, body: object) =>
    new Promise<Result | 'failed'>((resolve) =>
      service.run(
        operation,
        { credential: noCredential, address: null },
        { params, query: {}, body },
        {
          isOpen: true,
          hasFailed: false,
          whenGone: () => {},
          queued: () => {},
          respond: resolve,
          fail: () => resolve('failed'),
          openStream: () => {
            throw new Error('no stream is expected')
          },
        },
      ),
    )
  return { call, audited }
}

t.test('a call reaches the lock table without HTTP', async (t) => {
  const { call } = connect()
  t.match(await call(operations.acquireLock, { lock: 'a' }, {}), { status: 'ok', body: { lock: 'a', token: Number } })
  t.match(await call(operations.acquireLock, { lock: 'a' }, {}), { problem: { code: 'lock_held' } })
})

t.test('a name that would not survive the log is rejected', async (t) => {
  const rejected = await connect().call(operations.acquireLock, { lock: '\ufeffa' }, {})
  t.match(rejected, { problem: { code: 'invalid_request', field: 'lock' } })
})

t.test('a caller without a key is denied and audited', async (t) => {
  const file = { identities: {}, issuers: {} }
  const { call, audited } = connect(new Access('require', file, { directory: '.', now: Date.now, report: () => {} }))
  t.match(await call(operations.acquireLock, { lock: 'b' }, {}), { problem: { code: 'unauthenticated' } })
  t.match(audited, [{ act: 'acquireLock', object: { lock: 'b' }, outcome: 'unauthenticated' }])
})

t.test('an operator action that fails with a bug is still audited', async (t) => {
  const { call, audited } = connect()
  const throws = () => {
    throw new Error('a bug')
  }
  for (const run of [throws, async () => throws()])
    t.equal(await call({ ...operations.transferLeadership, run }, {}, {}), 'failed')
  t.match(audited, [{ outcome: 'internal' }, { outcome: 'internal' }])
})
