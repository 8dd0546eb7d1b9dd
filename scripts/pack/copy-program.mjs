// Copies the build and its installed production dependencies into a directory, for the container image and the Debian
// package. Usage, from the repository root after a build: `node scripts/pack/copy-program.mjs DIRECTORY`.
import { chmodSync, cpSync, existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { cliDirectory, writeCodeCaches } from './program-bundles.mjs'

const own = ['package.json', 'LICENSE', 'build/src', 'build/bundled', 'src/console']
const unneeded = [
  /\.(map|[cm]?ts|cc|gyp)$/,
  /^build\/(src\/testing|bundled\/local|bundled\/lib\/testing\.mjs)$/,
  // These may be for another Node.js.
  /^build\/bundled\/cli\/.*\.cache$/,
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

if (process.argv[1] === fileURLToPath(import.meta.url)) copyProgram(process.argv[2])

/** `node` is the Node.js binary that will run the copy. */
export function copyProgram(directory, node = process.execPath) {
  const { packages } = JSON.parse(readFileSync('package-lock.json', 'utf8'))
  const dependencies = Object.entries(packages)
    .filter(([path, { dev, optional }]) => path !== '' && !dev && (!optional || existsSync(path)))
    .map(([path]) => path)
  const filter = (path) => !unneeded.some((pattern) => pattern.test(path))
  for (const path of [...own, ...dependencies]) cpSync(path, join(directory, path), { recursive: true, filter })
  for (const cli of ['build/src/cli', cliDirectory]) chmodSync(join(directory, cli, 'main.js'), 0o755)
  writeCodeCaches(directory, node)
}
