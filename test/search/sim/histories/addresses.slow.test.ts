// Tests how initial members find each other while the log has no addresses yet, and what they log when they cannot.
import t from 'tap'
import type { Machine } from '../machines/machine.ts'
import { addressOf } from '../machines/network.ts'
import { countLogLines, fixture } from './fixture.ts'

/** Starts the machine with `--join` and without `--members`. */
function startJoining(machine: Machine, contacts: readonly Machine[]): void {
  const addresses = new Map([[machine.id, machine.address]])
  machine.flags = { members: [], addresses, join: contacts.map(({ address }) => address) }
  machine.start()
}

t.test('initial members that know each other only by --join find one that starts later', async (t) => {
  const { script, a, b, c } = fixture()
  for (const machine of [a, b, c]) machine.crash(false)
  for (const machine of [a, b]) startJoining(machine, [a, b, c])
  script.advance(10_000)
  startJoining(c, [a, b, c])
  script.advance(10_000)
  a.crash(false)
  script.advance(5000)
  t.ok(script.hold(c))
})

t.test('an initial member without --members warns about the members whose address is not in its log', async (t) => {
  const { script, a, b, c } = fixture()
  c.crash(false)
  startJoining(c, [a])
  script.advance(5000)
  const others = [a.id, b.id].sort().join(', ')
  t.equal(
    countLogLines(script, new RegExp(`${c.id} .*can find ${others} only while a member listed in --join responds`)),
    1,
  )
  t.equal(countLogLines(script, /Set --members as well/), 1)
})

t.test('a node at an address that the others do not know logs the command that updates it', async (t) => {
  const { script, c } = fixture()
  const address = addressOf(c.id, 2)
  c.crash(false)
  c.flags = { ...c.flags, addresses: new Map([...c.flags.addresses, [c.id, address]]) }
  c.start()
  script.advance(10_000)
  t.equal(
    countLogLines(
      script,
      new RegExp(`${c.id} .* cannot connect to this node.*holdfast members move ${c.id} ${address}`),
    ),
    1,
  )
  t.equal(countLogLines(script, /majority|quorum/), 0)
})
