// Drops the packets of a holder, as if its host were lost. The cases are in lost-host.ts.
import { spawnSync } from 'node:child_process'
import t from 'tap'
import { fromRoot } from '../../support/checkout.ts'

// PostgreSQL refuses to run as root, so a user namespace that maps us to root does not help.
const skip = process.getuid?.() === 0 ? false : 'a network namespace for PostgreSQL needs root'

t.test('a lost host does not block its successor', { skip, timeout: 180_000 }, async (t) => {
  const cases = fromRoot('test/integrations/stores/lost-host.ts')
  const { status, stdout, stderr } = spawnSync('unshare', ['--net', process.execPath, cases], { encoding: 'utf8' })
  t.equal(status, 0, 'all cases pass', { stdout, stderr })
  t.equal(stdout.match(/^ok /gm)?.length, 2)
})
