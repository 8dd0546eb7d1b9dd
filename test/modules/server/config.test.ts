import { join } from 'node:path'
import t from 'tap'
import { formatAddress } from '../../../src/base/address.ts'
import { ConfigError, readConfig } from '../../../src/server/config.ts'
import { logLevels, options, usage } from '../../../src/server/flags.ts'

const least = ['--id', 'n1', '--members', 'n1=127.0.0.1:7201,n2=127.0.0.1:7202,n3=127.0.0.1:7203']

t.test('an id and the members are enough, and everything else has a default', (t) => {
  const config = readConfig(least, {})
  t.match(config, {
    id: 'n1',
    peerListen: { host: '127.0.0.1', port: 7201 },
    http: { host: '127.0.0.1', port: 7100 },
    httpUrl: 'http://127.0.0.1:7100',
    dataDirectory: '.holdfast/n1',
    heartbeatMs: 75,
    electionTimeoutMinMs: 500,
    electionTimeoutMaxMs: 1000,
    diskLowBytes: 268_435_456,
    memoryBytes: null,
    restore: null,
    logLevel: 'info',
    logFormat: 'json',
    noBootstrap: false,
    isDisposable: false,
    safeStop: false,
    fullStopAfterMs: 120_000,
  })
  t.same([...config.members.keys()], ['n1', 'n2', 'n3'])
  t.end()
})

t.test('a safe stop can be told never to assume a full shutdown', (t) => {
  t.equal(readConfig([...least, '--full-stop-after-ms', 'never'], {}).fullStopAfterMs, Infinity)
  t.end()
})

t.test('members are sorted by id, whatever order they are written in', (t) => {
  const { members } = readConfig(['--id', 'b', '--members', 'c=h:3,b=h:2,a=[::1]:1'], {})
  t.same(
    [...members],
    [
      ['a', { host: '::1', port: 1 }],
      ['b', { host: 'h', port: 2 }],
      ['c', { host: 'h', port: 3 }],
    ],
  )
  t.end()
})

t.test('an environment variable does the same as its flag, and the flag wins', (t) => {
  const environment = {
    HOLDFAST_ID: 'n2',
    HOLDFAST_MEMBERS: least[3],
    HOLDFAST_HTTP: '0.0.0.0:80',
    HOLDFAST_LOG_LEVEL: 'debug',
  }
  t.match(readConfig([], environment), { id: 'n2', http: { host: '0.0.0.0', port: 80 }, logLevel: 'debug' })
  t.match(readConfig(['--id', 'n3', '--log-level', 'warn'], environment), { id: 'n3', logLevel: 'warn' })
  t.end()
})

t.test('the advertised URL follows from the listen address unless it is set', (t) => {
  t.equal(readConfig([...least, '--http', '[::1]:7101'], {}).httpUrl, 'http://[::1]:7101')
  t.equal(readConfig([...least, '--http-url', 'https://locks.example.org/'], {}).httpUrl, 'https://locks.example.org')
  // The URL is normalized, because it is sent in a header.
  t.equal(readConfig([...least, '--http-url', ' http://a.example.org:80/x\n'], {}).httpUrl, 'http://a.example.org/x')
  t.equal(readConfig([...least, '--http-url', 'http://ä.example.org'], {}).httpUrl, 'http://xn--4ca.example.org')
  t.end()
})

t.test('allowed origins are read as a list of URLs, and an empty list allows none', (t) => {
  const read = (text: string) => readConfig(least, { HOLDFAST_ALLOW_ORIGINS: text }).allowedOrigins
  t.same(readConfig(least, {}).allowedOrigins, [])
  t.same(read(''), [])
  t.same(read('https://Locks.example, http://10.0.0.1:80/'), ['https://locks.example', 'http://10.0.0.1'])
  t.end()
})

t.test('a node that listens on all addresses advertises its host from the list of members', (t) => {
  const members = 'n1=10.0.0.1:7200,n2=[fd00::2]:7200'
  const urlOf = (id: string, ...flags: string[]) => readConfig(['--id', id, '--members', members, ...flags], {}).httpUrl
  t.equal(urlOf('n1', '--http', '0.0.0.0:7100'), 'http://10.0.0.1:7100')
  t.equal(urlOf('n2', '--http', '[::]:7100'), 'http://[fd00::2]:7100')
  t.equal(urlOf('n1', '--http', '0.0.0.0:7100', '--http-url', 'http://locks'), 'http://locks')
  t.end()
})

t.test('setting the minimum election timeout also moves the maximum', (t) => {
  t.match(readConfig([...least, '--election-timeout-min-ms', '2000'], {}), {
    electionTimeoutMinMs: 2000,
    electionTimeoutMaxMs: 4000,
  })
  t.end()
})

t.test('invalid values are rejected with an error that names the flag', (t) => {
  const cases: readonly (readonly [flag: string, args: readonly string[]])[] = [
    ['--id', least.slice(2)],
    ['--members', least.slice(0, 2)],
    ['--id', ['--id', 'n9', ...least.slice(2)]],
    ['--members', ['--id', 'n1', '--members', 'n1=h:1,n1=h:2']],
    ['--members', ['--id', 'n1', '--members', 'n1=h:1,n2']],
    ['--members', ['--id', 'n1', '--members', 'n1=h:1=2']],
    ['--members', ['--id', 'n1', '--members', 'n1=h:1,a b=h:2']],
    ['--members', ['--id', 'n1', '--members', `n1=h:1,${'n'.repeat(33)}=h:2`]],
    ['--members', ['--id', 'n1', '--members', Array.from({ length: 10 }, (_, i) => `n${i}=h:${i + 1}`).join()]],
    ['--members', ['--id', 'n1', '--members', 'n1=h:0']],
    ['--http', [...least, '--http', 'localhost']],
    ['--http', [...least, '--http', 'localhost:65536']],
    ['--http', [...least, '--http', '::1:80']],
    ['--http-url', [...least, '--http-url', 'locks.example.org']],
    ['--http-url', [...least, '--http-url', 'ftp://locks.example.org']],
    ['--allow-origins', [...least, '--allow-origins', 'locks.example']],
    ['--peer-listen', [...least, '--peer-listen', ':']],
    ['--heartbeat-ms', [...least, '--heartbeat-ms', '9']],
    ['--heartbeat-ms', [...least, '--heartbeat-ms', '7.5']],
    ['--heartbeat-ms', [...least, '--heartbeat-ms', '200']],
    ['--election-timeout-min-ms', [...least, '--election-timeout-min-ms', '-1']],
    ['--election-timeout-max-ms', [...least, '--election-timeout-max-ms', '500']],
    ['--log-level', [...least, '--log-level', 'loud']],
    ['--frobnicate', [...least, '--frobnicate', '1']],
    ['surplus', [...least, 'surplus']],
  ]
  for (const [flag, args] of cases) {
    t.throws(
      () => readConfig(args, {}),
      { name: 'ConfigError', code: 'config', message: new RegExp(flag) },
      args.slice(-2).join(' '),
    )
  }
  t.throws(() => readConfig([], { HOLDFAST_ID: '' }), ConfigError)
  t.throws(() => readConfig(['--id', 'n1', '--members', 'n1'], {}), { message: '--members: "n1" is not id=host:port' })
  t.end()
})

t.test('an empty variable counts as unset, and whitespace around a value is ignored', (t) => {
  const [, id = '', , members = ''] = least
  const given = { HOLDFAST_ID: `${id}\r`, HOLDFAST_MEMBERS: ` ${members}\r\n` }
  const empty = { HOLDFAST_HTTP_URL: '', HOLDFAST_LOG_LEVEL: ' ', HOLDFAST_RESTORE: '', HOLDFAST_ALLOW_ORIGINS: '\r' }
  t.same(readConfig([], { ...given, ...empty }), readConfig(least, {}))
  t.throws(() => readConfig([...least, '--http', 'x\r'], {}), { message: /^--http: "x\\r" is not host:port/ })
  t.end()
})

t.test('the usage text explains every option, with its flag and variable', (t) => {
  const text = usage()
  for (const { flag, variable, meaning } of options) {
    t.match(text, new RegExp(`^  --${flag} ((?!\\n  -).)*env:\\s+${variable}\\)`, 'ms'), flag)
    t.ok(meaning.length > 0)
    t.equal(variable, `HOLDFAST_${flag.replaceAll('-', '_').toUpperCase()}`)
  }
  for (const level of logLevels) t.ok(text.includes(level))
  t.notMatch(text, /never.found|default: required/i)
  t.same(
    text.split('\n').filter((line) => line.length > 80),
    [],
  )
  t.end()
})

t.test('an address is printed as it was read', (t) => {
  for (const text of ['127.0.0.1:1', '[::1]:65535', 'localhost:80']) {
    t.equal(formatAddress(readConfig([...least, '--http', text], {}).http), text)
  }
  t.end()
})

t.test('a certificate turns on TLS for a port, and TLS is required unless configured otherwise', async (t) => {
  const web = ['--http-cert', 'web.pem', '--http-key', 'web.key']
  t.match(readConfig(least, {}), { httpTls: null, peerTls: null })
  t.match(readConfig([...least, ...web], { HOLDFAST_PEER_CERT: 'a', HOLDFAST_PEER_KEY: 'b', HOLDFAST_PEER_CA: 'c' }), {
    httpTls: { files: { certificate: 'web.pem', key: 'web.key', authorities: null }, isRequired: true },
    peerTls: { files: { certificate: 'a', key: 'b', authorities: 'c' }, isRequired: true },
    httpUrl: 'https://127.0.0.1:7100',
  })
  // Plaintext clients must still be able to reach the leader at the advertised URL.
  const accepting = readConfig([...least, ...web, '--http-tls', 'accept'], {})
  t.match(accepting, { httpTls: { isRequired: false }, httpUrl: 'http://127.0.0.1:7100' })
  const wrong: [string[], string][] = [
    [['--http-cert', 'web.pem'], '--http-key is missing; it is required for TLS'],
    [['--peer-cert', 'a', '--peer-key', 'b'], '--peer-ca is missing; it is required for TLS'],
    [
      ['--http-cert', 'a', '--http-key=-----BEGIN PRIVATE KEY-----'],
      '--http-key: must be the name of an existing file, not its content',
    ],
    [['--http-tls', 'accept'], '--http-cert is missing; it is required for TLS'],
    [[...web, '--http-tls', 'yes'], '--http-tls: "yes" is not accept or require'],
  ]
  for (const [flags, message] of wrong) t.throws(() => readConfig([...least, ...flags], {}), new ConfigError(message))
})

t.test('--no-bootstrap works alone, with a value and as a variable, and a typo does not turn it off', async (t) => {
  const flag = '--no-bootstrap'
  for (const args of [
    [flag, ...least],
    [...least, flag],
    [...least, flag, 'true'],
  ])
    t.equal(readConfig(args, {}).noBootstrap, true)
  t.equal(readConfig(least, { HOLDFAST_NO_BOOTSTRAP: 'True' }).noBootstrap, true)
  t.equal(readConfig([...least, `${flag}=false`], { HOLDFAST_NO_BOOTSTRAP: '1' }).noBootstrap, false)
  t.throws(() => readConfig(least, { HOLDFAST_NO_BOOTSTRAP: 'ture' }), /--no-bootstrap: "ture" is not one of true/)
})

t.test('the former names of --no-bootstrap are rejected instead of ignored', async (t) => {
  const rejection = { code: 'config', message: /rename it to HOLDFAST_NO_BOOTSTRAP/ }
  t.throws(() => readConfig(least, { HOLDFAST_NEVER_FOUND: 'true' }), rejection)
  t.throws(() => readConfig([...least, '--never-found'], {}), { code: 'config', message: /--never-found/ })
  t.equal(readConfig(least, { HOLDFAST_NEVER_FOUND: '' }).noBootstrap, false, 'an empty variable is unset')
})

t.test('a joining node needs its own address, and accepts member addresses in several formats', async (t) => {
  const read = (...args: string[]) => readConfig(['--id', 'n4', ...args], {})
  const { join, peerListen } = read('--peer-address', 'd:4', '--join', 'a:1, n2=b:2,tcp://[::1]:3')
  t.same([...join, peerListen].map(formatAddress), ['a:1', 'b:2', '[::1]:3', 'd:4'])
  t.throws(() => read('--join', 'a:1'), /--peer-address .* is missing/)
  t.throws(() => read('--join', 'a'), /--join: "a" is not host:port/)
  t.throws(() => read('--join', 'http://a:7100'), /is a client URL, not a peer address/)
  t.throws(() => read('--join', 'a:1', '--peer-address', '0.0.0.0:4'), /Use it with --peer-listen/)
  t.throws(() => read('--join', 'a:1', '--restore', 'file'), /only one of them/)
  t.throws(() => read('--join', 'a:1', '--id', 'n 4'), /--id: "n 4" is not/)
})

t.test('a path with quotes from an env file is an error, unless it already exists', async (t) => {
  for (const { flag, variable } of options.filter(({ value }) => value === 'file' || value === 'dir'))
    for (const path of ['"/var/lib/holdfast"', "'data'"])
      t.throws(() => readConfig(least, { [variable]: path }), new RegExp(`--${flag}: ${path} .* Remove the quotes`))
  const existing = join(t.testdir({ 'data"': {} }), 'data"')
  t.equal(readConfig(least, { HOLDFAST_DATA: existing }).dataDirectory, existing)
})

t.test('a path with an unexpanded variable or a comment is used as given, with a warning', async (t) => {
  const warningsFor = (path: string): string => {
    const config = readConfig(least, { HOLDFAST_DATA: path })
    t.equal(config.dataDirectory, path)
    return config.warnings.join('\n')
  }
  for (const path of ['$HOME/locks', '/srv/$USER', '/srv/a-${ID}'])
    t.match(warningsFor(path), /^--data: .* contains a variable/)
  for (const path of ['/srv/locks # ssd', '/srv/locks #ssd']) t.match(warningsFor(path), /ends with a comment/)
  const existing = join(t.testdir({ $HOME: {} }), '$HOME')
  for (const path of ['/mnt/c$/locks', '/srv/a#b', '/srv/disk #2', existing]) t.equal(warningsFor(path), '')
})

t.test('--members allows spaces around its commas', async (t) => {
  t.same([...readConfig(['--id', 'a', '--members', 'a=h:1, c=h:3 ,b=h:2'], {}).members.keys()], ['a', 'b', 'c'])
})

t.test(
  'preferred leaders keep their order, need not be initial members, and can be turned off by a flag',
  async (t) => {
    const environment = { HOLDFAST_PREFERRED_LEADERS: 'n4, n1' }
    t.same(readConfig(least, {}).preferredLeaders, [])
    t.same(readConfig(least, environment).preferredLeaders, ['n4', 'n1'])
    t.same(readConfig([...least, '--preferred-leaders', ''], environment).preferredLeaders, [])
  },
)

t.test('a malformed list of preferred leaders is rejected', async (t) => {
  for (const [list, expected] of [
    ['n1 n2', /--preferred-leaders: "n1 n2" is not a member ID/],
    ['n1,', /"" is not a member ID/],
    ['n1=host:7201', /is not a member ID/],
    ['n1,n2,n1', /n1 is listed twice/],
    [Array.from({ length: 33 }, (_, n) => `n${n}`).join(), /at most 32 IDs/],
  ] as const)
    t.throws(() => readConfig([...least, '--preferred-leaders', list], {}), expected)
})
