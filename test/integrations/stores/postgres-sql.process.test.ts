// Tests the guard's SQL on Debian's PostgreSQL. postgres-versions.release.test.ts repeats this on other versions.
import t from 'tap'
import { startPostgres } from '../../support/stores/postgres-server.ts'
import { testRequiredGuard } from './required-guard.ts'
import { testStallLimits } from './stall-limits.ts'
import { testTokenProtection } from './token-protection.ts'

const server = await startPostgres(t)
await t.test('tables that require the guard', (t) => testRequiredGuard(t, server))
await t.test('limits for a stalled holder', (t) => testStallLimits(t, server))
await t.test('omitted and dropped tokens', (t) => testTokenProtection(t, server))
