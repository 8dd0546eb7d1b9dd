// Gives each check of evidence a case that it must accept, and a violation that it must reject (C33).
import t from 'tap'
import { asNodeId, asTerm } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import type { LinkFrame } from '../../../../src/codec/frame.ts'
import { fromRecords } from '../../../../src/lockfsm/checkpoint/load.ts'
import { exclusive } from '../../linearizability/lock-model.ts'
import { Table } from '../../../modules/lockfsm/table.ts'
import { checkLoadedState } from '../../../support/lockfsm/loaded-state.ts'
import { toRecords } from '../../../support/lockfsm/records.ts'
import { CausalityChecks } from './causality.ts'
import { LeaseChecks } from './leases.ts'
import { encodeCommand } from '../../../../src/codec/command.ts'
import { ExecutionChecks } from './executions.ts'
import { ForwardingChecks } from './forwarding.ts'
import { ObservedTable } from './observed-table.ts'

const nodes = ['n1', 'n2', 'n3', 'n4', 'n5'].map(asNodeId)
const [n1, n2, n3] = nodes as [NodeId, NodeId, NodeId]
const frame: LinkFrame = { kind: 'raft', voter: null, message: { kind: 'readIndex', term: asTerm(1), id: 7 } }

t.test(
  'a result needs a round trip to a quorum that began after its call, possibly through another node',
  async (t) => {
    const checks = new CausalityChecks(nodes)
    const send = (id: NodeId, to: NodeId) => checks.sent({ id, starts: 1 }, to, frame)
    const deliverEarlier = send(n2, n3)
    const checkResult = checks.begin(n1, 'a read')
    checks.leads(nodes)
    send(n1, n2)()
    deliverEarlier()
    send(n3, n2)()
    send(n2, n1)()
    t.throws(checkResult, /^33: n1 completes a read without a round trip to a quorum/)
    send(n2, n3)()
    send(n3, n2)()
    t.throws(checkResult, /^33: /, 'the response has not reached n1')
    send(n2, n1)()
    t.doesNotThrow(checkResult)
  },
)

t.test('a process may repeat a request, but the next one may not reuse its ID', async (t) => {
  const checks = new CausalityChecks(nodes)
  for (const to of [n2, n3]) checks.sent({ id: n1, starts: 1 }, to, frame)
  t.throws(
    () => checks.sent({ id: n1, starts: 2 }, n2, frame),
    /^33: read 7 of n1 has the ID of a request of an earlier/,
  )
})

t.test('S5 a client that relies on a grant beyond its deadline or after its end is detected', async (t) => {
  const table = new Table()
  const { lock, token, ttlMs } = table.hold()
  const checks = new LeaseChecks(table.state, () => 0)
  const relyFor = (ms: number) => () =>
    checks.applied([{ client: 'a', lock, token, share: exclusive, until: () => ms }])
  t.doesNotThrow(relyFor(ttlMs))
  t.throws(relyFor(ttlMs + 5), /^S5: token 1 may end 5.0 ms before/)
  table.release(token)
  t.throws(relyFor(1), /^S5: a relies on token 1, which has ended/)
})

t.test('S7 a field that a loaded table has lost is detected', async (t) => {
  const table = new Table()
  const { token } = table.hold()
  const loaded = fromRecords([...toRecords(table.state)], table.state.limits)
  t.doesNotThrow(() => checkLoadedState(table.state, loaded))
  for (const grant of table.state.sessionless.values()) Object.assign(grant, { claimed: grant.token === token })
  t.throws(
    () => checkLoadedState(table.state, loaded),
    /^S7: reloaded from records, request \S+ has claimed false, not true/,
  )
})

t.test('S4 an attempt is not done only once every forwarded copy was rejected', async (t) => {
  const table = new ObservedTable()
  table.hold({ owner: 'tag' })
  const sent = table.entries.flatMap(({ commands }) => commands)
  const numbers = sent.map(({ commandId }) => commandId.number)
  const checks = new ForwardingChecks(new Table().state)
  for (const batch of [1, 2]) checks.sent({ kind: 'forward', batch, commands: sent.map(encodeCommand) })
  checks.rejected({ kind: 'forwardRefused', batch: 2, reason: 'no_leader', numbers })
  t.throws(() => checks.checkNotDone('tag'), /^33: attempt tag is reported as not done/)
  checks.rejected({ kind: 'forwardRefused', batch: 1, reason: 'no_leader', numbers })
  t.doesNotThrow(() => checks.checkNotDone('tag'))
})

t.test('H15 an attempt may become another command once its sender has applied the first', async (t) => {
  const sender = new ObservedTable()
  sender.hold({ owner: 'tag' })
  const first = sender.entries.flatMap(({ commands }) => commands)
  const second = first.map(({ commandId, command }) => ({ commandId: { ...commandId, number: 99 }, command }))
  const checks = new ForwardingChecks(new Table().state)
  checks.sent({ kind: 'forward', batch: 1, commands: first.map(encodeCommand) })
  const retry = { kind: 'forward', batch: 2, commands: second.map(encodeCommand) } as const
  t.throws(() => checks.sent(retry, new Table().state), /^33: attempt tag is sent again as another command/)
  t.doesNotThrow(() => checks.sent(retry, sender.state))
})

t.test('S4 a release that was executed and is reported as not done is detected', async (t) => {
  const table = new ObservedTable()
  const checks = new ExecutionChecks()
  table.watch = (entry) => checks.applied(entry)
  const { token } = table.hold()
  const call = () => checks.called(n1, { operation: 'releaseLock', body: { token } })
  t.doesNotThrow(call(), 'the first call has no effect')
  const reportNotDone = call()
  table.release(token)
  t.throws(reportNotDone, /^S4: a command for token 1 at n1 was executed/)
})
