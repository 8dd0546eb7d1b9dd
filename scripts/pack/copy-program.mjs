// Copies what a node and the command line need to run into a folder, for the container image and the Debian package:
// the build, and the packages of the lock file as they are installed here. From a shell, in the repository, after a
// build: `node scripts/pack/copy-program.mjs FOLDER`.
import { chmodSync, cpSync, existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const own = ['package.json', 'LICENSE', 'build/src', 'src/console']
const unneeded = [
  /\.(map|[cm]?ts|cc|gyp)$/,
  /^build\/src\/testing$/,
  new RegExp(`/prebuilds/(?!${process.platform}-${process.arch})`),
  // Of LevelDB's sources only the licences stay.
  /\/classic-level\/deps\/.*\.\w+$/,
]

if (process.argv[1] === fileURLToPath(import.meta.url)) copyProgram(process.argv[2])

export function copyProgram(folder) {
  const { packages } = JSON.parse(readFileSync('package-lock.json', 'utf8'))
  const dependencies = Object.entries(packages)
    .filter(([path, { dev, optional }]) => path !== '' && !dev && (!optional || existsSync(path)))
    .map(([path]) => path)
  const filter = (path) => !unneeded.some((pattern) => pattern.test(path))
  for (const path of [...own, ...dependencies]) cpSync(path, join(folder, path), { recursive: true, filter })
  chmodSync(join(folder, 'build/src/cli/main.js'), 0o755)
}
