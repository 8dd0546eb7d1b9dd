// Validates and copies the Node.js runtime that the Debian package bundles. Debian's own Node.js is too old.
import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, existsSync, realpathSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'

/** The oldest major version of Node.js on which a node starts. */
const majorMin = 26
/** The shared libraries of the packages that deploy/debian/control depends on. */
const systemLibrary = /^(ld-linux.*|lib(c|m|dl|rt|pthread|atomic|gcc_s|stdc\+\+))\.so/

/** Inspects the Node.js binary at `program`. Throws with an explanation if it cannot be packaged. */
export function findRuntime(program) {
  const advice = 'Unpack a release with long-term support from nodejs.org, and name its bin/node with --node'
  const version = spawnSync(resolve(program), ['--version'], { encoding: 'utf8' }).stdout?.trim() ?? ''
  if (!/^v\d+\./.test(version)) throw new Error(`${program} is not a Node.js that runs here. ${advice}`)
  if (parseInt(version.slice(1)) < majorMin)
    throw new Error(`Node.js ${majorMin} or later is required, but found ${version}. ${advice}`)

  const path = realpathSync(program)
  const prefix = resolve(path, '../..')
  const libraries = [...execFileSync('ldd', [path], { encoding: 'utf8' }).matchAll(/=> (\/.*) \(/g)].map(([, file]) =>
    resolve(file),
  )
  // Some Node.js builds ship their own shared libraries in a sibling `lib` directory.
  const own = libraries.filter((file) => file === join(prefix, 'lib', basename(file)))
  const foreign = libraries.find((file) => !own.includes(file) && !systemLibrary.test(basename(file)))
  if (foreign !== undefined) throw new Error(`${program} needs ${foreign}, which other machines may lack. ${advice}`)
  const license = ['LICENSE', 'share/doc/nodejs/copyright'].map((file) => join(prefix, file)).find(existsSync) ?? null
  return { version, path, libraries: own, license }
}

export function copyRuntime({ path, libraries, license }, directory) {
  cpSync(path, join(directory, 'bin/node'))
  for (const file of libraries) cpSync(realpathSync(file), join(directory, 'lib', basename(file)))
  if (license !== null) cpSync(license, join(directory, 'LICENSE'))
}
