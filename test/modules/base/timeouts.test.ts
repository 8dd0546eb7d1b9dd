// Asserts the order of the durations that depend on each other.
import t from 'tap'
import { asClusterTime } from '../../../src/base/ids.ts'
import * as timeouts from '../../../src/base/timeouts.ts'
import { oldestBucketAt } from '../../../src/lockfsm/dedup/tombstones.ts'
import { ageMaxMs } from '../../../src/lockfsm/rules/admission.ts'
import { aheadMaxMs, stepMaxMs } from '../../../src/raft/cluster-time.ts'
import { defaultRaftOptions } from '../../../src/raft/options.ts'

const { heartbeatMs, electionTimeoutMinMs, electionTimeoutMaxMs } = defaultRaftOptions
const { noLeaderAfterMs, attemptMaxMs, stalledAfterMs, listenersCutOffAfterMs } = timeouts
/** The bounds of L4. */
const roundTripMs = 600
const recoveryMs = 15_000

const orders: Record<string, readonly [shorterMs: number, longerMs: number]> = {
  'an idle leader loses no cluster time': [heartbeatMs, stepMaxMs],
  'followers tolerate several lost heartbeats': [4 * heartbeatMs, electionTimeoutMinMs],
  'a leader keeps a distant quorum': [roundTripMs + heartbeatMs, electionTimeoutMaxMs],
  'cluster time keeps running during a distant commit': [2 * roundTripMs, aheadMaxMs],
  'a call outlasts an election with a split vote': [2 * electionTimeoutMaxMs, noLeaderAfterMs],
  'a listener outlasts an election with a split vote': [2 * electionTimeoutMaxMs, listenersCutOffAfterMs],
  'a read at a distant follower completes in time': [timeouts.readRetryAfterMs + 3 * roundTripMs, noLeaderAfterMs],
  'a client waits long enough to hear that there is no leader': [noLeaderAfterMs, attemptMaxMs],
  'a client waits long enough for the result of a membership change': [timeouts.memberChangeWaitMs, attemptMaxMs],
  'a node waits for an outcome for as long as its client does': [attemptMaxMs, timeouts.unknownAfterMs],
  'a command is valid for as long as its call is open': [timeouts.unknownAfterMs, ageMaxMs],
  'waiters leave a stalled node before they lose their queue positions': [2 * stalledAfterMs, timeouts.nodeLostMs],
  'listeners leave a stalled node within the bound of L4': [2 * stalledAfterMs + listenersCutOffAfterMs, recoveryMs],
}

t.test('the durations that depend on each other are in order', async (t) => {
  for (const [why, [shorterMs, longerMs]] of Object.entries(orders)) t.ok(shorterMs < longerMs, why)
})

t.test('H15 a tombstone outlives every delayed copy of its command', async (t) => {
  t.ok(oldestBucketAt(asClusterTime(2 * ageMaxMs)) <= 0)
})
