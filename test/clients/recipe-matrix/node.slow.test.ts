// Runs every recipe of the Node client, in each of its modes, through every event of the conformance matrix. The cluster
// runs on virtual time. All recipes meet an event at the same time, each with its own client and lock.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import t from 'tap'
import { isHoldfastError, LockClient } from '../../../src/client/index.ts'
import type { ClientLock, Trouble } from '../../../src/client/index.ts'
import { HeldSession } from '../../../src/client/recipes/session.ts'
import { TestCluster } from '../../../src/testing/index.ts'
import { watchFates } from './fates.ts'
import { events, nodeEvents } from './matrix.ts'
import type { NodeEvent } from './matrix.ts'
import { recipes } from './recipes.ts'
import type { Recipe } from './recipes.ts'

const ttlMs = 6000
/** Warnings about an outage depend on its timing, and have their own tests. */
const outageKinds: readonly Trouble['kind'][] = ['unreachable', 'recovered', 'renewal_late']

function describe(error: unknown): string {
  if (!isHoldfastError(error)) return 'failure'
  const endedBy = error.code === 'lock_lost' ? error.details.endedBy : undefined
  return endedBy === undefined ? error.code : `${error.code} ${endedBy}`
}

const callbackFaults: Partial<Record<NodeEvent, () => unknown>> = {
  'callback throws': () => assert.fail('the logger is broken'),
  'callback rejects': () => Promise.reject(new Error('the logger is broken')),
}

/** One recipe that meets one event. */
class Trial {
  readonly told: string[] = []
  readonly client: LockClient
  readonly lock: string
  token: number | undefined
  /** Whether the rival got the lock while the work had not been told to stop. */
  hasOverlap = false
  rival: ClientLock | null = null
  /** Makes the work return. */
  finish: () => void = () => {}
  readonly start: () => void
  #isWorking = false
  #fail: (error: Error) => void = () => {}

  constructor(cluster: TestCluster, event: NodeEvent, name: string, recipe: Recipe) {
    const tell = (channel: string) => (error: unknown) => {
      this.told.push(`${channel} ${describe(error)}`)
      return channel === 'onError' ? callbackFaults[event]?.() : undefined
    }
    const onTrouble = ({ kind }: Trouble) => {
      if (!outageKinds.includes(kind)) this.told.push(`onTrouble ${kind}`)
      return callbackFaults[event]?.()
    }
    const timeoutMs = event === 'outage during release' ? ttlMs / 6 : undefined
    this.client = cluster.client({
      ttlMs,
      timeoutMs,
      onTrouble,
      key: cluster.keyOf(event === 'denied' ? 'reader' : 'app'),
    })
    this.lock = recipe.lockOf?.(name) ?? name
    const work = async ({ signal }: { signal: AbortSignal }): Promise<void> => {
      const isFirst = !this.told.includes('work')
      if (!this.told.includes('again')) this.told.push(isFirst ? 'work' : 'again')
      if (!isFirst) return new Promise(() => {})
      this.#isWorking = true
      const onAbort = () => ((this.#isWorking = false), tell('signal')(signal.reason))
      signal.addEventListener('abort', onAbort)
      const stops = event === 'work hangs' ? new Promise(() => {}) : once(signal, 'abort')
      try {
        await Promise.race([
          stops,
          new Promise<void>((resolve, reject) => ([this.finish, this.#fail] = [resolve, reject])),
        ])
      } finally {
        this.#isWorking = false
        signal.removeEventListener('abort', onAbort)
      }
      signal.throwIfAborted()
    }
    const options = event === 'maximum hold time' ? { maxHoldMs: 2 * ttlMs } : {}
    this.start = () =>
      void recipe
        .start({ client: this.client, name, options, work, tell })
        ?.then(() => this.told.push('resolves'), tell('rejects'))
  }

  fail(): void {
    this.#fail(new Error('the database is down'))
  }

  async contend(rival: LockClient): Promise<void> {
    this.rival = await rival.acquire(this.lock, { waitMs: Infinity })
    this.hasOverlap = this.#isWorking
  }
}

async function cutOff(cluster: TestCluster, trials: readonly Trial[], forMs: number): Promise<void> {
  const outage = cluster.partition(trials.map(({ client }) => client))
  await cluster.advance(forMs)
  await outage.heal()
}

const revokeAll = (cluster: TestCluster, trials: readonly Trial[]) =>
  Promise.all(trials.map(({ lock }) => cluster.revokeLock(lock)))

const failAll = (_: TestCluster, trials: readonly Trial[]) => trials.forEach((trial) => trial.fail())

const causes: Record<NodeEvent, (cluster: TestCluster, trials: readonly Trial[], operator: LockClient) => unknown> = {
  denied: () => {},
  'outage shorter than the TTL': (cluster, trials) => cutOff(cluster, trials, ttlMs / 2),
  'outage longer than the TTL': (cluster, trials) => cutOff(cluster, trials, 2 * ttlMs),
  'work throws': failAll,
  'work hangs': revokeAll,
  revoked: revokeAll,
  broken: (cluster, trials) => Promise.all(trials.map(({ lock }) => cluster.breakLock(lock))),
  paused: (cluster, _, operator) => cluster.until(operator.pause('*')),
  'paused, revoked and resumed': async (cluster, trials, operator) => {
    await cluster.until(
      Promise.all(trials.map(({ lock }) => operator.pause(lock, { revoke: true, waitMs: 2 * ttlMs }))),
    )
    await cluster.advance(ttlMs)
    assert(
      trials.every(({ rival, told }) => rival === null && !told.includes('again')),
      'no paused lock is granted',
    )
    await cluster.until(Promise.all(trials.map(({ lock }) => operator.resume(lock))))
  },
  'maximum hold time': () => {},
  closed: (cluster, trials) => cluster.until(Promise.all(trials.map(({ client }) => client.close()))),
  'outage during release': (cluster, trials) => {
    for (const trial of trials) trial.finish()
    return cutOff(cluster, trials, ttlMs / 3)
  },
  'callback throws': failAll,
  'callback rejects': failAll,
}

/** Makes each client report an outage, so that it reports the recovery when it gets its next response. */
async function reportOutage(cluster: TestCluster, trials: readonly Trial[]): Promise<void> {
  await using _ = cluster.partition(trials.map(({ client }) => client))
  await cluster.until(Promise.allSettled(trials.map(({ client, lock }) => client.inspect(lock, { timeoutMs: 6000 }))))
}

const modes = Object.entries(recipes).flatMap(([method, ofMethod]) =>
  Object.entries(ofMethod).map(([mode, recipe]) => ({ title: `${method}, ${mode}`, recipe })),
)

for (const event of [...events, ...nodeEvents]) {
  t.test(event, async (t) => {
    const identities = { app: { hold: ['*'] }, ops: { operate: ['*'] }, reader: { read: ['*'], hold: ['elsewhere'] } }
    await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1, identities })
    const rival = cluster.client({ key: cluster.keyOf('app'), ttlMs: 3_600_000 })
    const fates = await cluster.until(watchFates(rival))
    const trials = modes.map(({ recipe }, index) => new Trial(cluster, event, `lock-${index}`, recipe))
    if (event in callbackFaults) {
      const warnings = t.capture(process, 'emitWarning')
      await reportOutage(cluster, trials)
      t.match(
        warnings.args().map(([message]) => message),
        trials.map(() => /^onTrouble failed .* the logger is broken/),
      )
    }
    for (const trial of trials) trial.start()
    await cluster.advance(ttlMs)
    if (event !== 'denied') for (const trial of trials) trial.contend(rival).catch(() => {})
    await cluster.advance(100)
    await causes[event](cluster, trials, cluster.client({ key: cluster.keyOf('ops') }))
    await cluster.advance(2 * ttlMs)
    for (const trial of trials) await trial.rival?.release()
    await cluster.advance(event === 'denied' ? 3 * ttlMs : 1.5 * ttlMs)

    for (const [index, { told, lock, hasOverlap }] of trials.entries()) {
      const { title = '', recipe } = modes[index] ?? {}
      // Only a break passes the lock on before its holder has been told.
      const { repeats = false, ...cell } = recipe?.row[event] ?? {}
      const expected = { ...cell, hasOverlap: event === 'broken' }
      t.strictSame(
        { told: repeats ? [...new Set(told)] : told, lock: fates.get(lock) ?? 'never granted', hasOverlap },
        expected,
        title,
      )
    }
  })
}

t.test('every method that takes a lock has a row', async (t) => {
  const methodsOf = (type: { prototype: object }) => Object.getOwnPropertyNames(type.prototype)
  const others = [
    ...[
      'constructor',
      'close',
      'closed',
      'session',
      'revoke',
      'break',
      'pause',
      'resume',
      'listPauses',
      'isReachable',
      'runs',
      'retireSchedule',
      'retireGroup',
      'inspect',
      'listLocks',
      'leader',
      'observe',
      'watch',
      'view',
    ],
    ...[
      'constructor',
      'close',
      'closed',
      'name',
      'subject',
      'take',
      'end',
      'onEnd',
      'beginClose',
      'closeBecause',
      'closeLost',
      'closeInBackground',
      'closeWithoutWaiting',
      'closeThroughOutage',
      'workResources',
      'sessionWork',
      'whenInnerWorkEnded',
      'stop',
      'stopWithoutMember',
      'readTokens',
    ].map((method) => `session.${method}`),
  ]
  const methods = [...methodsOf(LockClient), ...methodsOf(HeldSession).map((method) => `session.${method}`)]
  t.same(methods.filter((method) => !others.includes(method)).sort(), Object.keys(recipes).sort())
})
