// Checks the contents of the packed tarball. git.release.test.ts covers packing a clone that was never built.
import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import t from 'tap'
import { deadLinks, pagesIn } from '../../support/docs/links.ts'
import { root } from '../../support/checkout.ts'
import { clientTarball, createProject, fullTarball } from '../../support/projects.ts'

t.test('the tarball includes all exports, commands and types', async (t) => {
  const listing = execFileSync('tar', ['-tzf', fullTarball], { encoding: 'utf8', maxBuffer: 2 ** 26 })
  const packed = new Set(listing.split('\n').map((path) => path.replace(/^package\//, '')))
  const { exports, main, types, bin, preferUnplugged, typesVersions } = JSON.parse(
    readFileSync(join(root, 'package.json'), 'utf8'),
  )
  t.equal(preferUnplugged, true, 'Yarn unpacks it: a thread cannot be started from an archive')
  const promised = [...filesOf(exports), ...filesOf(bin), main, types].map((file) => file.replace(/^\.\//, ''))
  t.same(
    promised.filter((file) => !packed.has(file)),
    [],
  )
  t.ok(packed.has('build/src/main.js'), 'services start this file')
  t.ok(packed.has('build/src/cli/main.js'), 'scripts start this file')
  t.notMatch(listing, /\.cache(\/|$)/m, 'a code cache fits only the Node.js that made it')
  t.same(
    ['cli', 'console', 'lua', 'node', 'swagger-ui'].filter((name) => !packed.has(`build/bundled/${name}/LICENSES.txt`)),
    [],
    'the files of other packages come with their licenses',
  )
  const deploymentFiles = readdirSync(join(root, 'deploy'), { recursive: true, withFileTypes: true })
    .filter((entry) => !entry.isDirectory())
    .map(({ parentPath, name }) => relative(root, join(parentPath, name)))
  t.same(
    deploymentFiles.filter((file) => !packed.has(file)),
    [],
    'npm omits symbolic links without a warning',
  )
  t.same([main, types], [exports['.'].default, exports['.'].types.default])
  // For compilers that ignore `exports`, like TypeScript 5 with `module: commonjs`.
  for (const name of ['client', 'guard', 'otel', 'testing'])
    t.same(typesVersions['*'][name], [exports[`./${name}`].types.default])
})

for (const [name, tarball] of Object.entries({ holdfast: fullTarball, 'holdfast-client': clientTarball })) {
  t.test(`the package ${name} contains the files of the guards`, async (t) => {
    for (const file of readdirSync(join(root, 'guards'))) {
      const packed = execFileSync('tar', ['-xzOf', tarball, `package/guards/${file}`], { encoding: 'utf8' })
      t.equal(packed, readFileSync(join(root, 'guards', file), 'utf8'), file)
    }
  })

  t.test(`no page in the package ${name} has a dead link`, async (t) => {
    const { directory } = createProject(t)
    execFileSync('tar', ['-xzf', tarball, '-C', directory, '--strip-components=1', '--exclude=node_modules'])
    t.ok(pagesIn(directory).includes('README.md'))
    t.same(deadLinks(directory), [], 'a linked file must be in `files` of package.json')
  })
}

t.test('every file that a packed example imports is packed too', async (t) => {
  const { directory } = createProject(t)
  execFileSync('tar', ['-xzf', fullTarball, '-C', directory, '--strip-components=1', '--exclude=node_modules'])
  const examples = join(directory, 'examples')
  const programs = readdirSync(examples, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.js'))
  const imported = programs.flatMap((file) => {
    const imports = readFileSync(join(examples, file), 'utf8').matchAll(/^import .* from '(\.[^']+)'/gm)
    return [...imports].map(([, path = '']) => join(examples, dirname(file), path))
  })
  t.ok(imported.includes(join(directory, 'build/src/local/attached-cluster.js')))
  t.same(
    imported.filter((file) => !existsSync(file)),
    [],
  )
})

/** Returns all file paths in a package.json field, under any export condition. */
function filesOf(part: unknown): readonly string[] {
  if (typeof part === 'string') return [part]
  return Object.values(part ?? {}).flatMap(filesOf)
}
