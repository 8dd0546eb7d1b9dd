// Runs the Python client's tests of reconnection and exit under the libraries that patch threads, sockets or TLS.
// It also runs the guide's recipe for Prometheus.
import t from 'tap'
import { join } from 'node:path'
import { root } from '../../support/checkout.ts'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'
import { testExit, testExitOfAsyncio } from './exit-cases.ts'
import { checkModulesAfter } from './pytest.ts'

const timeout = 600_000
t.setTimeout(timeout)
t.jobs = 2

const python = join(root, 'node_modules/.cache/holdfast-python/venv-libraries/bin/python')

const libraries = [
  {
    name: 'gevent',
    setup: 'from gevent import monkey; monkey.patch_all()',
    ownModules: ['test_monitor.py'],
    hasGreenlets: true,
  },
  {
    name: 'eventlet',
    setup: `
import contextlib, io
# eventlet prints that it is deprecated, and that it cannot patch a mutex of the interpreter.
with contextlib.redirect_stderr(io.StringIO()):
    import eventlet
    eventlet.monkey_patch()`,
    ownModules: ['test_monitor.py', 'libraries/test_eventlet.py'],
    hasGreenlets: true,
  },
  {
    name: 'truststore',
    setup: 'import truststore; truststore.inject_into_ssl()',
    ownModules: ['libraries/test_truststore.py'],
  },
  // With an empty DSN, Sentry installs its integrations, but sends nothing.
  { name: 'Sentry', setup: 'import sentry_sdk; sentry_sdk.init(dsn="")' },
]

const { url } = (await ProcessCluster.start(t, 1)).node('n1')

for (const { name, setup, ownModules = [], hasGreenlets = false } of libraries) {
  void t.test(`the tests of reconnection pass under ${name}`, { timeout }, (t) =>
    checkModulesAfter(t, { python, setup }, ['test_reconnection.py', ...ownModules]),
  )
  const subject = { name, title: `under ${name}`, python, setup, url }
  testExit(t, subject)
  // AsyncClient is not supported beside greenlets.
  if (!hasGreenlets) testExitOfAsyncio(t, subject)
}

void t.test('the recipe for Prometheus works', { timeout }, (t) =>
  checkModulesAfter(t, { python, setup: '' }, ['libraries/test_prometheus.py']),
)
