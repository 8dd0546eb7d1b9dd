// Packs `holdfast-client`: the libraries and the CLI, without the server and its native addon. It is bundled to stay
// below a megabyte, and has the same entry points as the package `holdfast`.
import { spawnSync } from 'node:child_process'
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { bundleClient } from './client-bundle.mjs'

process.chdir(join(dirname(fileURLToPath(import.meta.url)), '../..'))

const directory = 'build/client-package'

const readme = `# Holdfast, the client alone

Takes locks of a Holdfast cluster: \`import { LockClient } from 'holdfast-client'\`, the guards of
\`holdfast-client/guard\`, and the command \`holdfast run NAME -- COMMAND\`. The package \`holdfast\` has the same and also
the nodes of the cluster and a kit for tests.
`

rmSync(directory, { recursive: true, force: true })
await bundleClient(join(directory, 'build'))
cpSync('LICENSE', join(directory, 'LICENSE'))
writeFileSync(join(directory, 'README.md'), readme)
writeFileSync(join(directory, 'package.json'), `${JSON.stringify(manifest(), null, 2)}\n`)
const { status } = spawnSync('npm', ['pack', `./${directory}`, ...process.argv.slice(2)], {
  stdio: ['ignore', 'inherit', 'ignore'],
})
process.exit(status ?? 1)

function manifest() {
  const { exports, typesVersions, ...whole } = JSON.parse(readFileSync('package.json', 'utf8'))
  const { version, license, type, engines, preferUnplugged, bin, main, types } = whole
  const { './testing': _kit, ...ours } = exports
  const { testing: _types, ...untilTypeScript5 } = typesVersions['*']
  return {
    ...{ name: 'holdfast-client', version, description: 'The client of Holdfast, a replicated lock store', license },
    ...{ type, engines, preferUnplugged, bin, main, types, exports: ours, typesVersions: { '*': untilTypeScript5 } },
  }
}
