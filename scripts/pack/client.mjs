// Packs `holdfast-client`: the libraries and the CLI, without the server and its native addon. It is bundled to stay
// at about a megabyte, and has the same entry points as the package `holdfast`.
import { spawnSync } from 'node:child_process'
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { exitCodeOf } from '../programs.mjs'
import { root } from '../root.mjs'
import { bundleClient } from './client-bundle.mjs'

process.chdir(root)

const directory = 'build/client-package'

rmSync(directory, { recursive: true, force: true })
await bundleClient(join(directory, 'build'))
cpSync('guards', join(directory, 'guards'), { recursive: true })
cpSync('LICENSE', join(directory, 'LICENSE'))
cpSync('scripts/pack/client-readme.md', join(directory, 'README.md'))
writeFileSync(join(directory, 'package.json'), `${JSON.stringify(manifest(), null, 2)}\n`)
const result = spawnSync('npm', ['pack', `./${directory}`, '--loglevel=warn', ...process.argv.slice(2)], {
  stdio: ['ignore', 'inherit', 'inherit'],
})
process.exit(exitCodeOf('npm', result))

function manifest() {
  // This package bundles the libraries in its own way, and has their entry points beside their types.
  const text = readFileSync('package.json', 'utf8').replaceAll(
    /build\/bundled\/lib\/(\w+)\.mjs/g,
    'build/src/$1/index.js',
  )
  const { exports, typesVersions, peerDependencies, peerDependenciesMeta, ...whole } = JSON.parse(text)
  const { version, license, type, engines, preferUnplugged, bin, main, types, repository, homepage, bugs } = whole
  const { './testing': _kit, ...ours } = exports
  const { testing: _types, ...untilTypeScript5 } = typesVersions['*']
  return {
    ...{ name: 'holdfast-client', version, description: 'The client of Holdfast, a replicated lock store', license },
    ...{ type, engines, preferUnplugged, bin, main, types, exports: ours, typesVersions: { '*': untilTypeScript5 } },
    ...{ peerDependencies, peerDependenciesMeta, repository, homepage, bugs },
  }
}
