// Copies the build and its installed production dependencies into a directory, for the container image and the Debian
// package. Usage, from the repository root after a build: `node scripts/pack/copy-program.mjs DIRECTORY`.
import { execFileSync } from 'node:child_process'
import { chmodSync, cpSync } from 'node:fs'
import { join } from 'node:path'
import { cliDirectory, writeCodeCaches } from './program-bundles.mjs'

const own = ['package.json', 'LICENSE', 'build/src', 'build/bundled', 'src/console']
const unneeded = [
  /\.(map|[cm]?ts|cc|gyp)$/,
  /^build\/(src\/testing|bundled\/local|bundled\/lib\/testing\.mjs)$/,
  // These may be for another Node.js.
  /^build\/bundled\/(cli|node)\/.*\.cache$/,
  // This page is for contributors, and its links need the source tree.
  /^src\/console\/README\.md$/,
  new RegExp(`/prebuilds/(?!${process.platform}-${process.arch})`),
  // Both targets use glibc.
  /\.musl\.node$/,
  // Some dependencies publish their tests and the settings of their development tools.
  /node_modules\/(@[^/]+\/)?[^/@]+\/(test|integration)$/,
  /\/\.[^/]+$/,
  // Exclude LevelDB's sources, except for the license files.
  /\/classic-level\/deps\/.*\.\w+$/,
]

if (import.meta.main) copyProgram(process.argv[2])

/** `node` is the Node.js binary that will run the copy. */
export function copyProgram(directory, node = process.execPath) {
  const filter = (path) => !unneeded.some((pattern) => pattern.test(path))
  for (const path of [...own, ...installedDependencies()])
    cpSync(path, join(directory, path), { recursive: true, filter })
  for (const cli of ['build/src/cli', cliDirectory]) chmodSync(join(directory, cli, 'main.js'), 0o755)
  writeCodeCaches(directory, node)
}

/**
 * The directories of the packages that the root package needs, without the build tools of the workspace.
 * @returns {string[]}
 */
function installedDependencies() {
  const direct = ':root > .prod:not(.workspace)'
  const packages = JSON.parse(execFileSync('npm', ['query', `${direct}, ${direct} *`], { encoding: 'utf8' }))
  return packages.map(({ location }) => location)
}
