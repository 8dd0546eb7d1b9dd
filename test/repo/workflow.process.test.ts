import t from 'tap'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { root } from '../support/checkout.ts'

t.test('actionlint accepts the GitHub Actions workflows', async (t) => {
  const actionlint = join(root, 'node_modules/.cache/holdfast-actionlint/bin/actionlint')
  const { status, stdout } = spawnSync(actionlint, { cwd: root, encoding: 'utf8' })
  t.same({ status, stdout }, { status: 0, stdout: '' })
})
