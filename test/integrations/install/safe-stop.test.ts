// Checks that the Debian package lets a node wait for a safe stop. debian/debian.release.test.ts tries it under systemd.
import { readFileSync } from 'node:fs'
import t from 'tap'
import { root } from '../../support/checkout.ts'

t.test('systemd sets no time limit for a node that waits for a safe stop', async (t) => {
  const unit = readFileSync(`${root}deploy/debian/holdfast@.service`, 'utf8')
  t.same(unit.match(/^Timeout(Stop)?Sec=.*/gm), ['TimeoutStopSec=infinity'])
})
