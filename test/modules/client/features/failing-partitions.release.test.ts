// The scenarios of failing partitions that need many minutes of virtual time.
import t from 'tap'
import { testOccasionalFailures, testSharedOutage } from './failing-partitions.ts'

testOccasionalFailures(t, 181_000)
testSharedOutage(t, { timeoutMs: 35_000, outageMs: 300_000 })
