// S1 S2 S3 S5 S6 S9 L1 L2 L3: the property of network partitions, as `npm test` runs it. main.ts runs it with flags.
import t from 'tap'
import { propertySeed } from '../../../support/fast-check.ts'
import { checkPartitions, defaultRuns } from './property.ts'

await checkPartitions(t, { seed: propertySeed, runs: defaultRuns })
