// Tests the limit of the fault model: at any time, only a minority of the disks may have lost synced data.
import t from 'tap'
import type { NodeId } from '../../../../src/base/ids.ts'
import { requestDiskReplacement, remount, fixture, acceptDisk, wipe } from '../histories/fixture.ts'
import { DataLosses } from './data-loss.ts'

t.test('at most one disk of three and two of five may lose data, including permanently lost disks', async (t) => {
  for (const [members, most] of [
    [3, 1],
    [5, 2],
  ] as const) {
    const { machines, wiped } = fixture({ members }).script.world
    const dataLosses = new DataLosses(() => machines.map(({ id }) => id), wiped)
    for (const machine of machines) if (dataLosses.mayLoseData(machine)) dataLosses.add(machine, 'rottenLog')
    t.equal(dataLosses.unrecovered.length, most)
    const others = new DataLosses(
      () => machines.map(({ id }) => id),
      new Set<NodeId>(machines.slice(0, most).map(({ id }) => id)),
    )
    t.notOk(machines.slice(most).some((machine) => others.mayLoseData(machine)))
  }
})

t.test('a lost disk counts as lost data until its replacement is a member', async (t) => {
  const { script, a, b } = fixture()
  const { dataLosses } = script.world
  dataLosses.add(b, 'lost')
  t.notOk(dataLosses.mayLoseData(a))
  wipe(script, b)
  t.notOk(dataLosses.mayLoseData(a), 'the new disk is not a member yet')
  acceptDisk(script, b, a)
  t.ok(dataLosses.mayLoseData(a))
  t.same(dataLosses.unrecovered, [])
})

t.test('a damaged state counts as lost data until the disk has a valid state again', async (t) => {
  const { script, a, b } = fixture()
  const { dataLosses } = script.world
  dataLosses.add(b, 'rottenState')
  t.notOk(dataLosses.mayLoseData(a), 'the node has not read it yet')
  b.crash(true)
  t.notOk(dataLosses.mayLoseData(a))
  b.start()
  script.until(() => script.isSettled && b.isUp, 'it is back')
  t.ok(dataLosses.mayLoseData(a), 'it has been written anew')
})

t.test('a former disk that is accepted again counts as lost data until it has learned of that', async (t) => {
  const { script, a, b: w, c } = fixture()
  const { dataLosses, network } = script.world
  const former = w.disk
  wipe(script, w)
  acceptDisk(script, w, a)
  remount(w, former)
  dataLosses.add(w, 'lost')
  t.equal(requestDiskReplacement(script, w, a), 'done')
  network.cut(a.id, w.id)
  network.cut(c.id, w.id)
  w.start()
  script.advance(300)
  t.notOk(dataLosses.mayLoseData(a))
  script.heal()
  script.until(() => script.isSettled, 'it has learned that it counts')
  script.advance(1000)
  t.ok(dataLosses.mayLoseData(a))
})
