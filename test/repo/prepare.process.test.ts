// Tests when scripts/prepare.mjs builds a clone.
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t from 'tap'
import { root } from '../support/checkout.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'

t.test('`npx holdfast` builds a clone only while the command that npx starts is missing', async (t) => {
  const clone = temporaryDirectory(t)
  const add = (file: string, text = ''): void => {
    mkdirSync(dirname(join(clone, file)), { recursive: true })
    writeFileSync(join(clone, file), text)
  }
  const prepare = () =>
    spawnSync(process.execPath, ['scripts/prepare.mjs'], { cwd: clone, env: { npm_command: 'exec' } }).status
  cpSync(join(root, 'scripts'), join(clone, 'scripts'), { recursive: true, dereference: true })
  add('node_modules/typescript/bin/tsc', 'process.exit(7)')
  add('src/cli/main.ts')
  add('build/src/cli/main.js')
  t.equal(prepare(), 7, 'the compiler runs in a clone that an earlier release has built')
  add(JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')).bin.holdfast)
  t.equal(prepare(), 0)
})
