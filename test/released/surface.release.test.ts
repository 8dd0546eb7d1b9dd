// The public names of the older releases still exist, including the node's flags that are now hidden aliases.
import t from 'tap'
import { olderReleases } from './builds.ts'
import { testNamesOf } from './names.ts'

t.test('the names of the older releases', (t) => testNamesOf(t, olderReleases))
