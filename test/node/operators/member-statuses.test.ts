// Tests how a node collects the status of the other members.
import t from 'tap'
import { ConfigSource } from '../../../src/base/config-source.ts'
import { asClusterVersion } from '../../../src/base/ids.ts'
import type { NodeId } from '../../../src/base/ids.ts'
import { noRedisAddresses } from '../../../src/codec/status-frame.ts'
import type { StatusFrame } from '../../../src/codec/status-frame.ts'
import { MemberStatuses } from '../../../src/node/operators/member-statuses.ts'
import { DriverHarness } from '../core/driver-harness.ts'
import { n2, n3, self } from './harness.ts'

function setUp({ versionOfN3 = 5, sources = [] as ConfigSource[], isN3Connected = true } = {}) {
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
    peerVersions: { releaseOf: (id) => ({ release: '', maxVersion: asClusterVersion(id === n3 ? versionOfN3 : 5) }) },
    send: (to, frame) => {
      sent.push(`${to} ${frame.kind} ${frame.id}`)
      frames.push(frame)
    },
  })
  const collect = () => statuses.collect((all) => results.push([...all.keys()].join()))
  const report = (from: NodeId, id: number) =>
    statuses.receive(from, {
      kind: 'statusReport',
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

t.test('a member that runs an older release is not asked', async (t) => {
  const { sent, results, collect, report } = setUp({ versionOfN3: 4 })
  collect()
  report(n2, 1)
  t.same(sent, ['n2 statusRequest 1'])
  t.same(results, ['n1,n2'])
})

t.test('a stop check counts on a voter without a report only if it is connected and too old to report', async (t) => {
  const maySecondNodeStop = (options: Parameters<typeof setUp>[0]): boolean[] => {
    const { host, statuses, report } = setUp(options)
    const verdicts: boolean[] = []
    statuses.checkStop(n2, ({ isSafe }) => verdicts.push(isSafe))
    report(n2, 1)
    statuses.turn(host.now() + 500)
    return verdicts
  }
  t.same(maySecondNodeStop({ versionOfN3: 4 }), [true])
  t.same(maySecondNodeStop({ versionOfN3: 4, isN3Connected: false }), [false])
  t.same(maySecondNodeStop({ versionOfN3: 5 }), [false])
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
      ...{ self, host, core, peerVersions: { releaseOf: () => null } },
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
  t.has(
    reportWith({ canServeClients: false }),
    { kind: 'statusReport', isReady: false },
    'an older release learns it too',
  )
})

t.test('missing sources are reported only to a member that can decode them', async (t) => {
  const sources = ['missing', 'outdated', 'recovered'].map((name) => new ConfigSource(name, () => {}))
  for (const source of sources) source.reject('it cannot be read', { isMissing: source.name !== 'outdated' })
  sources[2]?.accept()
  for (const [versionOfN3, expected] of [
    [7, null],
    [8, ['missing']],
  ] as const) {
    const { statuses, frames } = setUp({ versionOfN3, sources })
    statuses.receive(n3, { kind: 'statusRequest', id: 1 })
    t.strictSame(Object(frames[0]).missingSources, expected)
  }
})

t.test('preferred leaders and slow links are reported only to a member that can decode them', async (t) => {
  for (const [versionOfN3, preferredLeaders, slowLinks] of [
    [8, null, null],
    [9, [{ member: n2, waitMs: 10_000 }], [n2]],
  ] as const) {
    const { statuses, frames } = setUp({ versionOfN3 })
    statuses.receive(n3, { kind: 'statusRequest', id: 1 })
    t.strictSame(Object(frames[0]).preferredLeaders, preferredLeaders)
    t.strictSame(Object(frames[0]).slowLinks, slowLinks)
  }
})
