// Tests the inspection and scripting commands against a real node.
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { promisify } from 'node:util'
import { newestClusterVersion } from '../../../src/lockfsm/state/version.ts'
import t from 'tap'
import { callCluster, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { spawnOnTerminal } from '../../support/processes/terminal.ts'
import { environmentFor, holdfast, isFree, program, start, waitersOf } from '../../support/processes/command-line.ts'

const run = promisify(execFile)
const { url } = (await ProcessCluster.start(t, 1)).node('n1')
const here = environmentFor(url)

t.test('acquire prints the token; renew and release take it', async (t) => {
  const { code, out, err } = await holdfast(t, ['acquire', 'script', '--ttl', '10m'], here)
  t.equal(code, 0, err)
  const token = out.trim()
  t.match(token, /^\d+$/)
  t.match(await holdfast(t, ['renew', 'script', token], here), { code: 0, out: /^(9m\d\d|10m00)s\n$/ })
  t.match(await holdfast(t, ['release', 'script', token], here), { code: 0, out: '' })
  t.match(await holdfast(t, ['release', 'script', token], here), { code: 0 }, 'a release may be repeated')
  t.match(await holdfast(t, ['renew', 'script', token], here), {
    code: 114,
    err: /Stop the work that the lock protected/,
  })
  t.match(await holdfast(t, ['release', 'script', '999999999'], here), { code: 114 })
  t.ok(await isFree(url, 'script'))
})

t.test(
  'acquire and renew --json print the deadline, on the clock since boot; --cluster names the issuer',
  async (t) => {
    const { out } = await holdfast(t, ['acquire', 'json', '--ttl', '10m', '--json'], here)
    const granted = JSON.parse(out)
    t.match(granted, { lock: 'json', token: Number, sequence: Number, ttlMs: 600_000 })
    t.ok(granted.remainingMs > 0 && granted.remainingMs < 600_000)
    const grant = ['json', String(granted.token), '--cluster']
    t.match(await holdfast(t, ['release', ...grant, 'f'.repeat(32)], here), { code: 114, err: /another cluster/ })
    const { out: renewed } = await holdfast(t, ['renew', ...grant, granted.cluster, '--json', '--ttl', '20m'], here)
    t.ok(JSON.parse(renewed).deadlineMs > granted.deadlineMs)
    const { code, err } = await holdfast(t, ['acquire', 'json', '--wait', '0', '--json'], here)
    t.equal(code, 113)
    t.match(JSON.parse(err), {
      error: { ending: 'not_acquired', code: 'lock_held', lock: 'json', holders: [{ token: granted.token }] },
    })
  },
)

t.test('multiple clients hold a lock with --shared or --limit, and show prints their modes', async (t) => {
  const readers = [1, 2].map(() => holdfast(t, ['acquire', 'read', '--shared', '--ttl', '10m', '--json'], here))
  const [one, other] = (await Promise.all(readers)).map(({ out }) => JSON.parse(out))
  t.match(other, { mode: 'shared', fence: one.fence })
  t.match(await holdfast(t, ['acquire', 'read', '--wait', '0'], here), { code: 113 })
  t.match(await holdfast(t, ['run', '--limit', '3', '--permits', '2', 'few', '--', program, 'show', 'few'], here), {
    code: 0,
    out: /2 permits of 3/,
  })
  const { out } = await holdfast(t, ['show', 'read'], here)
  t.match(out, / and 1 more /)
  t.equal(out.match(/ shared /g)?.length, 2)
  t.match(await holdfast(t, ['acquire', 'read', '--shared', '--limit', '3'], here), { code: 112, err: /--limit/ })
  t.match(await holdfast(t, ['run', '--permits', '2', 'few', '--', 'true'], here), { code: 112, err: /limit/ })
})

t.test('a command under --shared gets the token with which all readers pass a guard', async (t) => {
  const { fence } = JSON.parse(
    (await holdfast(t, ['acquire', 'pages', '--shared', '--ttl', '10m', '--json'], here)).out,
  )
  const echo = ['sh', '-c', 'echo "${HOLDFAST_READING_TOKEN-none}"']
  const reader = ['run', '--shared', 'pages', '--']
  t.match(await holdfast(t, [...reader, ...echo], here), { code: 0, out: `${fence + 1}\n` })
  t.match(await holdfast(t, [...reader, program, 'run', 'inner', '--', ...echo], here), { code: 0, out: 'none\n' })
})

t.test('an interrupted acquire leaves the queue', async (t) => {
  const token = tokenIn(await callCluster(lockUrl(url, 'interrupted', 'acquire'), { body: { ttlMs: 600_000 } }))
  const waiting = start(t, ['acquire', 'interrupted', '--wait', '2m'], here)
  await until('it waits', async () => (await waitersOf(url, 'interrupted')) === 1)
  waiting.signal('SIGINT')
  t.match(await waiting.ended, { signal: 'SIGINT', out: '' })
  t.equal(await waitersOf(url, 'interrupted'), 0)
  await callCluster(lockUrl(url, 'interrupted', 'release'), { body: { token } })
})

t.test('ls, show and sessions print locks, holders, waiters and sessions', async (t) => {
  const { session } = (await callCluster(`${url}/v1/sessions`, { body: { name: 'batch', ttlMs: 600_000 } })).body
  const body = { session, owner: 'worker 7', metadata: { job: 'nightly' } }
  const token = tokenIn(await callCluster(lockUrl(url, 'list/b', 'acquire'), { body }))
  tokenIn(await callCluster(lockUrl(url, 'list/a', 'acquire'), { body: { owner: 'o\u001b[1m', ttlMs: 600_000 } }))
  const waiting = new AbortController()
  const wait = { body: { session, waitMs: 240_000, owner: 'second' }, timeoutMs: 600_000, signal: waiting.signal }
  callCluster(lockUrl(url, 'list/b', 'acquire'), wait).catch(() => {})
  await until('it waits', async () => (await waitersOf(url, 'list/b')) === 1)

  const { out: list } = await holdfast(t, ['ls', 'list/'], here)
  const [header = '', ...rows] = list
    .trimEnd()
    .split('\n')
    .map((line) => line.split(/ {2,}/))
  t.same(header, ['LOCK', 'HOLDER', 'TOKEN', 'HELD', 'EXPIRES', 'WAITERS'])
  t.match(
    rows.map((row) => row.slice(0, 3)),
    [
      ['list/a', 'o\\x1b[1m', /^\d+$/],
      ['list/b', 'worker 7', String(token)],
    ],
  )
  t.equal(rows[1]?.at(-1), '1')
  const cut = await holdfast(t, ['ls', 'list/', '--limit', '1', '--json'], here)
  t.match(JSON.parse(cut.out), { locks: [{ lock: 'list/a' }], isCut: true })
  t.match(cut.err, /increase --limit/)

  const { out: shown } = await holdfast(t, ['show', 'list/b'], here)
  t.match(shown, /list\/b {2}worker 7[^]*"job":"nightly"[^]*POSITION {2}WAITER[^]*1 {9}second/)
  t.match(await holdfast(t, ['show', 'list/none'], here), { code: 0, out: /free/ })
  t.match(await holdfast(t, ['show', '--json', 'list/none'], here), { out: /^\{"lock":"list\/none","holders":\[\]/ })

  t.match(await holdfast(t, ['sessions'], here), { code: 0, out: new RegExp(`SESSION[^]*${String(session)} +batch`) })
  const { out: one } = await holdfast(t, ['sessions', String(session)], here)
  t.match(one, /HOLDS {3}TOKEN\nlist\/b[^]*WAITS FOR {2}POSITION/)
  t.match(await holdfast(t, ['sessions', 's-none'], here), { code: 117, err: /holdfast sessions/ })
  waiting.abort()
  await callCluster(`${url}/v1/sessions/${String(session)}`, { method: 'DELETE' })
})

t.test('ls warns about names that differ only in whitespace or Unicode normalization', async (t) => {
  const names = ['caf\u00e9', 'cafe\u0301', 'report', 'report ', 'other'].map((name) => `alike/${name}`)
  for (const name of names) tokenIn(await callCluster(lockUrl(url, name, 'acquire'), { body: { ttlMs: 600_000 } }))
  const { err } = await holdfast(t, ['ls', 'alike/'], here)
  t.same(err.trimEnd().split('\n').sort(), [
    'holdfast: these names look alike, but are different locks: "alike/cafe\\u{301}", "alike/caf\\u{e9}"',
    'holdfast: these names look alike, but are different locks: "alike/report", "alike/report "',
  ])
})

t.test('watch prints every change of the holder until it is interrupted', async (t) => {
  const watch = start(t, ['watch', 'watched'], here)
  await watch.waitForOutput(/Z {2}free\n/)
  const token = tokenIn(
    await callCluster(lockUrl(url, 'watched', 'acquire'), { body: { owner: 'me', ttlMs: 600_000 } }),
  )
  await watch.waitForOutput(`held by me  token ${token}\n`)
  await callCluster(lockUrl(url, 'watched', 'release'), { body: { token } })
  await watch.waitForOutput(/free\n[^]*held[^]*free\n/)
  watch.signal('SIGINT')
  t.equal((await watch.ended).signal, 'SIGINT')
})

t.test('watch --prefix prints the events of all matching locks, including proclaimed values', async (t) => {
  const token = tokenIn(await callCluster(lockUrl(url, 'a b/1', 'acquire'), { body: { owner: 'me', ttlMs: 600_000 } }))
  const watch = start(t, ['watch', '--prefix', 'a b/'], here)
  await watch.waitForOutput(/reset\n.*held +a b\/1 {2}me .*\n.*synced\n/)
  t.match(await holdfast(t, ['proclaim', 'a b/1', String(token), 'port 80'], here), { code: 0 })
  await watch.waitForOutput(`changed   a b/1  me  token ${token}  port 80\n`)
  await callCluster(`${url}/v1/locks/a%20b%2F1/break`, { body: { reason: 'two\nlines' } })
  await watch.waitForOutput(/broken .*\(two.+lines\)\n/)
  watch.signal('SIGINT')
  t.equal((await watch.ended).signal, 'SIGINT')
})

t.test('elect runs the command while it is leader, and watchers see the value of the leader', async (t) => {
  const watch = start(t, ['elect', 'boss'], here)
  await watch.waitForOutput('no leader')
  const script = 'echo in office $HOLDFAST_TOKEN; read line; exit 4'
  const first = start(t, ['elect', 'boss', '--value', 'http://one', '--', 'bash', '-c', 'echo one; sleep 1000'], here)
  await first.waitForOutput('one')
  await watch.waitForOutput(/leader .*token \d+ {2}http:\/\/one\n/)
  const second = start(t, ['elect', 'boss', '--value', 'http://two', '--', 'bash', '-c', script], here)
  await until('the second candidate waits', async () => (await waitersOf(url, 'boss')) === 1)
  first.signal('SIGTERM')
  t.equal((await first.ended).signal, 'SIGTERM')
  // The command's stdin is empty, so it exits by itself, and `elect` exits with the same code.
  t.match(await second.ended, { code: 4, out: /in office \d+/, err: /elected leader of boss/ })
  await watch.waitForOutput(/http:\/\/one\n.*http:\/\/two\n.*no leader\n/)
  watch.signal('SIGTERM')
  t.match(await watch.ended, { signal: 'SIGTERM' })
  t.ok(await isFree(url, 'boss'))
})

t.test('a command keeps running under its lock when the stderr of holdfast is closed', async (t) => {
  const unheard = start(t, ['elect', 'unheard', '--', 'bash', '-c', 'echo in office; sleep 0.3; echo done'], here)
  unheard.closeErr()
  t.match(await unheard.ended, { code: 0, out: /in office\ndone/ })
  t.ok(await isFree(url, 'unheard'))
})

t.test('top does not report an unresponsive cluster when it is terminated during a request', async (t) => {
  const silent = createServer().listen(0, '127.0.0.1')
  t.teardown(() => silent.close())
  await once(silent, 'listening')
  const { port } = silent.address() as AddressInfo
  const top = start(t, ['top'], environmentFor(`http://127.0.0.1:${port}`))
  await once(silent, 'request')
  top.signal('SIGTERM')
  t.match(await top.ended, { signal: 'SIGTERM', out: '' })
})

t.test('on a terminal, top uses the alternate screen and leaves it at the end', async (t) => {
  const command = [process.execPath, program, 'top', '--interval', '100ms']
  // Enable colors, even if the test's environment disables them.
  const { NO_COLOR: _plain, ...env } = process.env
  const pty = spawnOnTerminal(command, { env: { ...env, ...here, TERM: 'xterm' } })
  let out = ''
  pty.stdout.on('data', (text: Buffer) => (out += text.toString()))
  const ended = new Promise((resolve) => pty.once('exit', resolve))
  t.teardown(() => pty.kill('SIGKILL'))
  await until('the first frame is there', async () => out.includes('HELD'))
  pty.stdin.write('q')
  t.equal(await ended, 0)
  t.ok(out.startsWith('\u001b[?1049h'))
  t.ok(out.includes('\u001b[1mholdfast '), 'titles are bold')
  t.ok(out.trimEnd().endsWith('\u001b[?1049l'))
})

t.test(
  'finalize-upgrade upgrades the cluster to the newest version that its nodes support, and prints it',
  async (t) => {
    t.match(await holdfast(t, ['finalize-upgrade'], here), {
      code: 0,
      out: new RegExp(`^the cluster has version ${newestClusterVersion}\n$`),
    })
  },
)

t.test('piped output is complete and has untruncated names', async (t) => {
  const names = Array.from({ length: 300 }, (_, index) => `pipe/${'x'.repeat(400)}/${index}`)
  for (const name of names) tokenIn(await callCluster(lockUrl(url, name, 'acquire'), { body: { ttlMs: 600_000 } }))
  for (const flags of [['--json'], []]) {
    const { stdout } = await run('sh', ['-c', `'${process.execPath}' '${program}' ls pipe/ ${flags.join(' ')} | cat`], {
      env: { ...process.env, ...here },
    })
    t.same(new Set(stdout.match(/pipe\/x+\/\d+/g)), new Set(names))
  }
  const { out } = await holdfast(t, ['top', '--once'], here)
  t.match(out, /pipe\/x{400}\/\d+ /)
})
