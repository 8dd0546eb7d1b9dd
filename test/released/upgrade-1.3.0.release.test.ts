// Each release has its own file, so that the upgrades run in parallel.
import t from 'tap'
import { testUpgradeFrom } from './upgrade.ts'

t.test('a cluster of 1.3.0', (t) => testUpgradeFrom(t, '1.3.0'))
