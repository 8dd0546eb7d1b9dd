// Tests the parts of the CLI that need no cluster: help, usage errors, completion and `serve`.
import { spawnSync } from 'node:child_process'
import { accessSync, constants, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { built, root } from '../../support/checkout.ts'
import { bashScript, zshScript } from '../../../src/cli/commands/completion.ts'
import { createProgram } from '../../../src/cli/program.ts'
import { call } from '../../support/processes/http-client.ts'
import { freePort, until } from '../../support/processes/process-cluster.ts'
import { holdfast, start } from '../../support/processes/command-line.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

const nowhere = { HOLDFAST_ENDPOINTS: `127.0.0.1:${await freePort()}` }
const verbs = (await createProgram()).commands.map((command) => command.name())
const toCluster = verbs.filter(
  (verb) => !['serve', 'dev', 'key', 'tls', 'file', 'verify-backup', 'recover', 'completion', 'version'].includes(verb),
)

t.test('--help lists every command', async (t) => {
  const { code, out } = await holdfast(t, ['--help'])
  t.equal(code, 0)
  const promised = [
    'serve',
    'dev',
    'run',
    'acquire',
    'renew',
    'release',
    'ls',
    'show',
    'sessions',
    'elect',
    'status',
    'watch',
    'top',
  ]
  for (const verb of [...promised, 'completion']) t.match(out, new RegExp(`^ {2}${verb} `, 'm'))
  t.match(
    out,
    /\nExamples:\n {2}holdfast dev .*\n(.*\n){5}.*HOLDFAST_ENDPOINTS.*\n$/,
    'the first steps do not scroll away',
  )
})

t.test('--help groups the commands, with one line for each', async (t) => {
  const help = (await createProgram()).helpInformation()
  t.match(help, /^Locks:\n {2}run [^]*^Cluster:\n {2}serve [^]*^Other:\n( {2}.*\n)* {2}help /m)
  t.notMatch(help, /^Commands:|^ {3}/m)
})

t.test('a command line loads only its own command, unless it needs the list of all', async (t) => {
  const loadedFor = async (word: string) => (await createProgram(word)).commands.map((command) => command.name())
  for (const verb of verbs.filter((name) => name !== 'completion')) t.same(await loadedFor(verb), [verb])
  t.same(await loadedFor('--version'), ['version'])
  for (const word of ['completion', 'help', '--help', 'rnu', 'constructor']) t.same(await loadedFor(word), verbs, word)
})

t.test('--version prints the version of the package', async (t) => {
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  t.match(await holdfast(t, ['--version']), { code: 0, out: `${version}\n` })
  t.match(await holdfast(t, ['version']), { code: 0, out: `${version}\n` })
  t.match(await holdfast(t, ['serve', '--version']), { code: 0, out: `${version}\n` })
  const node = spawnSync(process.execPath, [built('src/main.js'), '--version'], { encoding: 'utf8' })
  t.match(node, { status: 0, stdout: `${version}\n` }, 'the program of a node')
})

t.test('the compiled program is executable', (t) => {
  for (const file of ['src/cli/main.js', 'bundled/cli/main.js']) accessSync(built(file), constants.X_OK)
  t.end()
})

t.test('a command that runs out of work before it ends does not exit with 0', async (t) => {
  const stuck = `require('./code-cache.js')
    require.cache[require.resolve('./code-cache.js')].exports = { requireBundle: () => ({ start: () => new Promise(() => {}) }) }
    require('./main.js')`
  t.equal(spawnSync(process.execPath, ['-e', stuck], { cwd: built('bundled/cli'), env: {} }).status, 13)
})

t.test('the help of every command starts with an example', async (t) => {
  const withExample = (verb: string) => new RegExp(`^Examples:\n.*holdfast ${verb}\\b[^]*\n\nUsage: holdfast ${verb} `)
  for (const command of (await createProgram()).commands) {
    let help = ''
    command.configureOutput({ writeOut: (text) => (help += text) }).outputHelp()
    t.match(help, withExample(command.name()), command.name())
  }
  for (const verb of ['run', 'members', 'serve'])
    t.match(await holdfast(t, [verb, '--help']), { code: 0, out: withExample(verb) }, verb)
  for (const args of [
    ['serve', '-h'],
    ['help', 'serve'],
  ])
    t.match(
      await holdfast(t, args),
      { code: 0, out: /^Examples:\n {2}holdfast serve[^]*--no-bootstrap/ },
      args.join(' '),
    )
})

t.test('every command that talks to the cluster has --endpoints, --timeout and --json', async (t) => {
  const named = (await createProgram()).commands.filter((command) => toCluster.includes(command.name()))
  for (const command of named.flatMap((one) => (one.commands.length > 0 ? one.commands : [one]))) {
    const flags = command.options.map(({ long }) => long)
    for (const flag of ['--endpoints', '--timeout', '--json']) t.ok(flags.includes(flag), `${command.name()} ${flag}`)
  }
})

t.test('invalid arguments are rejected in one line, before any request is sent', async (t) => {
  const wrong = [
    ['frobnicate'],
    ['run'],
    ['run', 'name'],
    ['run', 'name', '--'],
    ['run', 'name', '--ttl', '3', '--', 'ls'],
    ['run', 'name', '--ttl', '10ms', '--', 'ls'],
    ['run', 'name', '--grace', '20s', '--', 'ls'],
    ['run', '.', '--', 'ls'],
    ['run', 'name', '--frob', '--', 'ls'],
    ['acquire', 'name', '--wait', '5m'],
    ['acquire', ''],
    ['release', 'name', 'token'],
    ['release', 'name', '0'],
    ['ls', '--limit', '0'],
    ['ls', 'too', 'many'],
    ['ls', '--endpoints', 'ftp://x'],
    ['ls', '--endpoints', 'http://x/?query'],
    ['ls', '--endpoints', ','],
    ['completion', 'fish'],
    // Flags that would be ignored.
    ['elect', 'name', '--value', 'address'],
    ['top', '--once', '--frames', '2'],
    ['backup', 'file', '--data', 'directory', '--endpoints', 'http://127.0.0.1:1'],
    // The argument lists that result from unset shell variables.
    ['run', '--', 'ls'],
    ['elect', '--', 'ls'],
    ['elect', 'name', '--'],
    ['elect', 'name', '--value', '--', 'ls'],
    ['run', 'name', '--owner', '--', 'ls'],
    ['run', 'name', '--endpoints', '--', 'ls'],
  ]
  for (const args of wrong) {
    const { code, out, err } = await holdfast(t, args, nowhere)
    t.same([code, out], [112, ''], args.join(' '))
    t.match(err, /^holdfast: [^\n]+\n$/, args.join(' '))
  }
})

t.test('a usage error escapes control characters and redacts passwords', async (t) => {
  const carriageReturn = await holdfast(t, ['ls', '--timeout', '5s\r'])
  t.match(carriageReturn, { code: 112, err: /'5s\\x0d' is invalid/ })
  const { code, err } = await holdfast(t, ['ls', '--endpoints', 'http://me:secret@127.0.0.1:9'])
  t.equal(code, 112)
  t.match(err, /127\.0\.0\.1:9/)
  t.notMatch(err, /secret/)
})

t.test('a mistyped command or flag gets a suggestion on the same line', async (t) => {
  t.match((await holdfast(t, ['stauts'])).err, "unknown command 'stauts'. Did you mean status? Nothing was done.")
  t.match(
    (await holdfast(t, ['run', '--tll', '5s'])).err,
    "unknown option '--tll'. Did you mean --ttl? Nothing was done.",
  )
})

t.test('an empty HOLDFAST_ENDPOINTS counts as unset', async (t) => {
  t.intercept(process, 'env', { value: { ...process.env, HOLDFAST_ENDPOINTS: '' } })
  const program = await createProgram()
  // The error ends the command before it looks for nodes on the default ports.
  program.hook('preAction', (_program, command) => {
    throw new Error(`source: ${command.getOptionValueSource('endpoints')}`)
  })
  await t.rejects(program.parseAsync(['ls'], { from: 'user' }), { message: 'source: default' })
})

t.test('with --json, errors and remarks are JSON as well, each on one line', async (t) => {
  for (const args of [['ls', '--frob'], ['acquire'], ['acquire', '', '--wait', '0'], ['run', 'name', 'ls']]) {
    const { code, err } = await holdfast(t, [...args, '--json'], nowhere)
    t.equal(code, 112)
    t.match(JSON.parse(err), { error: { ending: 'usage', message: /\w/ } })
  }
  const watch = start(t, ['watch', 'name', '--json', '--timeout', '100ms'], nowhere)
  await until('a remark is there', async () => watch.err.includes('\n'))
  t.match(JSON.parse(watch.err), { remark: /still watching/ })
  watch.signal('SIGTERM')
  await watch.ended
})

t.test('without arguments, holdfast prints its help and fails', async (t) => {
  t.match(await holdfast(t, []), { code: 112, out: '', err: /Usage: holdfast/ })
})

t.test('bash completes commands and flags, and nothing after a flag that needs a value', async (t) => {
  const file = join(temporaryDirectory(t), 'completion')
  writeFileSync(file, bashScript(await createProgram()))
  const complete = (...words: string[]): readonly string[] => {
    const list = words.map((word) => `'${word}'`).join(' ')
    const line = `source ${file}; COMP_WORDS=(holdfast ${list}); COMP_CWORD=${words.length}; _holdfast; printf '%s\\n' "\${COMPREPLY[@]}"`
    const { stdout, stderr } = spawnSync('bash', ['--norc', '-c', line], { encoding: 'utf8' })
    t.equal(stderr, '')
    return stdout.split('\n').filter((word) => word !== '')
  }
  t.same(complete('re'), [
    'renew',
    'release',
    'retry-run',
    'retire-group',
    'revoke',
    'resume',
    'replace-disk',
    'recover',
  ])
  t.same(complete('run', '--tt'), ['--ttl'])
  t.same(complete('run', '--ttl', ''), [])
  t.ok(complete('ls', '--').includes('--json'))
  t.same(complete('key', 'rev'), ['revoke'])
  t.same(complete('key', 'add', '--ho'), ['--hold'])
  t.same(complete('completion', 'z'), ['zsh'])
  t.ok(complete('run', 'name', '--', 'bas').includes('bash'))
})

t.test('the zsh completion covers every command', async (t) => {
  const script = zshScript(await createProgram())
  t.match(script, /^#compdef holdfast\n/)
  for (const verb of verbs) t.match(script, new RegExp(`^ {6}${verb}\\) _arguments`, 'm'))
  t.match(script, /'--ttl=\[how long/)
  t.match(script, /^ {6}run\) _arguments -s -S .*'\*:::command:_normal' ;;$/m, 'after -- another command is completed')
  const zsh = spawnSync('zsh', ['-n'], { input: script, encoding: 'utf8' })
  if (zsh.error === undefined) t.same([zsh.status, zsh.stderr], [0, ''])
})

t.test('serve runs a node, with the flags, signals and exit codes of a node', async (t) => {
  const http = await freePort()
  const peer = await freePort()
  const node = ['--id', 'n1', '--members', `n1=127.0.0.1:${peer}`, '--http', `127.0.0.1:${http}`]
  const served = start(t, ['serve', ...node, '--data', temporaryDirectory(t), '--log-level', 'silent'])
  await until(
    'it serves',
    async () => (await call(`http://127.0.0.1:${http}/readyz`, { method: 'GET' })).status === 200,
  )
  served.signal('SIGTERM')
  t.equal((await served.ended).code, 0)
  t.match(await holdfast(t, ['serve', '--frob']), { code: 2, err: /holdfast: config: / })
})

t.test('if the reader of its output goes away, holdfast ends without a message', async (t) => {
  const line = `"${process.execPath}" "$1" completion zsh | true; echo "\${PIPESTATUS[0]}"`
  const program = built('src/cli/main.js')
  const { stdout, stderr } = spawnSync('bash', ['-c', line, '-', program], { encoding: 'utf8' })
  t.equal(stderr, '')
  t.ok(['0', '141'].includes(stdout.trim()), stdout)
})
