// Tests how a node collects the status of the other members.
import t from 'tap'
import { ConfigSource } from '../../../../src/base/config-source.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { noRedisAddresses } from '../../../../src/codec/status-frame.ts'
import type { StatusFrame } from '../../../../src/codec/status-frame.ts'
import { MemberStatuses } from '../../../../src/node/operators/member-statuses.ts'
import { DriverHarness } from '../core/driver-harness.ts'
import { n2, n3, self } from './harness.ts'

function setUp({ sources = [] as ConfigSource[], isN3Connected = true } = {}) {
  const { host, core } = new DriverHarness([self, n2, n3])
  const sent: string[] = []
  const frames: StatusFrame[] = []
  const results: string[] = []
  const statuses = new MemberStatuses({
    ...{
      self,
      host,
      core,
      redisAddresses: noRedisAddresses,
      certificates: () => [],
      allowanceMs: () => 0,
      causeOf: () => null,
      configSources: () => sources,
      preferredLeaders: () => [{ member: n2, waitMs: 10_000 }],
      slowLinks: () => [n2],
      fitness: { canVote: true, canServeClients: true },
      isConnected: (member) => member !== n3 || isN3Connected,
    },
    send: (to, frame) => {
      sent.push(`${to} ${frame.kind} ${frame.id}`)
      frames.push(frame)
    },
  })
  const collect = () => statuses.collect((all) => results.push([...all.keys()].join()))
  const report = (from: NodeId, id: number) =>
    statuses.receive(from, {
      kind: 'statusDetails',
      ...{ servesClients: true, canVote: true, isStopPending: false },
      ...{ sharedSettings: [], missingSources: [], preferredLeaders: [], slowLinks: [] },
      id,
      certificates: [],
      configErrors: [],
      lags: [],
      isReady: true,
      linked: [],
      redisAddresses: noRedisAddresses,
    })
  return { host, statuses, sent, frames, results, collect, report }
}

t.test('concurrent callers share one round of requests', async (t) => {
  const { sent, results, collect, report } = setUp()
  collect()
  collect()
  report(n2, 1)
  t.same(results, [])
  report(n3, 1)
  t.same(sent, ['n2 statusRequest 1', 'n3 statusRequest 1'])
  t.same(results, ['n1,n2,n3', 'n1,n2,n3'])
})

t.test('stop checks share the next round, because a voter may have ended since its report', async (t) => {
  const { statuses, results, collect, report, host } = setUp()
  collect()
  report(n2, 1)
  for (const member of [self, n3]) statuses.checkStop(member, (_, all) => results.push([...all.keys()].join()))
  report(n3, 1)
  report(n3, 2)
  statuses.turn(host.now() + 500)
  t.same(results, ['n1,n2,n3', 'n1,n3', 'n1,n3'])
})

t.test('a silent member is left out after the timeout, and its late report is ignored', async (t) => {
  const { host, statuses, results, collect, report } = setUp()
  collect()
  report(n2, 1)
  statuses.turn(host.now() + 499)
  t.same(results, [])
  statuses.turn(host.now() + 500)
  collect()
  report(n3, 1)
  statuses.stop()
  collect()
  t.same(results, ['n1,n2', 'n1', 'n1'], 'a stopping node responds without waiting')
})

t.test('a member reports its links, and is ready only if it can both vote and serve clients', async (t) => {
  const { host, core } = new DriverHarness([self, n2, n3])
  const reportWith = ({ canVote = true, canServeClients = true }) => {
    const sent: object[] = []
    const statuses = new MemberStatuses({
      ...{ self, host, core },
      ...{
        redisAddresses: noRedisAddresses,
        certificates: () => [],
        allowanceMs: () => 0,
        causeOf: () => null,
        configSources: () => [],
        preferredLeaders: () => [],
        slowLinks: () => [],
      },
      fitness: { canVote, canServeClients },
      isConnected: (member) => member === n2,
      send: (_to, frame) => void sent.push(frame),
    })
    statuses.receive(n2, { kind: 'statusRequest', id: 1 })
    return sent[0]
  }
  t.has(reportWith({}), { isReady: true, linked: [n2] })
  t.has(reportWith({ canVote: false }), { isReady: false })
  t.has(reportWith({ canServeClients: false }), { isReady: false })
})

t.test('a member reports its missing sources, its preferred leaders and its slow links', async (t) => {
  const sources = ['missing', 'outdated', 'recovered'].map((name) => new ConfigSource(name, () => {}))
  for (const source of sources) source.reject('it cannot be read', { isMissing: source.name !== 'outdated' })
  sources[2]?.accept()
  const { statuses, frames } = setUp({ sources })
  statuses.receive(n3, { kind: 'statusRequest', id: 1 })
  t.match(frames, [
    { missingSources: ['missing'], preferredLeaders: [{ member: n2, waitMs: 10_000 }], slowLinks: [n2] },
  ])
})

t.test('a stop check does not count on a voter without a report', async (t) => {
  for (const isN3Connected of [true, false]) {
    const { host, statuses, report } = setUp({ isN3Connected })
    const verdicts: boolean[] = []
    statuses.checkStop(n2, ({ isSafe }) => verdicts.push(isSafe))
    report(n2, 1)
    statuses.turn(host.now() + 500)
    t.same(verdicts, [false])
  }
})
