import t from 'tap'
import { Operations } from '../../../../src/client/calls/operations.ts'
import { resolveOptions } from '../../../../src/client/settings/options.ts'
import { sleep } from '../../../../src/client/runtime/stop-signal.ts'
import type { Trouble } from '../../../../src/client/types/locks.ts'
import { granted, problem, stillWaiting, VirtualEnvironment } from '../../../support/client/virtual-environment.ts'
import type { ScriptedResult, SentRequest } from '../../../support/client/virtual-environment.ts'

t.test('a client reports an outage after 3 s, long before its calls fail, and reports the recovery', async (t) => {
  for (const fault of [
    { fails: 'refused' },
    'silence',
    problem(503, 'no_leader'),
    { status: 200, body: {} },
  ] as const) {
    const troubles: (Trouble & { readonly atMs: number })[] = []
    const world = new VirtualEnvironment(({ atMs }) =>
      atMs < 20_000 ? fault : { status: 200, body: { lock: 'x', token: 5 } },
    )
    const onTrouble = (trouble: Trouble): void => void troubles.push({ ...trouble, atMs: world.nowMs })
    const options = resolveOptions({ endpoints: ['http://a:1', 'http://b:1'], timeoutMs: 60_000, onTrouble })
    await world.run(new Operations({ environment: world, options }).release({ lock: 'x', token: 5 }))
    t.match(troubles, [{ kind: 'unreachable', message: /http:\/\/[ab]:1: / }, { kind: 'recovered' }])
    t.ok((troubles[0]?.atMs ?? 0) <= 9000, `${troubles[0]?.atMs}`)
  }
})

/** Returns the kinds of trouble that an acquire reports if it gets `fault` for 20 s, and then the responses of `node`. */
async function troublesOfAcquire(
  fault: ScriptedResult,
  node: (request: SentRequest) => ScriptedResult,
): Promise<readonly string[]> {
  const kinds: string[] = []
  const world = new VirtualEnvironment((request) => (request.atMs < 20_000 ? fault : node(request)))
  const onTrouble = ({ kind }: Trouble): void => void kinds.push(kind)
  const options = resolveOptions({ endpoints: ['http://gateway:1'], timeoutMs: 60_000, onTrouble })
  const acquire = new Operations({ environment: world, options }).acquire({ lock: 'x', waitMs: 30_000 })
  await world.run(acquire.catch(() => {}))
  return kinds
}

t.test("a gateway's own JSON response is an outage, whatever its status", async (t) => {
  for (const status of [200, 401, 403, 404, 429]) {
    const kinds = await troublesOfAcquire({ status, body: { message: 'from the gateway' } }, granted)
    t.same(kinds, ['unreachable', 'recovered'], `status ${status}`)
  }
})

t.test("a node's rejection and a queue position end an outage, as a grant does", async (t) => {
  const fault = { fails: 'refused' } as const
  t.same(await troublesOfAcquire(fault, () => problem(409, 'wait_timeout')), ['unreachable', 'recovered'])
  const queuedThenDown = (request: SentRequest): ScriptedResult =>
    request.atMs < 25_000 ? { ...stillWaiting(request), afterMs: 1000 } : fault
  t.same(await troublesOfAcquire(fault, queuedThenDown), ['unreachable', 'recovered', 'unreachable'])
})

const ready = { status: 200, body: { ready: true } }

t.test('a ready node does not end an outage while calls keep failing', async (t) => {
  const kinds: string[] = []
  const world = new VirtualEnvironment(({ path }) => (path === '/readyz' ? ready : { status: 401, body: {} }))
  const onTrouble = ({ kind }: Trouble): void => void kinds.push(kind)
  const options = resolveOptions({ endpoints: ['http://gateway:1'], timeoutMs: 60_000, onTrouble })
  await t.rejects(world.run(new Operations({ environment: world, options }).lock('x')), { code: 'bad_answer' })
  t.same(kinds, ['unreachable'])
})

t.test('a closed client sends no probe', async (t) => {
  const world = new VirtualEnvironment(() => ({ fails: 'refused' }))
  const options = resolveOptions({ endpoints: ['http://a:1'], onTrouble: () => {} })
  const operations = new Operations({ environment: world, options })
  await t.rejects(world.run(operations.lock('x')), { code: 'unreachable' })
  await world.run(operations.resources.endAll({ timeoutMs: 1000 }))
  const before = world.sent.length
  await world.run(sleep(world, { delayMs: 10_000, signal: undefined }))
  t.equal(world.sent.length, before)
})
