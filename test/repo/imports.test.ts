// The import rules: which module may import which, the order of the layers inside a module, and no cycles. Imports of
// types count, too.
import t from 'tap'
import { importsOf, sourcesIn } from '../support/sources.ts'

/** What each module of src may import besides itself and `base`. A path stands for everything below it. */
const modules: Record<string, { values?: string[]; types?: string[] }> = {
  base: {},
  raft: {},
  lockfsm: {},
  tls: {},
  access: {},
  scheduling: {},
  codec: { types: ['raft', 'lockfsm'] },
  storage: { values: ['codec'], types: ['raft', 'lockfsm'] },
  node: {
    values: [
      ...['raft', 'lockfsm', 'codec', 'tls'],
      ...['log-store', 'state-store', 'startup-checks', 'backup-format', 'damage'].map((name) => `storage/${name}.ts`),
    ],
    types: ['storage/bootstrap-store.ts'],
  },
  api: { values: ['lockfsm/views', 'scheduling/jobs/cursor.ts'] },
  telemetry: {
    values: ['lockfsm/views', 'lockfsm/state/usage.ts', 'node/host/latency.ts'],
    types: ['lockfsm', 'node', 'api', 'tls', 'server/flags.ts'],
  },
  service: {
    values: [
      'api',
      'access',
      'scheduling',
      'telemetry',
      'node',
      ...['views', 'state/version.ts', 'state/usage.ts', 'rules/commands.ts', 'collections/fifo.ts'].map(
        (path) => `lockfsm/${path}`,
      ),
    ],
    types: ['lockfsm', 'codec'],
  },
  // A transport reaches the node only through the service.
  http: {
    values: ['service', 'api', 'lockfsm/state/version.ts', 'node/events/memoize.ts'],
    types: ['node/node-interface.ts', 'node/events', 'telemetry', 'tls'],
  },
  redis: {
    values: ['service', 'api/limits.ts', 'access/access.ts'],
    types: ['api', 'node/node-interface.ts', 'node/host/host.ts', 'codec/status-frame.ts', 'tls'],
  },
  server: {
    values: ['tls/flags.ts', 'tls/certificates.ts', 'access', 'storage', 'codec', 'raft', 'lockfsm', 'node'],
    types: ['http/server.ts', 'redis/server.ts', 'telemetry/log.ts'],
  },
  'main.ts': { types: ['start.ts', 'server/compile-cache.ts'] },
  'start.ts': {
    values: ['server', 'http', 'service', 'telemetry', 'node', 'storage', 'codec', 'lockfsm', 'raft', 'tls', 'access'],
    types: ['redis/server.ts'],
  },
  client: { values: ['scheduling', 'tls/certificate-errors.ts'], types: ['api'] },
  // Commands that need the server load it with a dynamic import, so that the client package can leave it out.
  cli: {
    values: [
      ...['client/internal.ts', 'client/settings', 'client/runtime', 'client/types'],
      ...['access', 'storage/backup-checksum.ts', 'guard/internal.ts'],
    ],
    types: ['api', 'tls/generate-certificates.ts', 'server/recover.ts', 'local/dev.ts'],
  },
  local: {
    values: [
      ...['cli', 'client/internal.ts', 'server/exit-codes.ts', 'telemetry/log-lines.ts'],
      ...['codec/frame.ts', 'node/links/frame.ts'],
    ],
  },
  testing: {
    values: ['client', 'http', 'service', 'telemetry', 'node', 'storage', 'codec', 'lockfsm', 'raft', 'access'],
  },
  guard: {},
  otel: { values: ['client/runtime', 'client/types'] },
  console: { types: ['api'] },
}

/** A layer may import the layers before it. The files beside the layers assemble them, and no layer imports those. */
const layers: Record<string, string[]> = {
  'src/lockfsm': ['collections', 'dedup', 'state', 'rules', 'checkpoint', 'views'],
  'src/node': [
    'host',
    'links',
    'core',
    'membership',
    'checkpoints',
    'commands',
    'calls',
    'redis',
    'events',
    'health',
    'operators',
  ],
  'src/service': ['core', 'auth', 'limits', 'workers', 'operations', 'redis'],
  'src/redis': ['protocol', 'scripts', 'commands'],
  'src/client': ['types', 'runtime', 'settings', 'connections', 'calls', 'leases', 'recipes'],
  'src/cli': ['output', 'common', 'supervise', 'commands'],
  'src/local': ['machine', 'cluster', 'script'],
  'test/search/sim': [
    ...['engine', 'machines', 'scenario', 'coverage', 'checks', 'clients', 'world', 'faults', 'renewal', 'runner'],
    ...['calls', 'redis', 'liveness', 'workers', 'overload', 'histories', 'partitions', 'core'],
    ...['service', 'access', 'limits', 'timed'],
  ],
}

const isIn = (path: string, directory: string) => `${path}/`.startsWith(`${directory}/`)

t.test('every import is allowed by the table of modules', async (t) => {
  const violations = sourcesIn('src').flatMap((file) => {
    const [, module = ''] = file.split('/')
    if (!(module in modules)) return [`${module} is not in the table`]
    const { values = [], types = [] } = modules[module] ?? {}
    return importsOf(file)
      .filter(({ target }) => isIn(target, 'src'))
      .filter(
        ({ target, isType }) =>
          ![module, 'base', ...values, ...(isType ? types : [])].some((path) => isIn(target, `src/${path}`)),
      )
      .map(({ target }) => `${file} imports ${target}`)
  })
  t.same(violations, [])
})

t.test('a layer imports only the layers before it', async (t) => {
  const violations = Object.entries(layers).flatMap(([module, order]) =>
    sourcesIn(module).flatMap((file) => {
      const [layer = '', below] = file.slice(module.length + 1).split('/')
      if (below === undefined || file.endsWith('.test.ts')) return []
      if (!order.includes(layer)) return [`${module}/${layer} is not in the order`]
      const allowed = order.slice(0, order.indexOf(layer) + 1)
      return importsOf(file)
        .filter(({ target }) => isIn(target, module) && !allowed.some((each) => isIn(target, `${module}/${each}`)))
        .map(({ target }) => `${file} imports ${target}`)
    }),
  )
  t.same(violations, [])
})

t.test('a group of tests imports only the groups before it', async (t) => {
  const groups = ['support', 'modules', 'clients', 'search', 'integrations', 'system', 'manual', 'repo']
  const rankOf = (file: string) => groups.findIndex((group) => isIn(file, `test/${group}`))
  const violations = sourcesIn('test').flatMap((file) => {
    if (rankOf(file) === -1) return [`${file} is in no group`]
    return importsOf(file)
      .filter(({ target }) => rankOf(target) > rankOf(file))
      .map(({ target }) => `${file} imports ${target}`)
  })
  t.same(violations, [])
})

t.test('there are no import cycles', async (t) => {
  const visited = new Set<string>()
  const cyclesFrom = (file: string, path: string[]): string[] => {
    if (path.includes(file)) return [[...path.slice(path.indexOf(file)), file].join(' -> ')]
    if (visited.has(file) || !/^(src|test|bench)\/.*\.ts$/.test(file)) return []
    visited.add(file)
    return importsOf(file).flatMap(({ target }) => cyclesFrom(target, [...path, file]))
  }
  t.same(
    ['src', 'test', 'bench'].flatMap(sourcesIn).flatMap((file) => cyclesFrom(file, [])),
    [],
  )
})

t.test('the Raft core and the lock table import no packages and no Node.js modules', async (t) => {
  const pure = [...sourcesIn('src/raft'), ...sourcesIn('src/lockfsm')]
  t.same(
    pure.filter((file) => importsOf(file).some(({ target }) => !isIn(target, 'src'))),
    [],
  )
})

t.test(
  'a node opens its stores, and starts the thread that reads them, before it loads its large packages',
  async (t) => {
    const loaded = new Set(['src/start.ts'])
    for (const file of loaded) {
      if (isIn(file, 'src')) for (const { target, isType } of importsOf(file)) if (!isType) loaded.add(target)
    }
    t.ok(loaded.has('level'))
    t.same(
      ['fastify', 'ajv', '@prometheus-io/client'].filter((name) => loaded.has(name)),
      [],
    )
  },
)

t.test('the service layer does not import HTTP', async (t) => {
  const isHttp = ({ target }: { target: string }) => /fastify|^node:http/.test(target)
  t.same(
    [...sourcesIn('src/service'), ...sourcesIn('src/api')].filter((file) => importsOf(file).some(isHttp)),
    [],
  )
})
