// Stops a node at every moment of the work that it can have in progress. Whenever the stop comes, each caller gets exactly one
// response, the response is true, and the node starts again from what it has left on its disk.
import t from 'tap'
import type { Replica } from '../../../../src/node/replica.ts'
import type { Machine } from '../machines/machine.ts'
import { outcomeOf, Script, someLock } from '../world/script.ts'
import { eagerCompaction, fixture, work } from './fixture.ts'

/** Calls `then` in the machine's process after `delayMs`, unless the process has no replica by then. */
function inProcess(script: Script, machine: Machine, delayMs: number, then: (replica: Replica) => void): void {
  script.world.timeline.after(delayMs, () =>
    machine.process?.arrive(() => {
      const replica = machine.node?.replica
      if (replica) then(replica)
    }),
  )
}

type Request = (replica: Replica, other: Machine, done: (result: unknown) => void) => void

const requests: Readonly<Record<string, Request>> = {
  'a transfer': ({ operators }, other, done) => operators.transfer({ to: other.id, done }),
  'an upgrade': ({ operators }, _, done) => operators.finalize({ without: [], done }),
  'a replacement': ({ operators, core }, other, done) => {
    const diskId = core.raft.configuration.find(({ id }) => id === core.raft.self)?.diskId
    if (diskId !== undefined) operators.replace({ member: other.id, diskId, done })
  },
  'a move': ({ operators }, { id, address }, done) =>
    operators.changeMembers({ kind: 'move', member: id, address, isForced: false }, done),
  'a status query': ({ operators }, _, done) => operators.statuses.collect(done),
  'a stop check': ({ operators }, other, done) => operators.statuses.checkStop(other.id, done),
  'a read': (replica, _, done) => replica.read({ ready: () => done('ready'), noLeader: () => done('noLeader') }),
  'a watch': ({ events }, _, done) => {
    const sink = { isFull: false, whenDrained: () => {}, send: () => {}, end: () => done('ended') }
    events.listen({ selection: { prefix: '' }, after: null, withState: true }, sink)
  },
}

for (const role of ['leader', 'follower'] as const) {
  for (const isCutOff of [false, true]) {
    t.test(
      `a ${isCutOff ? 'cut-off ' : ''}${role} responds once to each request, however close to its stop`,
      async (t) => {
        const { script, c } = fixture()
        const node = script[role]
        if (isCutOff) script.isolate(node)
        const responseCounts = new Map<string, number>()
        for (const [name, request] of Object.entries(requests)) {
          for (let delayMs = 0; delayMs < 20; delayMs++) {
            const key = `${name} after ${delayMs} ms`
            inProcess(script, node, delayMs, (replica) => {
              responseCounts.set(key, 0)
              request(replica, c, () => responseCounts.set(key, (responseCounts.get(key) ?? 0) + 1))
            })
          }
        }
        script.advance(10)
        node.stop()
        script.until(() => !node.isUp, 'the node has stopped', 3000)
        const wrongCounts = [...responseCounts].filter(([, count]) => count !== 1)
        t.same(wrongCounts, [])
        t.equal(responseCounts.size, 20 * Object.keys(requests).length)
        t.same([...script.world.failures], [])
      },
    )
  }
}

t.test('H13 an acquire at any step during a stop either reports its grant or leaves the lock free', async (t) => {
  const script = new Script().bootstrap()
  const outcomes = new Set<string>()
  for (let delayMs = 0; delayMs < 8; delayMs += 0.5) {
    const node = script.follower
    const call = script.acquire(node, { requestId: script.requestId(), ttlMs: 600_000 })
    script.advance(delayMs)
    restart(script, node)
    script.advance(2100)
    const token = script.holder()
    outcomes.add(outcomeOf(call))
    t.equal(token !== null, outcomeOf(call) === 'granted', `${outcomeOf(call)} after ${delayMs} ms`)
    if (token !== null) script.release(script.leader, { lock: someLock, token })
  }
  t.ok(outcomes.has('granted') && outcomes.has('unknown'), 'the stop came both before and after the response')
})

t.test('a node that stops at any step of its start, of a snapshot or of a checkpoint catches up later', async (t) => {
  const { script, a, b } = fixture({ compaction: eagerCompaction })
  for (let delayMs = 0; delayMs < 40; delayMs++) {
    stop(script, b)
    work(script, a, 6)
    b.start()
    script.advance(delayMs)
    restart(script, b)
  }
  t.same([...script.world.failures], [])
  t.ok(b.snapshotsInstalled >= 40)
})

t.test('a stop ends the running backup, and no other begins', async (t) => {
  const { script, b } = fixture()
  const { backups, appliedIndex } = script.replicaOf(b)
  const backup = backups.begin(appliedIndex)
  stop(script, b)
  t.equal(typeof backup, 'object')
  t.equal(backups.retainsLogFrom, null)
  t.equal(backups.begin(appliedIndex), 'stateMissing')
})

t.test(
  'a node that is asked to remove itself reports success if it learns of its removal only from a peer',
  async (t) => {
    const { script, a, b } = fixture({ faults: ['changeMembers'] })
    const results: unknown[] = []
    const request = { kind: 'remove', member: b.id, isForced: true } as const
    script.world.memberChanges.ask(b, request, (result) => results.push(result))
    script.until(() => !script.replicaOf(a).core.raft.members.includes(b.id), 'the leader has appended the removal')
    script.isolate(b)
    script.advance(100)
    t.same(results, [], 'the node does not know that the removal is committed')
    script.heal()
    script.until(() => !b.isUp, 'the node exits')
    t.same(results, [{ kind: 'done', isChanged: true }])
    t.equal(script.world.failures.get(b.id)?.code, 'removed')
  },
)

t.test('a removed node responds to its open calls before it exits, so that their clients fail over', async (t) => {
  const { script, a, b } = fixture({ faults: ['changeMembers'] })
  script.hold(a, { ttlMs: 600_000 })
  const waiting = script.acquire(b, { requestId: script.requestId() })
  script.advance(100)
  script.world.memberChanges.ask(a, { kind: 'remove', member: b.id, isForced: false })
  script.until(() => !script.replicaOf(a).core.raft.members.includes(b.id), 'the leader has appended the removal')
  script.isolate(b)
  script.advance(100)
  script.heal()
  script.until(() => waiting.reply !== null, 'the waiter has a response')
  t.same([outcomeOf(waiting), b.isUp], ['unknown', true])
})

function stop(script: Script, machine: Machine): void {
  machine.stop()
  script.until(() => !machine.isUp, `${machine.id} has stopped`, 3000)
}

function restart(script: Script, machine: Machine): void {
  stop(script, machine)
  machine.start()
  script.until(() => script.isSettled && script.replicaOf(machine).fitness.canStartRequests, `${machine.id} is back`)
}
