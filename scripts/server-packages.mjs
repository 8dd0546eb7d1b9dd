// Puts the packages of the HTTP server (Fastify and its plugins), and those for certificates and tokens, into the build,
// one file for each, with the versions of our lock file. Those who install Holdfast would get the newest versions of
// everything that these packages need, and some of that refuses the oldest Node.js that we support: `overrides` in a
// package.json count only in its own checkout.
import { createHash } from 'node:crypto'
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { basename, dirname, join, relative } from 'node:path'
import { licencesOf } from './licences.mjs'

const require = createRequire(import.meta.url)
const names = ['fastify', 'find-my-way', '@fastify/swagger', '@fastify/swagger-ui', '@peculiar/x509', 'jose']
/** What a package expects to be loaded before it. */
const before = { '@peculiar/x509': ['reflect-metadata'] }
const folder = 'build/bundled'
const mark = join(folder, 'made-from')

/** To be called in the folder of the repository after each compilation. Does nothing that has been done. */
export async function bundleServerPackages() {
  const recipe = readFileSync(new URL(import.meta.url))
  const lock = createHash('sha256').update(readFileSync('package-lock.json')).update(recipe).digest('hex')
  if (!existsSync(mark) || readFileSync(mark, 'utf8') !== lock) {
    rmSync(folder, { recursive: true, force: true })
    mkdirSync(folder, { recursive: true })
    const inputs = await Promise.all(names.map(bundle))
    // Next to the code that looks for it.
    cpSync(join(dirname(require.resolve('@fastify/swagger-ui')), 'static'), join(folder, 'static'), { recursive: true })
    writeFileSync(join(folder, 'LICENSES.txt'), licencesOf(inputs.flat()))
    writeFileSync(mark, lock)
  }
  for (const room of ['http', 'tls', 'access']) useBundles(`build/src/${room}`)
}

/** Returns the files that it was made from. */
async function bundle(name) {
  const { build } = await import('esbuild')
  const first = before[name] ?? []
  for (const one of first) await import(one)
  const exported = Object.keys(await import(name)).filter((key) => /^[A-Za-z]\w*$/.test(key) && key !== 'default')
  // Node.js reads a file that a module imports twice, first to find the names that it exports. For the code itself that
  // took a fifth of the start of a node. It finds them in the last line, which never runs.
  const code = `${basename(name)}.code.cjs`
  const lines = [
    `const all = require('./${code}')`,
    'module.exports = all',
    `0 && (module.exports = { ${exported.join()} })`,
  ]
  writeFileSync(join(folder, fileOf(name)), `${lines.join('\n')}\n`)
  const { metafile } = await build({
    entryPoints: [require.resolve(name)],
    outfile: join(folder, code),
    inject: first.map((one) => require.resolve(one)),
    bundle: true,
    platform: 'node',
    target: 'node20',
    format: 'cjs',
    metafile: true,
    logLevel: 'error',
    plugins: [{ name: 'static files', setup: moveStaticFiles }],
  })
  return Object.keys(metafile.inputs)
}

/** The user interface of /docs looks for its files beside the folder of its code. There is no such folder any more. */
function moveStaticFiles(build) {
  build.onLoad({ filter: /swagger-ui.lib.routes\.js$/ }, ({ path }) => {
    const text = readFileSync(path, 'utf8')
    const moved = text.replace("path.join(__dirname, '..', 'static')", "path.join(__dirname, 'static')")
    if (moved === text) throw new Error(`${path} looks for its static files in another way than expected`)
    return { contents: moved, loader: 'js' }
  })
}

function useBundles(compiled) {
  for (const file of readdirSync(compiled, { recursive: true }).filter((name) => name.endsWith('.js'))) {
    const path = join(compiled, file)
    const text = readFileSync(path, 'utf8')
    const bundles = relative(dirname(path), folder)
    const changed = names.reduce(
      (was, name) => was.replace(` from '${name}'`, ` from '${bundles}/${fileOf(name)}'`),
      text,
    )
    const whole = Object.values(before)
      .flat()
      .reduce((was, name) => was.replace(`import '${name}';\n`, ''), changed)
    if (whole !== text) writeFileSync(path, whole)
  }
}

function fileOf(name) {
  return `${basename(name)}.cjs`
}
