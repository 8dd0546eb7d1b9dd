// Installs the package in fresh projects with different package managers, module systems, test runners and compilers.
import t from 'tap'
import type { Test } from 'tap'
import { start } from '../support/processes/command-line.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'
import { freePort } from '../support/processes/process-cluster.ts'
import { clientTarball, createProject, installTools, version, fullTarball } from './projects.ts'
import type { Project } from './projects.ts'

const strict = ['--strict', '--target', 'es2022', '--types', 'node', '--skipDefaultLibCheck']

/** Installing takes most of the time, so later tests add their tools to the project of the first. */
const npmProject = createProject(t)

t.test('npm installs it where engines are strict; ES modules and CommonJS get the same client', async (t) => {
  const project = npmProject
  project.run('npm', 'install', '--engine-strict', '--no-audit', fullTarball)
  runsCluster(t, project)
  t.match(project.run('npm', 'ls', 'fastify', 'jose'), /fastify@\d[^]*jose@\d/)
  const { components } = JSON.parse(project.run('npm', 'sbom', '--sbom-format', 'cyclonedx'))
  const listed = components.map(({ name }: { name: string }) => name)
  t.same(
    ['fastify', 'ajv', 'jose', '@peculiar/x509', '@fastify/swagger-ui'].filter((name) => !listed.includes(name)),
    [],
    'the SBOM lists the packages that face the network',
  )
  project.add('commonjs.cjs')
  t.equal(project.run('node', 'commonjs.cjs'), 'one client\n')
  t.equal(
    project.run('node', '--no-experimental-require-module', 'commonjs.cjs'),
    'two clients\n',
    'a Node.js that cannot require ES modules gets a copy that works',
  )
  t.equal(project.run('holdfast', '--version'), `${version}\n`)
  t.equal(project.run('node', 'node_modules/holdfast/build/src/main.js', '--version'), `${version}\n`)
})

t.test('npm 10 keeps every package that the server needs with --omit=optional', async (t) => {
  const project = createProject(t).using(installTools(t, 'npm@10'))
  t.match(project.run('npm', '--version'), /^10\./)
  project.run('npm', 'install', '--no-audit', '--engine-strict', '--package-lock-only', fullTarball)
  project.run('npm', 'ci', '--no-audit', '--engine-strict', '--omit=optional')
  runsCluster(t, project)
})

for (const manager of ['yarn', 'pnpm'])
  t.test(`${manager} installs it`, async (t) => {
    const project = createProject(t).using(installTools(t, `${manager}@${manager === 'yarn' ? 1 : 10}`))
    project.run(manager, 'add', fullTarball)
    runsCluster(t, project)
  })

t.test('TypeScript 5.0 compiles programs with each module format and resolution', async (t) => {
  const project = npmProject
  project.run('npm', 'install', '--no-audit', 'typescript@5.0', '@types/node@20')
  project.add('app.ts')
  for (const [type, module] of [
    ['commonjs', 'node16'],
    ['commonjs', 'commonjs'],
    ['module', 'node16'],
  ] as const) {
    project.run('npm', 'pkg', 'set', `type=${type}`)
    project.run('tsc', ...strict, '--module', module, 'app.ts')
    t.equal(project.run('node', 'app.js'), 'lock_held 1\n', `${type}, --module ${module}`)
  }
})

t.test("the testing kit's client has the type of holdfast-client, and the other way round", async (t) => {
  const project = npmProject
  project.run('npm', 'install', '--no-audit', clientTarball)
  project.add('both-packages.ts')
  for (const type of ['commonjs', 'module']) {
    project.run('npm', 'pkg', 'set', `type=${type}`)
    t.doesNotThrow(() => project.run('tsc', ...strict, '--module', 'node16', '--noEmit', 'both-packages.ts'), type)
  }
})

t.test('Jest loads the client and the testing kit without any configuration', async (t) => {
  const project = npmProject
  project.run('npm', 'install', '--no-audit', 'jest@30')
  project.run('npm', 'pkg', 'delete', 'type')
  project.add('import.test.js')
  t.doesNotThrow(() => project.run('jest'))
})

t.test('the client-only package is small, needs no compiler, and has the guards and holdfast run', async (t) => {
  const project = createProject(t)
  project.run('npm', 'install', '--no-audit', '--engine-strict', clientTarball)
  const kilobytes = Number.parseInt(project.run('du', '-sk', '--apparent-size', 'node_modules'), 10)
  t.ok(kilobytes < 1000, `${kilobytes} KB`)
  t.equal(project.run('find', 'node_modules', '-name', '*.node'), '')
  t.equal(project.run('holdfast', '--version'), `${version}\n`)
  const load = `import('holdfast-client').then(({ LockClient }) => console.log(require('holdfast-client').LockClient === LockClient))`
  for (const flags of [[], ['--no-experimental-require-module']])
    t.equal(project.run('node', ...flags, '-e', load), 'true\n')
  const asJestDoes = `typeof require('./node_modules/holdfast-client/build/cjs/client/index.js').LockClient`
  t.equal(project.run('node', '-p', asJestDoes), 'function\n')
  const port = await freePort()
  await start(t, ['dev', '--port', String(port), '--data', temporaryDirectory(t)]).waitForOutput('Control-C')
  const cluster = `HOLDFAST_ENDPOINTS=http://127.0.0.1:${port}`
  t.equal(project.run('env', cluster, 'holdfast', 'run', 'report', '--', 'echo', 'mine'), 'mine\n')
  t.throws(() => project.run('holdfast', 'serve'), { message: /install the package holdfast/ })
  t.throws(() => project.run('holdfast', 'tls', 'ca'), { message: /install the package holdfast/ })
  t.match(project.run('cat', 'node_modules/holdfast-client/build/LICENSES.txt'), /^commander$[^]*^croner$/m)

  project.run('npm', 'install', '--no-audit', 'typescript@5.0', '@types/node@20')
  project.add('client-alone.ts')
  for (const type of ['commonjs', 'module']) {
    project.run('npm', 'pkg', 'set', `type=${type}`)
    project.run('tsc', ...strict, '--module', 'node16', 'client-alone.ts')
    const said = project.run('env', cluster, 'node', '--no-experimental-require-module', 'client-alone.js')
    t.equal(said, 'LockClient GuardError renewed\n', type)
  }
})

function runsCluster(t: Test, project: Project): void {
  project.add('cluster.mjs')
  t.match(
    project.run('holdfast', 'tls', 'ca', '--dir', 'tls'),
    /ca\.pem/,
    'the X.509 library finds its peer dependencies',
  )
  t.equal(project.run('node', 'cluster.mjs'), 'three nodes, two locks\n')
}
