// The Node.js that the package carries. Debian's own is older than Holdfast needs.
import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, existsSync, realpathSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'

/** The oldest that still gets security updates. */
const majorMin = 22
/** What the package depends on, and finds on every Debian. */
const systemLibrary = /^(ld-linux.*|lib(c|m|dl|rt|pthread|gcc_s|stdc\+\+))\.so/

/** Looks at the Node.js `program`. Throws, and says why, if it cannot go into a package. */
export function findRuntime(program) {
  const advice = 'Unpack a release with long-term support from nodejs.org, and name its bin/node with --node'
  const version = spawnSync(resolve(program), ['--version'], { encoding: 'utf8' }).stdout?.trim() ?? ''
  if (!/^v\d+\./.test(version)) throw new Error(`${program} is not a Node.js that runs here. ${advice}`)
  if (parseInt(version.slice(1)) < majorMin) throw new Error(`Node.js ${version} gets no security updates. ${advice}`)

  const path = realpathSync(program)
  const prefix = resolve(path, '../..')
  const libraries = [...execFileSync('ldd', [path], { encoding: 'utf8' }).matchAll(/=> (\/.*) \(/g)].map(([, file]) =>
    resolve(file),
  )
  // Some builds bring libraries, and look for them beside their own folder.
  const own = libraries.filter((file) => file === join(prefix, 'lib', basename(file)))
  const foreign = libraries.find((file) => !own.includes(file) && !systemLibrary.test(basename(file)))
  if (foreign !== undefined) throw new Error(`${program} needs ${foreign}, which other machines may lack. ${advice}`)
  const licence = ['LICENSE', 'share/doc/nodejs/copyright'].map((file) => join(prefix, file)).find(existsSync) ?? null
  return { version, path, libraries: own, licence }
}

export function copyRuntime({ path, libraries, licence }, folder) {
  cpSync(path, join(folder, 'bin/node'))
  for (const file of libraries) cpSync(realpathSync(file), join(folder, 'lib', basename(file)))
  if (licence !== null) cpSync(licence, join(folder, 'LICENSE'))
}
