// Tests that a node does not execute the commands that operators may have abandoned. The sockets are real, and the clock
// that detects stalls is virtual.
import { once } from 'node:events'
import { connect } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import type { Test } from 'tap'
import { routes } from '../../../src/http/routes.ts'
import { Stalls } from '../../../src/node/host/stalls.ts'
import { processLoop } from '../../../src/service/core/time-slice.ts'
import { isOperatorCommand } from '../../../src/service/operator-gate.ts'
import { acquire, ask, get, isProblem, post, release, tokenOf } from '../../support/http/calling.ts'
import { override } from '../../support/http/isolatable-node.ts'
import { serve, startOneMember } from '../../support/http/one-member.ts'

const member = await startOneMember()
t.teardown(() => member[Symbol.asyncDispose]())

async function start(t: Test) {
  let now = 0
  const stalls = new Stalls({ now: () => now })
  stalls.observe(now)
  const node = override(member.node, () => ({ stalls }))
  const app = await serve(node, undefined, null, { loop: { ...processLoop, now: () => now } })
  t.teardown(() => app.close())
  const stall = async (seconds: number): Promise<void> => {
    // The current time slice must end first, because an injected request has no socket with which to wait for the next.
    await nextTurn()
    now += seconds * 1000
  }
  const run = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds; second++) {
      await stall(1)
      stalls.observe(now)
    }
  }
  return { app, stall, run }
}

t.test('a command whose caller has already disconnected is not executed', async (t) => {
  const { app } = await start(t)
  tokenOf(await acquire(app, 'closed', { ttlMs: 600_000 }))
  const { port } = new URL(await app.listen({ host: '127.0.0.1', port: 0 }))
  const socket = connect(Number(port), '127.0.0.1')
  await once(socket, 'connect')
  socket.write('POST /v1/locks/closed/break HTTP/1.1\r\nHost: node\r\n\r\n')
  const received = once(app.server, 'request')
  socket.destroy()
  await received
  const { body } = await post(app, '/v1/locks/closed/break', {})
  t.match(body, { ended: 1 }, 'a caller that waits still finds the holder')
})

t.test('after a long stall, the commands of operators are rejected for three seconds', async (t) => {
  const { app, stall, run } = await start(t)
  const token = tokenOf(await acquire(app, 'lock', { ttlMs: 600_000 }))
  await stall(5)
  for (const { method, path } of routes.filter(({ operation }) => isOperatorCommand(operation)))
    isProblem(t, await ask(app, { method, url: path.replaceAll(':', '') }), 'no_leader', { detail: /a stall/ })
  t.equal((await get(app, '/v1/locks/lock')).status, 200)
  t.equal((await release(app, 'lock', { token })).status, 200, 'the holder has kept its lock, and is served')
  await run(2)
  isProblem(t, await post(app, '/v1/locks/lock/break', {}), 'no_leader')
  await run(1)
  t.equal((await post(app, '/v1/locks/lock/break', {})).status, 200)
})

t.test('an idle node, and one that has stalled briefly, execute commands', async (t) => {
  const { app, stall, run } = await start(t)
  await run(60)
  await stall(4)
  t.equal((await post(app, '/v1/locks/lock/break', {})).status, 200)
})

t.test('every write is gated, unless it belongs to a holder or a scheduler', async (t) => {
  const isGated = ({ operation }: (typeof routes)[number]): boolean => isOperatorCommand(operation)
  t.same(
    routes.filter((route) => route.method === 'GET' && isGated(route)),
    [],
  )
  t.same(
    routes.filter((route) => route.method !== 'GET' && !isGated(route)).map(({ operation }) => operation.name),
    [
      ...['openSession', 'renewSession', 'renewSessions', 'closeSession', 'acquireLock', 'renewLock', 'releaseLock'],
      ...['downgradeLock', 'checkToken', 'acquireLocks', 'releaseLocks', 'proclaim', 'cancelRequest'],
      ...['announceSchedule', 'nextRun', 'confirmRun', 'heartbeat'],
    ],
  )
})
