import t from 'tap'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { exitCodes } from '../../../src/server/exit-codes.ts'
import { root } from '../../support/checkout.ts'

t.test('every exit reason has its own exit code, which is neither 0 nor in the range of signals', (t) => {
  const codes = Object.values(exitCodes).map(({ code }) => code)
  t.equal(new Set(codes).size, codes.length)
  for (const code of codes) t.ok(code > 0 && code < 126, String(code))
  t.end()
})

t.test('the node reference lists every exit code, and agrees with the systemd unit about restarts', async (t) => {
  const page = readFileSync(join(root, 'docs/reference/nodes.md'), 'utf8')
  const unit = readFileSync(join(root, 'deploy/debian/holdfast@.service'), 'utf8')
  const [setting = '', permanent = ''] = /^RestartPreventExitStatus=(.*)\n/m.exec(unit) ?? []
  const rows = Object.entries(exitCodes)
    .toSorted(([, a], [, b]) => a.code - b.code)
    .map(
      ([reason, { code }]) =>
        `| ${code} | \`${reason}\` | ${permanent.split(' ').includes(String(code)) ? 'no' : 'yes'}`,
    )
  t.same(page.match(/^\| \d+ \| `\w+` \| \w+/gm), rows)
  t.ok(page.includes(setting), 'the example unit has the same list')
})
