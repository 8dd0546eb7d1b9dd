// Packs the client alone, as `holdfast-client`: what programs import and the command line, without the server and its
// native addon. Its files are those of the package `holdfast`, at the same places.
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { makeCommonJs } from './commonjs.mjs'
import { reachableFrom } from './reachable.mjs'

process.chdir(join(dirname(fileURLToPath(import.meta.url)), '..'))

const folder = 'build/client-package'
const imported = ['client/index', 'guard/index']
const parts = {
  'build/src': [...imported.flatMap((entry) => [`${entry}.js`, `${entry}.d.ts`]), 'cli/main.js'],
  'build/cjs': imported.flatMap((entry) => [`${entry}.js`, `${entry}.d.ts`]),
}

const readme = `# Holdfast, the client alone

Takes locks of a Holdfast cluster: \`import { LockClient } from 'holdfast-client'\`, the guards of
\`holdfast-client/guard\`, and the command \`holdfast run NAME -- COMMAND\`. The package \`holdfast\` has the same and also
the nodes of the cluster and a kit for tests.
`

await makeCommonJs()
rmSync(folder, { recursive: true, force: true })
for (const [source, entries] of Object.entries(parts)) {
  for (const file of reachableFrom(entries, source)) copy(join(source, file))
}
for (const file of ['build/cjs/package.json', 'LICENSE']) copy(file)
writeFileSync(join(folder, 'README.md'), readme)
writeFileSync(join(folder, 'package.json'), `${JSON.stringify(manifest(), null, 2)}\n`)
const { status } = spawnSync('npm', ['pack', `./${folder}`, ...process.argv.slice(2)], {
  stdio: ['ignore', 'inherit', 'ignore'],
})
process.exit(status ?? 1)

function copy(file) {
  mkdirSync(dirname(join(folder, file)), { recursive: true })
  cpSync(file, join(folder, file))
}

function manifest() {
  const { dependencies, exports, typesVersions, ...whole } = JSON.parse(readFileSync('package.json', 'utf8'))
  const { version, license, type, engines, preferUnplugged, bin, main, types } = whole
  const { './testing': _kit, ...ours } = exports
  const { testing: _types, ...untilTypeScript5 } = typesVersions['*']
  return {
    ...{ name: 'holdfast-client', version, description: 'The client of Holdfast, a replicated lock store', license },
    ...{ type, engines, preferUnplugged, bin, main, types, exports: ours, typesVersions: { '*': untilTypeScript5 } },
    dependencies: { commander: dependencies.commander, croner: dependencies.croner },
  }
}
