// Tests that the guard tables and fence directories of every release keep their tokens.
import t from 'tap'
import { releases } from '../released/builds.ts'
import { testUpgradeFrom } from './earlier-releases.ts'
import { startPostgres } from './postgres-server.ts'

t.setTimeout(1_800_000)

const client = await (await startPostgres(t)).connect()
for (const release of releases) await t.test(release.version, (t) => testUpgradeFrom(t, release, client))
