// Shows that a network partition causes no split brain. The leader is cut off together with Alice, who holds a lock,
// and with Carol, who asks for a free one. Bob is on the side of the majority, and asks for Alice's lock.
//
//     Alice --+            |   follower -- Bob
//             +-- leader   |      |
//     Carol --+            |   follower
import assert from 'node:assert/strict'
import { leaderOf, startCluster } from '../cluster.js'
import { Client } from './client.js'
import { heading, narrate } from './narration.js'

const cluster = await startCluster({ faults: true })
const formerLeader = await leaderOf(cluster.nodes)
const majority = cluster.nodes.filter((node) => node !== formerLeader)
const alice = new Client('Alice', formerLeader)
const carol = new Client('Carol', formerLeader)
const bob = new Client('Bob', majority[0])

heading(`Three nodes are connected, and ${formerLeader.id} is the leader`)
const aliceGrant = await alice.acquire('report', { ttlMs: 6000 })
assert.equal(aliceGrant.status, 200, 'Alice gets the lock')
const aliceRenewal = await alice.renew(aliceGrant)
assert.equal(aliceRenewal.status, 200, 'Alice can renew the lock')

heading(`A network partition cuts off ${formerLeader.id}, together with Alice and Carol`)
cluster.isolate(formerLeader)
const aliceHolding = alice.holdUntilLost(aliceRenewal)
const [carolResponse, bobGrant] = await Promise.all([
  carol.acquire('invoices', { ttlMs: 60_000 }),
  bob.acquireWithRetries('report', { ttlMs: 60_000, waitMs: 20_000 }),
  narrateLeader(majority),
])
assert.equal(carolResponse.status, 503, 'the minority grants nothing, not even a free lock')
assert.equal(bobGrant.status, 200, 'the majority grants the lock to Bob')
assert.ok(bobGrant.body.token > aliceGrant.body.token, 'Bob has a higher fencing token')
const { stoppedAt, deadline } = await aliceHolding
assert.ok(stoppedAt < deadline, 'Alice stops before her deadline')
assert.ok(deadline < bobGrant.receivedAt, "Bob gets the lock only after Alice's deadline")

heading('The network partition heals')
cluster.heal()
await narrateLeader(cluster.nodes)
const lateRenewal = await alice.renew(aliceGrant)
assert.equal(lateRenewal.body.code, 'token_stale', "Alice's token is rejected")
const bobRelease = await bob.release(bobGrant)
assert.equal(bobRelease.status, 200, 'Bob still holds the lock')
const carolGrant = await carol.acquire('invoices', { ttlMs: 60_000 })
assert.equal(carolGrant.status, 200, "Carol's first request has not taken the lock")

await cluster.stop()
console.log('\nOnly the majority granted a lock, and there were never two holders.')

/** @param {typeof cluster.nodes} nodes */
async function narrateLeader(nodes) {
  const leader = await leaderOf(nodes)
  const ids = nodes.map(({ id }) => id)
  narrate(ids.join(', '), `agree that ${leader.id} is the leader`)
}
