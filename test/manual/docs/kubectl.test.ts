// Checks the documented `kubectl` commands for a race that the tests with a real control plane rarely hit.
import t from 'tap'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { blocksOf } from '../../support/docs/pages.ts'
import { root } from '../../support/checkout.ts'

const commands = readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.md'))
  .flatMap((file) => blocksOf(`docs/${file}`))
  .flatMap(({ page, text }) => text.split('\n').map((command) => ({ page, command })))

// A rolling update can remove a pod after kubectl has listed it. kubectl then does not learn that pod's UID, mistakes its
// replacement of the same name for it, and waits for a deletion that never comes.
t.test('a command that deletes pods by their label does not wait for them', async (t) => {
  const deletions = commands.filter(({ command }) => /kubectl .*delete pods? .*(-l|--selector)\b/.test(command))
  t.not(deletions.length, 0)
  for (const { page, command } of deletions) t.match(command, '--wait=false', page)
})
