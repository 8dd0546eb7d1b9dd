// Runs the golden scripts in `scripts/` and compares their output with the recorded output. UPDATE=1 rewrites them.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { root } from '../../support/checkout.ts'
import { runScript } from '../../support/raft-scripts/script.ts'

const directory = join(root, 'test/modules/raft/scripts')

for (const name of readdirSync(directory).sort()) {
  const text = readFileSync(join(directory, name), 'utf8')
  // A script that reproduces a history from test/HISTORIES.md names its H number in the opening comment.
  const histories = text.slice(0, text.indexOf('\n\n')).match(/\bH\d+\b/g) ?? []
  t.test([...new Set(histories), name.replace('.txt', '').replaceAll('-', ' ')].join(' '), async (t) => {
    const shown = runScript(text)
    if (process.env['UPDATE'] === '1') {
      t.equal(runScript(text), shown, 'a second run of the script shows the same')
      writeFileSync(join(directory, name), shown)
    } else t.equal(shown, text)
    t.match(text, /^# /, 'a script opens with its reason')
    t.ok(text.split('\n').length <= 101, 'a script has at most 100 lines')
  })
}
