// Tests the record that a cluster enforces permissions, and what a node without an access file concludes about its peers.
import t from 'tap'
import { accessSettings } from '../../../src/base/config-source.ts'
import { Enforcement } from '../../../src/service/auth/enforcement.ts'
import type { EnforcementMode } from '../../../src/service/auth/enforcement.ts'
import { createLog } from '../../../src/telemetry/log.ts'
import { startGuarded } from '../../support/http/guarded.ts'
import { createNode } from '../../support/http/one-member.ts'

const log = createLog('n1', 'silent')

t.test('only a node that enforces permissions records that in the lock table', async (t) => {
  const { node, as } = await startGuarded(t, { ann: { hold: ['a/'] } }, { mode: 'report' })
  for (const mode of ['unset', 'open', 'report', 'require'] as const) {
    new Enforcement(mode, node, log).check()
    // This command follows the record in the log.
    await as('ann').lock('acquire', `a/${mode}`)
    t.equal(node.replica?.table.requiresAccess, mode === 'require', mode)
  }
})

t.test('only a node that may have to close is contradicted by a peer that enforces permissions', async (t) => {
  const node = createNode()
  const isContradicted = (mode: EnforcementMode, peerMode: string): boolean =>
    new Enforcement(mode, node, log).isContradictedBy(accessSettings({ mode: peerMode, digest: null }))
  t.ok(isContradicted('unset', 'require'))
  t.notOk(isContradicted('unset', 'report'))
  for (const mode of ['open', 'report', 'require'] as const) t.notOk(isContradicted(mode, 'require'), mode)
})

t.test('a node without an access file warns once when its lock table has an owner', async (t) => {
  const { node, as } = await startGuarded(t, { ann: { hold: ['a'] } }, { mode: 'report' })
  const warnings: unknown[] = []
  const enforcement = new Enforcement('unset', node, {
    ...log,
    warn: (message: unknown) => void warnings.push(message),
  })
  enforcement.check()
  t.same(warnings, [])
  await as('ann').lock('acquire', 'a', { ttlMs: 600_000 })
  enforcement.check()
  enforcement.check()
  t.match(warnings, [/will stop serving clients/])
})
