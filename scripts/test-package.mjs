// Tests the package as its users get it: packs it, and installs it into fresh projects (test/package). With micromamba,
// it is also tried with later versions of Node.js.
import { spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { installNode } from './conda-packages.mjs'

process.chdir(join(dirname(fileURLToPath(import.meta.url)), '..'))

const packages = 'build/packages'
rmSync(packages, { recursive: true, force: true })
mkdirSync(packages, { recursive: true })
run('npm', 'pack', '--pack-destination', packages)
run(process.execPath, 'scripts/pack-client.mjs', '--pack-destination', packages)

const versions = 'versions.package.js'
const folder = 'build/test/package'
const tests = readdirSync(folder).filter((name) => name.endsWith('.package.js'))
const hasVersions = [22, 24, 26].every(installNode)
if (!hasVersions)
  process.stderr.write('Not tried with other versions of Node.js: micromamba is missing, or cannot get them.\n')
run(
  'node_modules/.bin/tap',
  'run',
  ...tests.filter((name) => hasVersions || name !== versions).map((name) => join(folder, name)),
)

function run(program, ...words) {
  const { status } = spawnSync(program, words, { stdio: 'inherit' })
  if (status !== 0) process.exit(status ?? 1)
}
