// A read of one lock, job or request is limited and paced like a list if its response is large, and only then (L5).
import t from 'tap'
import * as operations from '../../../src/service/operations/index.ts'
import type { Operation } from '../../../src/service/operations/operation.ts'
import { noCredential } from '../../../src/access/access.ts'
import { Service } from '../../../src/service/service.ts'
import { createLog } from '../../../src/telemetry/log.ts'
import { startOneMember } from '../../support/http/one-member.ts'

const member = await startOneMember()
const service = new Service(member.node, { log: createLog('n1', 'silent') })
t.teardown(async () => {
  service.close()
  await member[Symbol.asyncDispose]()
})

type Call = readonly [Operation, { readonly params?: object; readonly query?: object; readonly body?: object }]

/** Resolves with the code of an error, or with the body of a success. */
function run(...[operation, parts]: Call): Promise<string | Readonly<Record<string, unknown>>> {
  return new Promise((resolve, fail) => {
    const input = { params: {}, query: {}, body: {}, ...parts }
    service.run(operation, { credential: noCredential, address: null }, input, {
      isOpen: true,
      hasFailed: false,
      whenGone: () => {},
      queued: () => {},
      respond: (result) => resolve('problem' in result ? result.problem.code : Object(result.body)),
      fail,
      openStream: () => {
        throw new Error('these calls have no stream')
      },
    })
  })
}

const times = <Result>(count: number, call: (index: number) => Promise<Result>): Promise<Result[]> =>
  Promise.all(Array.from({ length: count }, (_, index) => call(index)))
const acquire = (lock: string, body: object) =>
  run(operations.acquireLock, { params: { lock }, body: { ttlMs: 3_600_000, ...body } })

const metadata = { text: 'x'.repeat(4000) }
const label = '€'.repeat(256)
const requestId = 'a-waiting-multi-lock'

await times(100, () => acquire('ordinary', { mode: 'shared', owner: 'web-1:4711' }))
await times(300, () => acquire('crowded', { mode: 'shared' }))
for (const lock of ['verbose', 'verbose-too']) await times(20, () => acquire(lock, { mode: 'shared', metadata }))
const { session } = Object(await run(operations.openSession, { body: { ttlMs: 3_600_000 } }))
const wait = { session, requestId, waitMs: 3_600_000, pollMs: 0 }
await run(operations.acquireLocks, { body: { locks: ['verbose', 'verbose-too'], ...wait } })
for (let index = 0; index < 40; index++) {
  const { token } = Object(await acquire('job', { once: `run-${index}`, owner: label }))
  await run(operations.releaseLock, { params: { lock: 'job' }, body: { token, outcome: 'failed', cause: label } })
}
await times(50, (index) => run(operations.pause, { body: { scope: `paused-${index}`, reason: label, owner: label } }))

const largeReads: Readonly<Record<string, Call>> = {
  'a lock with many holders': [operations.readLock, { params: { lock: 'crowded' }, query: { limit: '1000' } }],
  'a lock with large metadata': [operations.readLock, { params: { lock: 'verbose' } }],
  'a job with long failures': [operations.readJob, { params: { lock: 'job' } }],
  'a request behind large holders': [
    operations.readRequest,
    { params: { lock: 'verbose', requestId }, query: { session } },
  ],
  'pauses with long reasons': [operations.listPauses, {}],
}

for (const consistency of ['linearizable', 'stale']) {
  const read = ([operation, parts]: Call) => run(operation, { ...parts, query: { consistency, ...parts.query } })

  for (const [name, call] of Object.entries(largeReads)) {
    t.test(`L5 ${consistency} reads of ${name} wait in the queue of long reads`, async (t) => {
      const { pools } = service.reads
      const pacer = member.node.replica?.longReads
      const added = t.capture(Object(pacer), 'add', pacer?.add.bind(pacer))
      const responses = await times(3, () => read(call))
      t.ok(responses.every((response) => typeof response === 'object'))
      t.equal(added().length, 3)
      t.same([pools.reads.total, pools.long_reads.total], [0, 0])
    })
  }

  t.test(`L5 ${consistency} reads of ordinary locks are served while the queue of long reads is full`, async (t) => {
    let isBlocked = true
    for (let count = 0; count < 100; count++) member.node.replica?.longReads.add(() => isBlocked)
    const small: Call = [operations.readLock, { params: { lock: 'ordinary' }, query: { limit: '1000' } }]
    for (const response of await times(110, () => read(small))) t.match(response, { holders: { length: 100 } })
    for (const [name, call] of Object.entries(largeReads)) t.equal(await read(call), 'overloaded', name)
    isBlocked = false
    member.node.replica?.longReads.flush()
    t.same([service.reads.pools.reads.total, service.reads.pools.long_reads.total], [0, 0])
  })
}

t.test('a read that has become long returns its whole page', async (t) => {
  const lock = await run(operations.readLock, { params: { lock: 'crowded' }, query: { limit: '1000' } })
  t.match(lock, { holders: { length: 300 }, cursor: null })
})
