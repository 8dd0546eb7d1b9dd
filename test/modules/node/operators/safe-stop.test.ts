// Tests that nodes which wait for a safe stop never cost the quorum, in any order of their status frames, and that the
// wait ends when it protects nothing.
import t from 'tap'
import { asNodeId } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { noRedisAddresses } from '../../../../src/codec/status-frame.ts'
import { MemberStatuses } from '../../../../src/node/operators/member-statuses.ts'
import { SafeStop } from '../../../../src/node/operators/safe-stop.ts'
import { fc } from '../../../support/fast-check.ts'
import { DriverHarness } from '../core/driver-harness.ts'

const leaderlessMs = 10_000
const fullStopAfterMs = 60_000

/** Voters on virtual time. The numbers of `draws`, in a cycle, decide the delays of frames and retries. */
function cluster(size: number, draws: readonly number[] = [0.1, 0.7, 0.4]) {
  const ids = Array.from({ length: size }, (_, n) => asNodeId(`n${n + 1}`))
  const { raft } = new DriverHarness(ids).core
  const timers: { at: number; fire: () => void }[] = []
  const stopped = new Set<string>()
  const warnings: string[] = []
  let now = 0
  let drawn = 0
  const random = () => draws[drawn++ % draws.length] ?? 0
  const setTimer = (delayMs: number, fire: () => void) => {
    timers.push({ at: now + delayMs, fire })
    return { cancel: () => {} }
  }
  const host = { now: () => now, random, setTimer }
  const hasQuorum = () => 2 * stopped.size < size
  const fitness = {
    get canVote() {
      return hasQuorum()
    },
    get canServeClients() {
      return hasQuorum()
    },
  }
  const statusesOf = (self: NodeId): MemberStatuses =>
    new MemberStatuses({
      ...{ self, host, core: { raft }, redisAddresses: noRedisAddresses },
      ...{
        certificates: () => [],
        allowanceMs: () => 0,
        causeOf: () => null,
        configSources: () => [],
        preferredLeaders: () => [],
        slowLinks: () => [],
        fitness,
      },
      // A stopping node keeps its links for a while, so only its reports show that it is leaving.
      isConnected: () => true,
      send: (to, frame) => void setTimer(10 * random(), () => nodes.get(to)?.receive(self, frame)),
    })
  const nodes = new Map(ids.map((id) => [id, statusesOf(id)]))
  const terminate = (name: string): void => {
    const self = asNodeId(name)
    const replica = {
      core: { raft },
      operators: { statuses: nodes.get(self) ?? statusesOf(self) },
      get leader() {
        return hasQuorum() ? self : null
      },
    }
    const stop = () => void stopped.add(self)
    new SafeStop({
      self,
      host,
      replica,
      leaderlessMs,
      fullStopAfterMs,
      stop,
      warn: (text) => warnings.push(text),
    }).attempt()
  }
  const advance = (ms: number): string[] => {
    const end = now + ms
    for (let next; (next = timers.sort((a, b) => a.at - b.at)[0]) !== undefined && next.at <= end; next.fire())
      now = timers.shift()?.at ?? now
    now = end
    return [...stopped].sort()
  }
  const crash = (name: string): void => {
    stopped.add(name)
    Object.assign(nodes.get(asNodeId(name)) ?? {}, { stopIntent: 'claimed' })
  }
  const restart = (name: string): void => {
    stopped.delete(name)
    nodes.set(asNodeId(name), statusesOf(asNodeId(name)))
  }
  return { ids, terminate, advance, crash, restart, warnings }
}

t.test('however many nodes are told to stop at once, a quorum keeps running', async (t) => {
  const draws = fc.array(fc.double({ min: 0, max: 0.99, noNaN: true }), { minLength: 1, maxLength: 30 })
  const property = fc.property(fc.constantFrom(3, 4, 5), draws, (size, draws) => {
    const { ids, terminate, advance } = cluster(size, draws)
    for (const id of ids) terminate(id)
    return 2 * advance(2000).length < size
  })
  await t.resolves(fc.assert(property))
})

t.test('of two nodes one stops, and the other waits without a limit until the first is back', async (t) => {
  const { terminate, advance, restart, warnings } = cluster(3)
  terminate('n1')
  terminate('n2')
  const [first = '', ...others] = advance(3 * fullStopAfterMs)
  t.same(others, [])
  t.match(warnings.join(), `would lose its quorum without it: ${first} is not ready`)
  t.ok(warnings.length < 5, 'it logs only changes')
  restart(first)
  t.same(advance(1000), [first === 'n1' ? 'n2' : 'n1'])
})

t.test('when all nodes are told to stop and none returns, they stop after a delay', async (t) => {
  const { ids, terminate, advance, warnings } = cluster(3)
  for (const id of ids) terminate(id)
  t.equal(advance(fullStopAfterMs - 1).length, 1)
  t.same(advance(2000), ids)
  t.match(warnings.at(-1), 'all running voters were told to stop')
})

t.test('a node without a quorum stops once elections have had time to succeed', async (t) => {
  const { terminate, advance, crash, warnings } = cluster(3)
  crash('n1')
  crash('n2')
  terminate('n3')
  t.same(advance(leaderlessMs - 1), ['n1', 'n2'])
  t.same(advance(1000), ['n1', 'n2', 'n3'])
  t.match(warnings.at(-1), 'not part of a quorum')
})

t.test('a node does not wait if it is no voter, or if its cluster needs every voter', async (t) => {
  for (const [size, name] of [
    [1, 'n1'],
    [2, 'n1'],
    [3, 'n4'],
  ] as const) {
    const { terminate, advance } = cluster(size)
    terminate(name)
    t.same(advance(0), [name])
  }
})
