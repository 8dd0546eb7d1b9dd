// Tests machines whose disk and memory are reverted to a VM snapshot. Their processes notice nothing, and continue with
// the same process epoch.
import t from 'tap'
import type { Test } from 'tap'
import { asLockName } from '../../../../src/base/ids.ts'
import type { Machine } from '../machines/machine.ts'
import type { Script } from '../world/script.ts'
import { isLeader, fixture, work } from './fixture.ts'
import type { Fixture } from './fixture.ts'

/** Reverts the machine by the given number of log writes. */
function revert(script: Script, machine: Machine, writes: number): void {
  machine.crash(true)
  machine.disk.loseTail('log', writes)
  script.world.raftChecks.promises.excuse(machine.disk.durable())
  machine.resume()
}

/** Creates a cluster in which all members have acknowledged a few entries. */
function settled(members?: 5): Fixture {
  const made = fixture(members === undefined ? {} : { members })
  work(made.script, made.a, 3)
  made.script.until(() => made.script.isSettled, 'all is acknowledged')
  return made
}

function ends(t: Test, script: Script, { id }: Machine): void {
  script.until(() => script.world.failures.has(id), `${id} ends`)
  t.match(script.world.failures.get(id), { code: 'damaged', message: /rolled back without a restart/ })
}

t.test('H38 a reverted follower exits, and no acknowledged grant is issued again', async (t) => {
  const { script, a, b, c } = settled()
  c.crash(false)
  const lock = asLockName('payments')
  const { token } = script.hold(a, { lock, ttlMs: 600_000 })
  const { epoch } = b.disk.durable().meta ?? {}
  revert(script, b, 3)
  t.equal(b.node?.epoch, epoch, 'it goes on in the same run')
  ends(t, script, b)
  a.crash(false)
  c.start()
  script.advance(20_000)
  t.notOk(isLeader(c), 'the grant was on a and b only')
  a.start()
  script.until(() => isLeader(a) || isLeader(c), 'somebody leads')
  t.equal(script.read(a, lock), token)
})

t.test('a reverted leader is rejected by its followers, which elect another', async (t) => {
  const { script, a, b, c } = settled()
  revert(script, a, 3)
  ends(t, script, a)
  script.until(() => isLeader(b) || isLeader(c), 'another leads')
  t.ok(script.hold(b))
})

t.test('a voter that was reverted to before its vote exits before it can vote again', async (t) => {
  const { script, a, b } = settled(5)
  a.crash(true)
  script.until(() => script.world.machines.some((machine) => isLeader(machine) && machine !== a), 'another leads')
  const voter = isLeader(b) ? script.followers.find((machine) => machine !== a && machine !== b) : b
  if (voter === undefined) throw new Error('nobody else')
  const { currentTerm } = voter.disk.durable().hardState
  voter.crash(true)
  while (voter.disk.durable().hardState.currentTerm === currentTerm) voter.disk.loseTail('log', 1)
  script.world.raftChecks.promises.excuse(voter.disk.durable())
  voter.resume()
  ends(t, script, voter)
})

t.test('a machine that was resumed where it had stopped is not rejected', async (t) => {
  const { script, b, c } = settled()
  b.crash(true)
  b.resume()
  work(script, c, 3)
  script.until(() => script.isSettled, 'it has caught up')
  t.equal(script.world.failures.size, 0)
})
