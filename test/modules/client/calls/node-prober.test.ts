import t from 'tap'
import { NodeProber } from '../../../../src/client/calls/node-prober.ts'
import { granted, problem, VirtualEnvironment } from '../../../support/client/virtual-environment.ts'
import { Operations } from '../../../../src/client/calls/operations.ts'
import { resolveOptions } from '../../../../src/client/settings/options.ts'

const endpoints = ['http://a:7101', 'http://b:7101', 'http://c:7101'] as const
const [a, b] = endpoints
const ready = { status: 200, body: { ready: true } }
const onTrouble = (): void => {}

t.test('a probe on a stale connection is retried, unless no call is waiting any more', async (t) => {
  for (const [waits, probes] of [
    [true, 2],
    [false, 1],
  ] as const) {
    const environment = new VirtualEnvironment(() => ({ fails: 'lost', wasStale: true, afterMs: 100 }))
    const prober = new NodeProber(environment, { origins: [] })
    const watch = prober.watch('http://a:7101', { waits: true, signal: undefined })
    await environment.pass(250)
    t.equal(environment.sent.length, 1)
    if (!waits) prober.end(watch, false)
    await environment.pass(400)
    t.equal(environment.sent.length, probes)
    prober.end(watch, false)
  }
})

t.test('a wait leaves an unready node at once if another is ready, and otherwise after five seconds', async (t) => {
  for (const { unready, untilMs, code = 'no_leader', leavesByMs } of [
    { unready: [a], untilMs: 4000, leavesByMs: 300 },
    { unready: [a], untilMs: 7000, code: 'disk_low', leavesByMs: null },
    { unready: [a, b], untilMs: 4000, leavesByMs: null },
    { unready: [a, b], untilMs: 7000, leavesByMs: 7000 },
  ]) {
    const world = new VirtualEnvironment((request) => {
      if (request.path !== '/readyz') return { ...granted(request), afterMs: 40_000 }
      return request.atMs < untilMs && unready.some((each) => each === request.endpoint) ? problem(503, code) : ready
    })
    world.randomValues = [0]
    const operations = new Operations({ environment: world, options: resolveOptions({ endpoints: [a, b], onTrouble }) })
    await world.run(operations.acquire({ lock: 'x', waitMs: 200_000 }))
    const [, second] = world.sent.filter(({ path }) => path.endsWith('/acquire'))
    t.ok(leavesByMs === null ? second === undefined : Number(second?.atMs) < leavesByMs, `${second?.atMs}`)
  }
})

t.test('a call does not fail over if all nodes are equally slow', async (t) => {
  const world = new VirtualEnvironment((request) =>
    request.path === '/readyz' ? { ...ready, afterMs: 1500 } : { ...granted(request), afterMs: 3000 },
  )
  const operations = new Operations({ environment: world, options: resolveOptions({ endpoints, onTrouble }) })
  await world.run(operations.acquire({ lock: 'x', waitMs: 0 }))
  t.same([world.nowMs, world.pendingTimers], [3000, 0])
})

t.test('a call stays with a node that responds to its probe just after another node', async (t) => {
  const world = new VirtualEnvironment((request) => {
    if (request.path !== '/readyz') return { ...granted(request), afterMs: 900 }
    return { ...ready, afterMs: request.endpoint === a ? 280 : 1 }
  })
  world.randomValues = [0]
  const operations = new Operations({ environment: world, options: resolveOptions({ endpoints, onTrouble }) })
  await world.run(operations.acquire({ lock: 'x', waitMs: 0 }))
  t.match(
    world.sent.filter(({ method }) => method === 'POST'),
    [{ endpoint: a }],
  )
})

t.test('a node is still probed after one of its two calls has ended', async (t) => {
  const environment = new VirtualEnvironment(() => ready)
  const prober = new NodeProber(environment, { origins: [] })
  const watch = () => prober.watch(a, { waits: true, signal: undefined })
  watch()
  prober.end(watch(), false)
  await environment.pass(250)
  t.match(environment.sent, [{ path: '/readyz' }])
})

t.test('every wait has a short form for plain HTTP, which is the same request', async (t) => {
  for (const wait of [{ waitMs: 30_000 }, { waitMs: Infinity, session: 's-1' }]) {
    const world = new VirtualEnvironment((request) => granted(request))
    const operations = new Operations({ environment: world, options: resolveOptions({ endpoints, onTrouble }) })
    await world.run(operations.acquire({ lock: 'x', ...wait }))
    const [sent] = world.sent
    t.has(sent?.asShortPoll?.(), { body: { ...sent?.fields, pollMs: 4000 }, timeoutMs: 8000 })
  }
})
