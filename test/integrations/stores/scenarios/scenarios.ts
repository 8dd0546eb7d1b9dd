// The twelve scenarios that the guard of every store must pass. Each one has caught a guard that looked right. Several
// holders read and write one counter, and a scenario throws an AssertionError if the guard lets them do harm.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import type { Test } from 'tap'
import type { Fence } from '../../../../src/guard/index.ts'
import { until } from '../../../support/processes/process-cluster.ts'

export type Pause = () => Promise<void>

/** A counter for each resource behind a guard. Calls may overlap, and a stale token gets an error with `LK412`. */
export interface Store {
  read(fence: Fence): Promise<number | null>
  /** Null deletes the counter. `pause` is awaited at the last moment before the write is sent. */
  write(fence: Fence, value: number | null, pause?: Pause): Promise<void>
  readonly transactions?: Transactions
}

/** What only a store with transactions can do. */
export interface Transactions {
  /** Whether a caller has had to wait for the transaction of another. */
  isBlocked(): Promise<boolean>
  /** Lets the server end an idle transaction after `shortTimeoutSeconds`, if the guard provides for that. */
  shortenTimeout(): Promise<void>
  /** Ignores an error of the guard, writes and commits. */
  writeDespiteRejection(fence: Fence, value: number): Promise<void>
  /** Reads before the guard, awaits `meanwhile`, and increments. It retries if the store asks for that. */
  incrementAfterEarlyRead(fence: Fence, meanwhile: Pause): Promise<void>
}

export type OpenStore = (t: Test) => Store | Promise<Store>

/** This timeout outlasts a stall of the machine. */
export const shortTimeoutSeconds = 4

/** The offsets of the tokens of a new cluster, and of a restored one. */
const tokenBases = { 'small tokens': 0, '16-digit tokens': 1_798_950_000_000_000 }

interface Scene {
  readonly store: Store
  readonly resource: string
  /** Returns the fence of the nth grant of the lock. */
  readonly holder: (n: number) => Fence
}

const scenarios = {
  async 'a lower token is rejected'({ store, holder }: Scene) {
    await assertAccepted(store.write(holder(33), 1))
    await assertAccepted(store.write(holder(34), 2))
    await assertRejected(store.write(holder(33), 3))
    await assertValue(store, holder(34), 2)
  },

  async 'an equal token is accepted'({ store, holder }: Scene) {
    for (const value of [1, 1, 2]) await assertAccepted(store.write(holder(33), value))
    await assertValue(store, holder(33), 2)
  },

  async 'tokens of every size are compared exactly'({ store, resource }: Scene) {
    for (const token of [10, 2 ** 31, 1_798_950_000_000_012, 1_798_950_000_000_078, Number.MAX_SAFE_INTEGER]) {
      await assertAccepted(store.write({ resource, token: token - 1 }, 1))
      await assertAccepted(store.write({ resource, token }, 2))
      await assertRejected(store.write({ resource, token: token - 1 }, 3))
    }
  },

  async 'invalid tokens are rejected'({ store, resource, holder }: Scene) {
    for (const token of [2 ** 53, 0, -1, null as unknown as number]) {
      await assert.rejects(store.write({ resource, token }, 1), /LK400/, 'an invalid token was accepted')
    }
    await assertValue(store, holder(1), null)
  },

  async 'similar names are different resources'({ store, resource, holder }: Scene) {
    const padding = 'x'.repeat(511 - resource.length)
    const endings = ['e', 'E', 'e ', '\u00e9', 'e\u0301', '😀', '😁', '{', '%7B', `${padding}1`, `${padding}2`]
    // The tokens descend, so a name that shares the record of an earlier one is rejected.
    for (const [index, ending] of endings.entries()) {
      await assertAccepted(store.write({ resource: resource + ending, token: holder(99 - index).token }, 1))
    }
  },

  async 'a read fences off former holders'({ store, holder }: Scene) {
    await assertValue(store, holder(32), null)
    await assertRejected(store.write(holder(31), 1))
    await assertAccepted(store.write(holder(33), 1))
    await assertValue(store, holder(34), 1)
    await assertRejected(store.write(holder(33), 2))
  },

  async 'deleting the data keeps the token'({ store, holder }: Scene) {
    await assertAccepted(store.write(holder(33), 1))
    await assertAccepted(store.write(holder(34), null))
    await assertRejected(store.write(holder(33), 2))
    await assertValue(store, holder(34), null)
  },

  async 'a pause after the check loses no update'({ store, holder }: Scene) {
    await assertAccepted(store.write(holder(33), 0))
    const resume = await startPausedWrite(store, holder(33), 1)
    let hasRead = false
    const reading = store.read(holder(34)).finally(() => (hasRead = true))
    await until('the next holder has read or is blocked', async () => hasRead || (await isBlocked(store)))
    const hasWritten = await resume()
    await assertAccepted(store.write(holder(34), Number(await reading) + 1))
    await assertValue(store, holder(34), hasWritten ? 2 : 1)
  },

  async 'racing holders store every accepted increment'({ store, resource, holder }: Scene) {
    const grants = [1, 2, 3, 4, 5]
    for (let round = 0; round < 10; round++) {
      const fenceOf = (n: number): Fence => ({ resource: `${resource}/${round}`, token: holder(n).token })
      const order = grants.map((n) => 1 + ((n + round) % grants.length))
      const results = await Promise.all(order.map((n) => isAccepted(increment(store, fenceOf(n)))))
      assert.ok(results[order.indexOf(grants.length)], 'the holder was rejected')
      await assertValue(store, fenceOf(grants.length), results.filter(Boolean).length)
    }
  },

  async 'a caller that ignores its rejection stores nothing'({ store, holder }: Scene) {
    await assertAccepted(store.write(holder(34), 2))
    await Promise.allSettled([store.transactions?.writeDespiteRejection(holder(33), 1) ?? store.write(holder(33), 1)])
    await assertValue(store, holder(34), 2)
  },

  async 'an old snapshot loses no update'({ store, holder }: Scene) {
    await assertAccepted(store.write(holder(32), 0))
    const formerWrite = (): Promise<void> => assertAccepted(store.write(holder(33), 1))
    if (store.transactions) await store.transactions.incrementAfterEarlyRead(holder(34), formerWrite)
    else await formerWrite().then(() => increment(store, holder(34)))
    await assertValue(store, holder(34), 2)
  },

  async 'an endless pause does not block the next holder'({ store, holder }: Scene) {
    await store.transactions?.shortenTimeout()
    const resume = await startPausedWrite(store, holder(33), 1)
    const [next] = await Promise.allSettled([store.write(holder(34), 2)])
    const hasWritten = await resume()
    if (next.status === 'rejected') assert.fail(`the next holder was blocked: ${String(next.reason)}`)
    assert.ok(!hasWritten, 'a former holder was accepted')
    await assertValue(store, holder(34), 2)
  },
}

export type Scenario = keyof typeof scenarios

/** Adds a test for each scenario, except those named, with both sizes of tokens. */
export function passesScenarios(t: Test, open: OpenStore, { except = [] as readonly Scenario[] } = {}): void {
  const titles = (Object.keys(scenarios) as Scenario[]).filter((title) => !except.includes(title))
  for (const title of titles) {
    for (const [size, base] of Object.entries(tokenBases)) {
      t.test(`${title}, with ${size}`, (t) => t.resolves(runScenario(t, { open, title, base })))
    }
  }
}

export interface WrongGuard {
  /** What is wrong with it. */
  readonly flaw: string
  readonly open: OpenStore
  /** The scenario that must catch it, and how that fails. */
  readonly caughtBy: readonly [Scenario, RegExp]
}

/** Adds a test for each wrong guard, which shows that the scenarios notice its flaw. */
export function failsScenarios(t: Test, guards: readonly WrongGuard[]): void {
  for (const { flaw, open, caughtBy } of guards) {
    const [title, message] = caughtBy
    t.test(`a guard that ${flaw} fails the scenario "${title}"`, (t) =>
      t.rejects(runScenario(t, { open, title, base: tokenBases['16-digit tokens'] }), {
        code: 'ERR_ASSERTION',
        message,
      }),
    )
  }
}

async function runScenario(
  t: Test,
  { open, title, base }: { open: OpenStore; title: Scenario; base: number },
): Promise<void> {
  const resource = randomUUID()
  await scenarios[title]({ store: await open(t), resource, holder: (n) => ({ resource, token: base + n }) })
}

async function increment(store: Store, fence: Fence): Promise<void> {
  await store.write(fence, ((await store.read(fence)) ?? 0) + 1)
}

async function isBlocked({ transactions }: Store): Promise<boolean> {
  return (await transactions?.isBlocked()) ?? false
}

/** Starts a write, and pauses it after the check. The result resumes it, and tells whether it succeeded. */
async function startPausedWrite(store: Store, fence: Fence, value: number): Promise<() => Promise<boolean>> {
  const { promise: resumed, resolve: resume } = Promise.withResolvers<void>()
  const { promise: paused, resolve: reportPause } = Promise.withResolvers<void>()
  const writing = store.write(fence, value, () => {
    reportPause()
    return resumed
  })
  await Promise.race([paused, writing.then(() => Promise.reject(new Error('the write did not pause')))])
  return async () => {
    resume()
    const [result] = await Promise.allSettled([writing])
    return result.status === 'fulfilled'
  }
}

async function isAccepted(call: Promise<unknown>): Promise<boolean> {
  try {
    await call
    return true
  } catch (error) {
    if (String(error).includes('LK412')) return false
    throw error
  }
}

async function assertAccepted(call: Promise<unknown>): Promise<void> {
  assert.ok(await isAccepted(call), 'the holder was rejected')
}

async function assertRejected(call: Promise<unknown>): Promise<void> {
  assert.ok(!(await isAccepted(call)), 'a former holder was accepted')
}

async function assertValue(store: Store, fence: Fence, expected: number | null): Promise<void> {
  const value = await store.read(fence)
  assert.equal(value, expected, `the counter is ${value}, not ${expected}`)
}
