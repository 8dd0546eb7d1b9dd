// Checks that the suite of stalled holders fails for each kind of fault, with a store in memory.
import t from 'tap'
import type { Test } from 'tap'
import type { Adapter, Increment, Outcome } from './adapter.ts'
import { findViolation, judgeGuards } from './suite.ts'

interface Counter {
  value: number
  highest: number
}

function inMemory(increment: (counter: Counter, turn: Increment) => Promise<Outcome>): Adapter {
  const counters = new Map<string, Counter>()
  return {
    name: 'memory',
    blocksForMs: 0,
    createCounter: async (resource) => void counters.set(resource, { value: 0, highest: 0 }),
    readCounter: async (resource) => counters.get(resource)?.value ?? NaN,
    openHolder: async () => ({ increment: (turn) => increment(counters.get(turn.resource) as Counter, turn) }),
  }
}

function admit(counter: Counter, token: number): boolean {
  counter.highest = Math.max(counter.highest, token)
  return counter.highest === token
}

/** Returns whether each assertion of `judgeGuards` has passed. */
async function verdictsOn(adapter: Adapter): Promise<boolean[]> {
  const verdicts: boolean[] = []
  const recorder = {
    equal: (found: unknown, wanted: unknown) => verdicts.push(found === wanted),
    ok: (is: boolean) => verdicts.push(is),
  }
  await judgeGuards(recorder as unknown as Test, [adapter])
  return verdicts
}

t.test('a guard that checks the read and the write passes', async (t) => {
  const adapter = inMemory(async (counter, { token, amount, step }) => {
    await step()
    if (!admit(counter, token)) return 'stale'
    const { value } = counter
    await step()
    if (!admit(counter, token)) return 'stale'
    counter.value = value + amount
    return 'acknowledged'
  })
  t.same(await verdictsOn(adapter), [true, true])
})

t.test('right totals are not enough if no token was ever rejected', async (t) => {
  const adapter = inMemory(async (counter, { amount, step }) => {
    await step()
    counter.value += amount
    return 'acknowledged'
  })
  t.same(await verdictsOn(adapter), [true, false])
})

t.test('a rejected increment that is stored is a violation', async (t) => {
  const adapter = inMemory(async (counter, { token, amount, step }) => {
    await step()
    counter.value += amount
    return admit(counter, token) ? 'acknowledged' : 'stale'
  })
  t.match(await findViolation(t, adapter), /^acknowledged 100, stored 110/)
})

t.test('a rejected successor is a violation', async (t) => {
  const adapter = inMemory(async (_counter, { step }) => step().then(() => 'stale'))
  t.match(await findViolation(t, adapter), /^the successor ended with: stale/)
})
