// Tests heartbeats at a node that has no time or no room for more than their renewals.
import t from 'tap'
import type { Test } from 'tap'
import type { CallRequest } from '../../../src/node/calls/calls.ts'
import { Service } from '../../../src/service/service.ts'
import { buildServer } from '../../../src/http/server.ts'
import { createLog } from '../../../src/telemetry/log.ts'
import { eventually, openSession, post } from '../../support/http/calling.ts'
import { startOneMember } from '../../support/http/one-member.ts'

/** Starts a worker that runs one partition. The test decides when the response stops waiting for the plan. */
async function startWorker(t: Test) {
  const member = await startOneMember()
  const timers: { delayMs: number; fire: () => void }[] = []
  const after = (delayMs: number, fire: () => void): void => void timers.push({ delayMs, fire })
  const service = new Service(member.node, { log: createLog('n1', 'silent'), after })
  const app = await buildServer(service, { allowedOrigins: [] })
  t.teardown(() => member[Symbol.asyncDispose]().then(() => app.close()))
  const session = await openSession(app, { ttlMs: 600_000 })
  const beat = (body: object) => post(app, '/v1/partitions/orders/heartbeat', { session, ...body })
  const token: number = await eventually(
    async () => Object((await beat({ count: 1 })).body['partitions'])[0]?.token ?? null,
  )
  const beatLate = async (body: object) => {
    timers.length = 0
    const answer = beat({ running: [token], ...body })
    const timer = await eventually(() => timers[0] ?? null)
    timer.fire()
    return { waitedMs: timer.delayMs, ...(await answer).body }
  }
  const replica = member.node.replica
  if (replica === null) throw new Error('the node has no replica')
  return {
    service,
    replica,
    beatLate,
    renewed: { waitedMs: 500, partitions: [{ token, action: 'run', validForMs: /^59/ }] },
  }
}

t.test('L5 a heartbeat extends what its worker runs while the plan waits for a time slice', async (t) => {
  const { service, replica, beatLate, renewed } = await startWorker(t)
  const waiting: ((isOverdue: boolean) => void)[] = []
  // The request itself starts at once, as an urgent one does.
  service.slice.mayStart = () => service.planningSessions.size === waiting.length
  service.slice.wait = (isUrgent, start) => void (isUrgent || waiting.push(start))
  for (let beat = 0; beat < 3; beat++) t.match(await beatLate({ count: 2 }), renewed)
  t.same([waiting.length, replica.table.held, service.reads.pools.reads.total], [1, 2, 1])
  waiting[0]?.(false)
  await eventually(() => (replica.table.held === 3 && service.reads.pools.reads.total === 0) || null)
})

t.test('L5 the heartbeats of a session have a bounded number of commands in the work window', async (t) => {
  const { replica, beatLate, renewed } = await startWorker(t)
  const call = replica.call.bind(replica)
  const waiting: CallRequest[] = []
  replica.call = (request) => (request.command.kind === 'acquire' ? (waiting.push(request), () => {}) : call(request))
  for (let beat = 0; beat < 3; beat++) t.match(await beatLate({ count: 1000 }), renewed)
  t.equal(waiting.length, 128)

  for (const request of waiting.splice(0)) request.respond({ kind: 'notDone', code: 'overloaded' })
  t.match(await beatLate({ count: 1000 }), { errors: [], warnings: [], ...renewed })
  t.equal(waiting.length, 128, 'the next heartbeat repeats what was rejected')
})
