// Runs the same client through a failover of Redis and of Holdfast. Replication stalls, Alice asks for a lock, the
// master crashes, and Bob asks for the same lock. Redis confirms a write before its replica has it, so both get the
// lock. Holdfast confirms a write only when a quorum has it.
import assert from 'node:assert/strict'
import { until } from '../cluster.js'
import { connect } from './client.js'
import { startHoldfast, startRedis } from './servers.js'

console.log('--- Redis with a replica and Sentinel')
assert.deepEqual(await failOver(await startRedis(), 1), ['alice', 'bob'])
console.log('--- Holdfast, with one of its two followers stalled')
assert.deepEqual(await failOver(await startHoldfast(), 1), ['alice'])
console.log('--- Holdfast, with both followers stalled')
assert.ok(!(await failOver(await startHoldfast(), 2)).includes('alice'))
console.log('Redis granted a held lock twice, and Holdfast did not')

/** Returns the clients that were granted the lock. */
async function failOver(servers, stalledCount) {
  // Alice gives up quickly only if no reply can come. Otherwise she outwaits a busy machine.
  const alice = connect('alice', servers.sentinelPorts, stalledCount === 2 ? 2000 : 30_000)
  await until('alice is connected', () => alice.ping())

  servers.stallReplicas(stalledCount)
  console.log('replication stalls')
  const first = await alice.acquire()
  console.log(`alice asks for the lock: ${first}`)
  alice.close()

  await servers.killMaster()
  console.log('the master is killed, and a replica takes over')
  const bob = connect('bob', servers.sentinelPorts)
  const second = await until('bob has a reply', async () => {
    const result = await bob.acquire()
    return result !== 'not confirmed' && result
  })
  console.log(`bob asks for the lock: ${second}`)
  bob.close()
  await servers.stop()

  const holders = [first === 'granted' && 'alice', second === 'granted' && 'bob'].filter(Boolean)
  console.log(`clients that believe they hold the lock: ${holders.join(' and ') || 'none'}`)
  return holders
}
