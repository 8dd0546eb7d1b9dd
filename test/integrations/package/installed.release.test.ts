// Installs the packages with each package manager, and uses them with old compilers and with Jest.
import { cpSync, mkdirSync } from 'node:fs'
import { basename, join } from 'node:path'
import { Redis } from 'ioredis'
import t from 'tap'
import { launch, open } from '../../modules/console/browser.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { start } from '../../support/processes/command-line.ts'
import { freePort, until } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { splitsLocalCluster } from './local-cluster.ts'
import {
  clientTarball,
  compile,
  createProject,
  fullTarball,
  installTools,
  runsCluster,
  version,
} from '../../support/projects.ts'

const strict = ['--strict', '--target', 'es2022', '--types', 'node', '--skipDefaultLibCheck']

/** Installing takes most of the time, so the tests with the latest npm share a project. */
const npmProject = createProject(t)

t.test('npm installs it where engines are strict; ES modules and CommonJS get the same client', async (t) => {
  const project = createProject(t)
  project.run('npm', 'install', '--engine-strict', '--no-audit', fullTarball)
  runsCluster(t, project)
  project.add('commonjs.cjs')
  t.equal(project.run('node', 'commonjs.cjs'), 'one client\n')
  t.equal(
    project.run('node', '--no-experimental-require-module', 'commonjs.cjs'),
    'two clients\n',
    'a loader that cannot require ES modules gets a copy that works',
  )
  t.equal(project.run('holdfast', '--version'), `${version}\n`)
  t.equal(project.run('node', 'node_modules/holdfast/build/src/main.js', '--version'), `${version}\n`)
  project.add('app.ts')
  compile(project, 'app.ts')
})

const managers = [
  { manager: 'yarn', major: 1, flags: [] },
  { manager: 'pnpm', major: 12, flags: ['--ignore-scripts'] },
]

for (const { manager, major, flags } of managers)
  t.test(`${manager} installs it`, async (t) => {
    const project = createProject(t).using(installTools(t, `${manager}@${major}`))
    project.run(manager, 'add', ...flags, fullTarball)
    runsCluster(t, project)
  })

t.test('npm lists the packages of the server', async (t) => {
  const project = npmProject
  project.run('npm', 'install', '--no-audit', fullTarball)
  t.match(project.run('npm', 'ls', 'fastify', 'jose'), /fastify@\d[^]*jose@\d/)
  const { components } = JSON.parse(project.run('npm', 'sbom', '--sbom-format', 'cyclonedx'))
  const listed = components.map(({ name }: { name: string }) => name)
  t.same(
    ['fastify', 'ajv', 'jose', '@peculiar/x509', '@fastify/swagger'].filter((name) => !listed.includes(name)),
    [],
    'the SBOM lists the packages that face the network',
  )
})

t.test('holdfast dev runs three nodes, and splits them', (t) => splitsLocalCluster(t, npmProject))

t.test("the README's commands work in the package, or say that they need a clone", async (t) => {
  const npm = (...words: string[]) => npmProject.run('npm', '--prefix', 'node_modules/holdfast', ...words)
  t.match(npm('run', 'example', 'split-brain'), 'Only the majority granted a lock')
  t.throws(() => npm('run', 'example', 'redis-failover'), { message: /needs a clone/ })
  t.throws(() => npm('test', '--', 'partitions'), { message: /needs a clone/ })
  for (const script of ['build', 'sim', 'bench', 'lint', 'set-version'])
    t.throws(() => npm('run', script), { message: /needs a clone/ }, script)
})

t.test('a node serves /docs to a browser and runs Lua, without the packages that their files come from', async (t) => {
  const project = npmProject
  t.notMatch(project.run('npm', 'ls', '--all'), /swagger-ui|wasmoon/)
  const port = await freePort()
  const redisPort = await freePort()
  const words = ['dev', '--port', String(port), '--redis', String(redisPort), '--data', temporaryDirectory(t)]
  const node = spawnForTest(join(project.directory, 'node_modules/.bin/holdfast'), words, { stdio: 'pipe' })
  t.teardown(() => node.kill('SIGKILL'))
  let output = ''
  node.stdout.on('data', (text: Buffer) => (output += text.toString()))
  await until('the node is ready', async () => output.includes('Control-C'))

  const browser = await launch()
  t.teardown(() => browser.close())
  const page = await open(t, browser, `http://127.0.0.1:${port}/docs`)
  t.match(await page.locator('#operations-locks-acquireLock').textContent(), /\/acquire/)

  const redis = new Redis(redisPort, '127.0.0.1')
  t.teardown(() => redis.disconnect())
  t.equal(await redis.eval('return 6 * 7', 0), 42)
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
    t.match(project.run('node', 'app.js'), /^lock_held \d{16}\n$/, `${type}, --module ${module}`)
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

t.test('TypeScript 5.0 compiles a program with the client-only package, and it runs', async (t) => {
  const project = createProject(t)
  const port = await freePort()
  await start(t, ['dev', '--port', String(port), '--data', temporaryDirectory(t)]).waitForOutput('Control-C')
  const cluster = `HOLDFAST_ENDPOINTS=http://127.0.0.1:${port}`
  project.run('npm', 'install', '--no-audit', clientTarball, 'typescript@5.0', '@types/node@20')
  project.add('client-alone.ts')
  for (const type of ['commonjs', 'module']) {
    project.run('npm', 'pkg', 'set', `type=${type}`)
    project.run('tsc', ...strict, '--module', 'node16', 'client-alone.ts')
    const said = project.run('env', cluster, 'node', '--no-experimental-require-module', 'client-alone.js')
    t.equal(said, 'LockClient GuardError renewed\n', type)
  }
})

t.test('npm ci installs a vendored client in another checkout, without a registry', async (t) => {
  const project = createProject(t)
  const checkout = createProject(t)
  const vendored = `vendor/${basename(clientTarball)}`
  mkdirSync(join(project.directory, 'vendor'))
  cpSync(clientTarball, join(project.directory, vendored))
  project.run('npm', 'install', '--no-audit', '--offline', '--package-lock-only', `./${vendored}`)
  cpSync(project.directory, checkout.directory, { recursive: true })
  checkout.run('npm', 'ci', '--no-audit', '--offline', '--cache', temporaryDirectory(t))
  t.equal(checkout.run('holdfast', '--version'), `${version}\n`)
})
