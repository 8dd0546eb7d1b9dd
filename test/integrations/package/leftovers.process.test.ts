// Tests that the packages omit what running an example leaves in a checkout, which can include a node's data.
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t from 'tap'
import { root } from '../../support/checkout.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { createProject } from '../../support/projects.ts'

const checkout = createProject(t)
const { name, version, files } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
write('package.json', JSON.stringify({ name, version, files }))
write('README.md', '[Examples](examples)')
write('examples/python/lock.py', '')
for (const leftover of ['__pycache__', '.venv', '.holdfast', 'node_modules'])
  write(`examples/python/${leftover}/file`, '')

function write(path: string, text: string): void {
  mkdirSync(dirname(join(checkout.directory, path)), { recursive: true })
  writeFileSync(join(checkout.directory, path), text)
}

t.test('the tarball has an example without its leftovers', async (t) => {
  const tarball = checkout.run('npm', 'pack', '--silent').trim()
  t.equal(checkout.run('tar', '-tzf', tarball, 'package/examples'), 'package/examples/python/lock.py\n')
})

t.test('the manual of the Debian package has an example without its leftovers', async (t) => {
  const { copyManual } = await import(join(root, 'scripts/pack/manual.mjs'))
  const manual = temporaryDirectory(t)
  copyManual({ from: checkout.directory, to: manual })
  t.same(readdirSync(join(manual, 'examples/python')), ['lock.py'])
})
