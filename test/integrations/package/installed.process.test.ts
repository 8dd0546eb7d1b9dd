// Installs the client package in a fresh project with npm. installed.release.test.ts has the server and the other tools.
import t from 'tap'
import { start } from '../../support/processes/command-line.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { freePort } from '../../support/processes/process-cluster.ts'
import { clientTarball, compile, createProject, version } from '../../support/projects.ts'

t.test('the client-only package is small, needs no compiler, and has the guards and holdfast run', async (t) => {
  const project = createProject(t)
  project.run('npm', 'install', '--no-audit', '--engine-strict', clientTarball)
  const kilobytes = Number.parseInt(project.run('du', '-sk', '--apparent-size', 'node_modules'), 10)
  t.ok(kilobytes < 1150, `${kilobytes} KB`)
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
  t.throws(() => project.run('holdfast', 'dev', '--nodes', '3'), { message: /install the package holdfast/ })
  t.throws(() => project.run('holdfast', 'tls', 'ca'), { message: /install the package holdfast/ })
  t.match(project.run('cat', 'node_modules/holdfast-client/build/LICENSES.txt'), /^commander$[^]*^croner$/m)

  project.add('client-alone.ts')
  compile(project, 'client-alone.ts')
  t.equal(project.run('env', cluster, 'node', 'client-alone.js'), 'LockClient GuardError renewed\n')
})
