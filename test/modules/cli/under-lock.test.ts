import { pathToFileURL } from 'node:url'
import t from 'tap'
import { Output } from '../../../src/cli/output/output.ts'
import { SignalHandler } from '../../../src/cli/supervise/signals.ts'
import type * as UnderLock from '../../../src/cli/supervise/under-lock.ts'
import { fromRoot } from '../../support/checkout.ts'

// Import the compiled module, because it starts the watchdog process from a compiled file.
const { prepare, runUnderLock: runUnder }: typeof UnderLock = await import(
  pathToFileURL(fromRoot('src/cli/supervise/under-lock.ts')).href
)

/**
 * Runs a nonexistent program with a grace period of a second, so that the result shows whether it would have started.
 * The lock has `remainingMs` left, and `meanwhile` changes that once the call has begun.
 */
async function attempt(remainingMs: number, meanwhile: (events: Events) => void = () => {}) {
  const lost = new AbortController()
  const releases: unknown[] = []
  const lock = {
    name: 'late',
    token: 7,
    signal: lost.signal,
    remainingMs: () => remainingMs,
    release: async ({ cause }: { cause?: unknown } = {}) => void releases.push(cause),
  }
  const output = new Output({ json: false })
  const prepared = await prepare({
    command: ['true'],
    ttlMs: 3000,
    graceMs: 1000,
    lingerMs: 0,
    forwardsReload: false,
    output,
  })
  using signals = new SignalHandler()
  const command = ['/no/such/program']
  const running = runUnder({ lock, prepared: { ...prepared, command }, signals, output })
  setImmediate(meanwhile, {
    leave: (ms) => (remainingMs = ms),
    revoke: () => lost.abort(),
    terminate: () => signals.end('SIGTERM'),
  })
  return { end: await running, releases }
}

interface Events {
  leave(remainingMs: number): void
  revoke(): void
  terminate(): void
}

const unstarted = { kind: 'lost', isUnstarted: true }
const started = { message: /could not be started/ }

t.test('if the lock is lost before the command starts, the command is not started', async (t) => {
  t.same(await attempt(0), { end: unstarted, releases: [] })
})

t.test('with more than the grace period left, the command starts without a renewal', async (t) => {
  await t.rejects(attempt(1001), started)
})

t.test('with only the grace period left, the command waits for a renewal', async (t) => {
  for (const renewedMs of [2800, 900])
    await t.rejects(
      attempt(800, ({ leave }) => leave(renewedMs)),
      started,
      `it starts after a renewal that leaves ${renewedMs} ms`,
    )
  t.same(await attempt(1000, ({ leave }) => leave(0)), { end: unstarted, releases: [] }, 'expired')
  t.same(
    await attempt(1000, ({ revoke }) => revoke()),
    { end: unstarted, releases: ['the lock was lost before the command started'] },
    'revoked',
  )
  t.same(
    await attempt(1000, ({ terminate }) => terminate()),
    { end: { kind: 'ended', code: 143 }, releases: ['stopped before the command started'] },
    'terminated',
  )
})
