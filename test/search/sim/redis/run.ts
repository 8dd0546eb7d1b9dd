// Runs seeds of the Redis simulation: lock libraries contend while one fault follows another. The checks take the
// clients' side, because the log of a cluster that executes an abandoned command is perfectly consistent.
import { assert } from '../../../../src/base/assert.ts'
import { HarnessError, rethrowHarnessError } from '../../../support/harness-error.ts'
import { createRandom } from '../../../support/random.ts'
import type { Random } from '../../../support/random.ts'
import { LockLibrary, patientMs } from './client.ts'
import { RedisCluster, stallDisk } from './cluster.ts'
import { OneShotClient } from './one-shot-client.ts'
import { Readers } from './readers.ts'
import { runTransactions } from './transactions.ts'

export type RedisCounts = LockLibrary['counts'] & { failedCalls: number; stuckKeys: number; checkedReplies: number }

const checkEveryMs = 25
const faultsPerSeed = 3

/** Each injects a fault, and returns the function that ends it. */
const faults: Record<
  string,
  (cluster: RedisCluster, node: RedisCluster['nodes'][number], random: Random) => () => void
> = {
  pause: (_, { party }) => (party.pause(), () => party.resume()),
  crash: (_, node) => (node.crash(), () => node.start()),
  'held output': (cluster, node) => cluster.hold(node, null),
  'held input': (cluster, node) => cluster.hold(null, node),
  'slow disks': ({ nodes }, _, random) => {
    const stalled = nodes.filter(({ member }) => (member.node?.replica ?? null) !== null && random.chance(0.8))
    const ends = stalled.map((node) => stallDisk(node))
    return () => ends.forEach((end) => end())
  },
  transfer: (_, { member }) => (member.node?.replica?.operators.transfer({ to: null, done: () => {} }), () => {}),
  partition: (cluster, node, random) => {
    const since = cluster.time.now()
    const heal = cluster.isolate(node)
    // A partition too short for the node to notice is only a slow network, against which Redis has no defense either.
    return () => heal(() => (cluster.time.now() - since > patientMs ? random.between(0, 1500) : random.between(0, 300)))
  },
}

interface Profile {
  readonly faults: readonly string[]
  readonly mayFailCalls: boolean
  /** Crashes and network faults can lose a release or hold back a client's close, as they can on Redis. */
  readonly hasNetworkFaults: boolean
  readonly overlappingMax: number
  durationMs(random: Random): number
}

const shortStalls: Profile = {
  faults: ['pause', 'transfer'],
  mayFailCalls: false,
  hasNetworkFaults: false,
  overlappingMax: 1,
  durationMs: (random) => random.between(50, 850),
}
const longStalls: Profile = {
  faults: ['pause'],
  mayFailCalls: true,
  hasNetworkFaults: false,
  overlappingMax: 1,
  durationMs: (random) => random.between(850, random.pick([1600, 2500, 6500])),
}
const slowDisks: Profile = {
  faults: ['slow disks'],
  mayFailCalls: true,
  hasNetworkFaults: false,
  overlappingMax: 1,
  durationMs: (random) => random.between(100, 900),
}
const allFaults: Profile = {
  faults: Object.keys(faults),
  mayFailCalls: true,
  hasNetworkFaults: true,
  overlappingMax: 3,
  durationMs: (random) => (random.chance(0.7) ? random.between(2200, 3500) : random.between(50, 1200)),
}

/** Rejects if a guarantee is violated. */
export async function runRedisSeed(seed: number, print: (line: string) => void = () => {}): Promise<RedisCounts> {
  const random = createRandom(`redis ${seed}`)
  const profile = random.pick([shortStalls, longStalls, slowDisks, allFaults, allFaults, allFaults])
  const cluster = await RedisCluster.start(seed)
  const log = (line: string): void => print(`${(cluster.time.now() / 1000).toFixed(3)} ${line}`)
  const { hasNetworkFaults } = profile
  const depsOf = (value: string) => ({ cluster, log, value, hasNetworkFaults, random: random.fork(value) })
  const oneShots = Array.from({ length: 5 }, (_, number) => new OneShotClient(depsOf(`once-${number}`)))
  const keys = random.whole(2, 4)
  const clients = Array.from(
    { length: random.whole(4, 7) },
    (_, number) => new LockLibrary({ ...depsOf(`client-${number}`), key: `key-${number % keys}` }),
  )
  const { violations } = cluster.evidence
  let seenIndex = 0
  const pass = async (ms: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += checkEveryMs) {
      await cluster.time.advance(checkEveryMs)
      if (violations.length > 0) throw violations[0]
      for (const client of clients) {
        const { index, value } = cluster.read(client.key)
        // After a crash, the other tables may lag behind the replies of the crashed node.
        if (index >= seenIndex) check(cluster.time.now(), client, clients, value)
        seenIndex = Math.max(seenIndex, index)
      }
    }
  }
  try {
    for (const client of [...clients, ...oneShots]) void client.run()
    const hasReaders = random.fork('reads').chance(0.5)
    if (hasReaders || random.fork('bursts').chance(0.5)) {
      // Without a latency, a read barrier would end before the next command could arrive.
      cluster.latencyMs = random.fork('latency').pick([1, 3])
      const bursts = hasReaders ? new Readers(depsOf('readers')).run() : runTransactions(depsOf('transactions'))
      bursts.catch((error: unknown) => violations.push(error))
    }
    await pass(300)
    for (let count = 0; count < faultsPerSeed; count++) {
      await injectFaults({ cluster, profile, random, log, pass })
      await pass(random.between(1000, 2000))
    }
    const released = oneShots.flatMap(({ releasedKeys }) => releasedKeys)
    const cleared = oneShots.flatMap(({ clearedKeys }) => clearedKeys)
    await pass(300)
    const stuck = released.filter((key) => cluster.read(key).value !== null)
    const returned = stuck.find((key) => cleared.includes(key))
    const failed = oneShots.flatMap(({ failedCalls }) => failedCalls)
    assert(returned === undefined, () => `S4: ${returned} came back after its release`)
    assert(hasNetworkFaults || stuck.length === 0, () => `H86: a stall left ${stuck.join(', ')} stuck`)
    assert(profile.mayFailCalls || failed.length === 0, () => `H87: a short stall failed the call of ${failed[0]}`)
    const total = (name: keyof LockLibrary['counts']): number =>
      clients.reduce((sum, { counts }) => sum + counts[name], 0)
    return {
      grants: total('grants'),
      timeouts: total('timeouts'),
      closes: total('closes'),
      failedCalls: failed.length,
      stuckKeys: stuck.length,
      checkedReplies: cluster.evidence.checkedReplies,
    }
  } catch (cause) {
    const at = (cluster.time.now() / 1000).toFixed(3)
    throw new Error(`seed ${seed} at ${at} s: ${String(cause)}\n  npm run sim -- --redis --seed ${seed}`, { cause })
  } finally {
    await cluster.remove()
  }
}

interface FaultDeps {
  readonly cluster: RedisCluster
  readonly profile: Profile
  readonly random: Random
  readonly log: (line: string) => void
  readonly pass: (ms: number) => Promise<void>
}

/** Injects a few faults, each during the previous one and often at the same node, and then ends them together. */
async function injectFaults({ cluster, profile, random, log, pass }: FaultDeps): Promise<void> {
  const pickNode = () => (random.chance(0.5) ? cluster.leader : null) ?? random.pick(cluster.nodes)
  const count = random.whole(1, profile.overlappingMax)
  // The limit on a delayed command excludes the leader's stalls (docs/reference/redis.md), so a pause
  // overlaps with nothing.
  const kinds = Object.entries(faults).filter(
    ([name]) => profile.faults.includes(name) && (count === 1 || name !== 'pause'),
  )
  const ends: (() => void)[] = []
  for (let node = pickNode(); ends.length < count; node = random.chance(0.6) ? node : pickNode()) {
    if (ends.length > 0) await pass(random.between(0, random.pick([50, 1500])))
    const [[name, inject] = []] = kinds.splice(random.whole(0, kinds.length - 1), 1)
    if (inject === undefined) throw new HarnessError('the profile has too few kinds of faults')
    log(`fault: ${name}, ${node.member.id}`)
    ends.push(inject(cluster, node, random))
  }
  await pass(profile.durationMs(random))
  log('the faults end')
  for (const end of ends) end()
}

function check(now: number, client: LockLibrary, clients: readonly LockLibrary[], stored: string | null): void {
  const { key, value } = client
  assert(!client.hasReleased || stored !== value, () => `S4: ${key} came back after ${value} released it`)
  if (client.holdsUntil <= now) return
  const rival = clients.find((other) => other !== client && other.key === key && other.holdsUntil > now)
  assert(rival === undefined, () => `S5: ${value} and ${rival?.value} both hold ${key}`)
  assert(stored === value, () => `S5: ${value} relies on ${key}, which has the value ${stored}`)
}

/** Implements `npm run sim -- --redis`. Returns whether all seeds passed. */
export async function runRedisSeeds(
  from: number,
  count: number,
  { quiet, log }: { quiet: boolean; log?: (line: string) => void },
): Promise<boolean> {
  const totals = { grants: 0, timeouts: 0, closes: 0, failedCalls: 0, stuckKeys: 0, failed: 0 }
  for (let seed = from; seed < from + count; seed++) {
    try {
      const counts = await runRedisSeed(seed, log)
      for (const name of ['grants', 'timeouts', 'closes', 'failedCalls', 'stuckKeys'] as const)
        totals[name] += counts[name]
      if (!quiet) console.log(`seed ${seed}: ${counts.grants} grants, ${counts.timeouts} timeouts`)
    } catch (error) {
      rethrowHarnessError(error, `seed ${seed}`)
      totals.failed++
      console.log(error instanceof Error ? error.message : error)
    }
  }
  const { grants, timeouts, closes, failedCalls, stuckKeys, failed } = totals
  console.log(
    `${count} seeds: ${grants} grants, ${timeouts} timeouts, ${closes} closed connections, ` +
      `${failedCalls} failed calls, ${stuckKeys} keys stuck after crashes and network faults, ${failed} failed`,
  )
  return failed === 0
}
