// Properties of the assignment, for any holders and any maximums.
import t from 'tap'
import assert from 'node:assert/strict'
import { assign } from '../../../src/scheduling/partitions/assignment.ts'
import { fc } from '../../support/fast-check.ts'

interface World {
  /** The maximum of each member. */
  readonly maxes: readonly number[]
  /** The member that holds each partition. Any other number means that the partition is free. */
  readonly holders: readonly number[]
}

const maximum = fc.oneof(fc.constant(Infinity), fc.integer({ min: 1, max: 8 }))
const worlds = fc.record({
  maxes: fc.array(maximum, { minLength: 1, maxLength: 6 }),
  holders: fc.array(fc.integer({ min: -1, max: 5 }), { minLength: 1, maxLength: 30, size: 'max' }),
})

/** Returns the member to which each partition is assigned, or -1. */
function assigneesIn({ maxes, holders }: World): number[] {
  const partitions = holders.map((_, index) => String(index))
  const members = maxes.map((max, id) => ({ max, held: partitions.filter((_, index) => holders[index] === id) }))
  const shares = [...assign(partitions, members).values()]
  assert.equal(new Set(shares.flat()).size, shares.flat().length, 'no partition is assigned twice')
  return partitions.map((partition) => shares.findIndex((share) => share.includes(partition)))
}

const sum = (numbers: readonly number[]) => numbers.reduce((a, b) => a + b, 0)
const countsOf = ({ maxes, holders }: World) => maxes.map((_, id) => holders.filter((holder) => holder === id).length)
async function check(property: (world: World) => void): Promise<void> {
  await fc.assert(fc.property(worlds, property), { numRuns: 1000 })
}

t.test('every partition is assigned while there is capacity, and no member exceeds its maximum', async () => {
  await check(({ maxes, holders }) => {
    const counts = countsOf({ maxes, holders: assigneesIn({ maxes, holders }) })
    assert.equal(sum(counts), Math.min(holders.length, sum(maxes)))
    assert.ok(counts.every((count, id) => count <= Number(maxes[id])))
  })
})

t.test('a member below its maximum has at most one partition fewer than any other', async () => {
  await check(({ maxes, holders }) => {
    const counts = countsOf({ maxes, holders: assigneesIn({ maxes, holders }) })
    assert.ok(counts.every((count, id) => count === maxes[id] || count >= Math.max(...counts) - 1))
  })
})

t.test('no balanced assignment takes fewer partitions from their holders', async () => {
  await check((world) => {
    const { maxes, holders } = world
    // Deal the partitions one by one to a member with the fewest, if possible to one that holds more than that.
    const held = countsOf(world)
    const best = maxes.map((max, id) => ({ max, held: held[id] ?? 0, count: 0 }))
    for (const _ of holders) {
      const open = best.filter(({ count, max }) => count < max)
      const fewest = open.filter(({ count }) => open.every((other) => count <= other.count))
      const next = fewest.find((member) => member.held > member.count) ?? fewest[0]
      if (next !== undefined) next.count++
    }
    const kept = assigneesIn(world).filter((assignee, index) => assignee >= 0 && assignee === holders[index])
    assert.equal(kept.length, sum(best.map((member) => Math.min(member.count, member.held))))
  })
})

t.test('the assignment stays the same while the members carry it out, in any order', async () => {
  const progress = fc.iterator(fc.constantFrom('waiting', 'released', 'acquired'), { minLength: Infinity })
  const property = fc.property(worlds, progress, (world, steps) => {
    const assignees = assigneesIn(world)
    const holders = world.holders.map((holder, index) => {
      const assignee = assignees[index] ?? -1
      const step = steps.next().value
      return holder === assignee || step === 'waiting' ? holder : step === 'released' ? -1 : assignee
    })
    assert.deepEqual(assigneesIn({ ...world, holders }), assignees)
  })
  await fc.assert(property, { numRuns: 2000 })
})

t.test('a fourth worker takes three of twelve partitions, the newest of each other worker', async (t) => {
  const members = ['dcba', 'efgh', 'ijkl', ''].map((held) => ({ max: Infinity, held: held.split('') }))
  const shares = [...assign('abcdefghijkl'.split(''), members).values()].map((share) => share.join(''))
  t.same(shares, ['dcb', 'efg', 'ijk', 'ahl'])
})
