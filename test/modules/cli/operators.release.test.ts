// Tests the administration commands against a real cluster.
import { once } from 'node:events'
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import t from 'tap'
import { callCluster, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import { freePort, ProcessCluster, stableLeader, until } from '../../support/processes/process-cluster.ts'
import { environmentFor, holdfast, isFree, start } from '../../support/processes/command-line.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

/** Rare heartbeats save CPU time, and these election timeouts allow them. */
const timing = { ...stableLeader, 'heartbeat-ms': '300' }
const cluster = await ProcessCluster.start(t, 3, timing)
const { url } = cluster.node('n1')
const here = environmentFor(...cluster.nodes.map((node) => node.url))

async function open(name: string, lock?: string): Promise<string> {
  const { session } = (await callCluster(`${url}/v1/sessions`, { body: { name, ttlMs: 600_000 } })).body
  if (lock !== undefined) tokenIn(await callCluster(lockUrl(url, lock, 'acquire'), { body: { session } }))
  return String(session)
}

t.test('transfer-leader makes the named member the leader, and rejects a non-member', async (t) => {
  const [{ id } = { id: '' }] = await cluster.followers()
  t.match(await holdfast(t, ['transfer-leader', id], here), { code: 0, out: `${id} is the leader\n` })
  t.match(await holdfast(t, ['transfer-leader', 'n9'], here), { code: 112, err: /n9 is not a member/ })
})

t.test('close-sessions closes the sessions that match all filters, and requires at least one filter', async (t) => {
  const first = await open('web:1', 'jobs/a')
  await Promise.all([open('web:2', 'other'), open('web:10'), open('db:1', 'jobs/b'), open('db:10')])
  const close = (...args: string[]) => holdfast(t, ['close-sessions', '--force', ...args], here)
  for (const args of [[], ['--prefix', ''], ['web:1']]) t.match(await close(...args), { code: 112 })
  const { out } = await close('--prefix', 'web:', '--holding', 'jobs/', '--dry-run', '--json')
  t.same(JSON.parse(out), { closed: 0, sessions: [{ session: first, name: 'web:1', requests: 1 }] })
  t.match(await close('--prefix', 'web:'), { code: 0, out: 'closed 3 sessions\n' })
  t.same([await isFree(url, 'jobs/a'), await isFree(url, 'jobs/b')], [true, false])
  t.match(await close('--owner', 'db:1', '--reason', 'left & lost'), { code: 0, out: 'closed 1 session\n' })
  t.ok(cluster.nodes.some(({ log }) => log.includes('left & lost')))
})

t.test('backup saves a file that verify-backup accepts, until a bit of it changes', async (t) => {
  const token = tokenIn(await callCluster(lockUrl(url, 'saved', 'acquire'), { body: { ttlMs: 600_000 } }))
  const { file, sha256 } = JSON.parse((await holdfast(t, ['backup', temporaryDirectory(t), '--json'], here)).out)
  t.equal(statSync(file).mode & 0o777, 0o600)
  t.match(JSON.parse((await holdfast(t, ['verify-backup', file, '--json'])).out), { sha256, nextToken: token + 1 })
  t.match((await holdfast(t, ['verify-backup', file])).out, /^a restored cluster withholds locks for 10m/m)
  writeFileSync(
    file,
    readFileSync(file).map((byte, place) => (place === 100 ? byte ^ 1 : byte)),
  )
  t.match(await holdfast(t, ['verify-backup', file]), { code: 118, err: /checksum is wrong/ })
  t.match(await holdfast(t, ['backup', join(file, 'below')], here), { code: 118, err: /not a directory/ })
  t.match(await holdfast(t, ['backup', '/nowhere/today'], here), {
    code: 118,
    err: /directory \/nowhere does not exist\n/,
  })
})

t.test('a backup that stalls or is interrupted keeps the previous backup and leaves no temporary file', async (t) => {
  const port = await freePort()
  const stalling = createServer((_, answer) =>
    answer.writeHead(200, { 'content-type': 'application/octet-stream' }).write(Buffer.alloc(100)),
  )
  await once(stalling.listen(port, '127.0.0.1'), 'listening')
  t.teardown(() => stalling.close())
  const folder = temporaryDirectory(t)
  const file = join(folder, 'backup')
  writeFileSync(file, 'the one before')
  const ended = await holdfast(t, ['backup', file, '--timeout', '3s'], environmentFor(`http://127.0.0.1:${port}`))
  t.match(ended, { code: 115, err: /interrupted after 100 B/ })
  const running = start(t, ['backup', file], environmentFor(`http://127.0.0.1:${port}`))
  await once(stalling, 'request')
  running.signal('SIGINT')
  t.match(await running.ended, { signal: 'SIGINT' })
  t.same([readdirSync(folder), readFileSync(file, 'utf8')], [['backup'], 'the one before'])
})

t.test('a node at its connection limit is reported as overloaded, not as foreign or down', async (t) => {
  const port = await freePort()
  const full = createServer((_, answer) =>
    answer
      .writeHead(503, { 'content-type': 'application/problem+json' })
      .end(JSON.stringify({ code: 'overloaded', detail: 'all connections are taken' })),
  )
  await once(full.listen(port, '127.0.0.1'), 'listening')
  t.teardown(() => full.close())
  const there = environmentFor(`http://127.0.0.1:${port}`)
  t.match(await holdfast(t, ['status'], there), { code: 115, out: /overloaded/, err: /all connections are taken/ })
  t.match(await holdfast(t, ['members'], there), { code: 115, err: /all connections are taken/ })
})

t.test('top prints held locks and queues, frame after frame', async (t) => {
  const token = tokenIn(
    await callCluster(lockUrl(url, 'on-top', 'acquire'), { body: { owner: 'climber', ttlMs: 600_000 } }),
  )
  const { code, out } = await holdfast(t, ['top', '--frames', '2', '--interval', '100ms'], here)
  t.equal(code, 0)
  t.equal(out.match(/^holdfast \d\d:\d\d:\d\d {3}leader n[123], term \d+ {3}3 of 3 nodes/gm)?.length, 2)
  t.match(out, new RegExp(`on-top +climber +${token}`))
  t.notMatch(out, '\u001b')
  const json = await holdfast(t, ['top', '--once', '--json'], here)
  t.match(JSON.parse(json.out), { nodes: { length: 3 }, isCut: false })
})

t.test('status and top find the quorum through a follower if the advertised URLs lead elsewhere', async (t) => {
  const hidden = await ProcessCluster.prepare(t, 3, timing)
  const foreign = (await ProcessCluster.start(t, 1)).node('n1')
  // Simulate a port forward: two of the advertised URLs have no listener, and the third belongs to another cluster.
  for (const node of hidden.nodes)
    node.start({ 'http-url': node.id === 'n3' ? foreign.url : `http://127.0.0.1:${await freePort()}` })
  await Promise.all(hidden.nodes.map((node) => node.ready()))
  for (const node of await hidden.followers()) {
    const there = environmentFor(node.url)
    const { code, out, err } = await holdfast(t, ['status'], there)
    t.equal(code, 0, err)
    t.equal(out.match(/^n\d +unreachable/gm)?.length, 2, out)
    t.match(err, /^(holdfast: http:\S+ n\d is connected to n\d, but cannot be reached at this URL.*\n){2}$/)
    t.match((await holdfast(t, ['top', '--once'], there)).out, /leader n\d/)
  }
  const [survivor] = await hidden.followers()
  await Promise.all([foreign, ...hidden.nodes].filter((node) => node !== survivor).map((node) => node.kill()))
  t.match(await holdfast(t, ['status'], environmentFor(survivor?.url ?? '')), { code: 115 })
})

t.test('members reports an unknown subcommand by name', async (t) => {
  t.match(await holdfast(t, ['members', 'remvoe', 'n2'], here), { code: 112, err: /unknown members command "remvoe"/ })
})

t.test('status shows all members, including those that are down or not among the endpoints', async (t) => {
  await cluster.node('n3').stop()
  await cluster.leader()
  const { code, out } = await holdfast(t, ['status'], environmentFor(url))
  t.equal(code, 0)
  t.match(out, /^NODE {2}ROLE {6}TERM {2}LEADER/)
  for (const { id } of cluster.nodes)
    t.match(out, new RegExp(`^${id} +${id === 'n3' ? 'down' : '(leader|follower)'}`, 'm'))
  t.match(JSON.parse((await holdfast(t, ['status', '--json'], here)).out), { leader: /^n[12]$/, nodes: { length: 3 } })
})

t.test(
  'status lists a down node only once even if its endpoint uses another host name, and transfer rejects it',
  async (t) => {
    await cluster.node('n3').stop()
    await cluster.leader()
    t.match(await holdfast(t, ['transfer-leader', 'n3'], here), {
      code: 117,
      err: /n3 is not a voter, or is not reachable from n[12]/,
    })
    const { out } = await holdfast(
      t,
      ['status'],
      environmentFor(here.HOLDFAST_ENDPOINTS.replaceAll('127.0.0.1', 'localhost')),
    )
    t.same(
      out.match(/^\S+ +down/gm)?.map((row) => row.slice(0, 2)),
      ['n3'],
    )
  },
)

t.test(
  'the replace command that a rejected node logs works, and status shows the shortages of that node',
  async (t) => {
    const node = cluster.node('n3')
    await node.stop()
    rmSync(node.directory, { recursive: true })
    node.start({ 'no-bootstrap': 'true' })
    await node.exited()
    const args = /holdfast (replace-disk n3 \w+)/.exec(node.log)?.[1]?.split(' ') ?? []
    t.match(await holdfast(t, args, here), { code: 0, out: /start it again/ })
    node.start({ 'no-bootstrap': 'true', 'disk-low-bytes': String(1024 ** 5), 'memory-bytes': String(8 * 2 ** 20) })
    for (const each of cluster.nodes)
      await until('its limit is known', async () =>
        JSON.stringify(await each.view()).includes(`"limitBytes":${8 * 2 ** 20}`),
      )
    t.match(await holdfast(t, ['status'], here), { code: 0, out: /KiB of 8.0 MiB/, err: /n3 is low on disk/ })
    t.match((await holdfast(t, ['members'], here)).out, /^n3 .* 8.0 MiB$/m)
  },
)

t.test('a removal that would lose quorum explains the consequences, whether it is rejected or forced', async (t) => {
  await cluster.node('n3').stop()
  await cluster.leader()
  const remove = (...flags: string[]) => holdfast(t, ['members', 'remove', 'n2', ...flags], here)
  t.match(await remove(), { code: 117, err: /no lock would be granted or renewed/ })
  t.match(await remove('--force'), { code: 116, err: /no lock is granted or renewed until quorum returns/ })
})

t.test('if all nodes are down, status and ls fail, and top says so', async (t) => {
  await Promise.all(cluster.nodes.map((node) => node.kill()))
  t.match(await holdfast(t, ['status'], here), { code: 115, err: /no node responded/, out: /down/ })
  t.match(await holdfast(t, ['ls', '--timeout', '500ms'], here), { code: 115, out: /^$/ })
  t.match(await holdfast(t, ['top', '--once'], here), {
    code: 0,
    out: /no known leader[^]*no node that can be reached/,
  })
})

t.test('without a quorum, commands report that and say that nothing was done', async (t) => {
  await Promise.all(cluster.nodes.map((node) => node.kill()))
  const alone = cluster.node('n1')
  alone.start()
  await until('it has started', async () => alone.log.split('member of cluster').length > 2)
  const run = (...args: string[]) => holdfast(t, args, here)
  const runBriefly = (...args: string[]) => run(...args, '--timeout', '3s')
  const [status, backup, ...changes] = await Promise.all([
    run('status'),
    run('backup', temporaryDirectory(t)),
    runBriefly('members', 'remove', 'n2'),
    runBriefly('members', 'remove', 'n2', '--force'),
    runBriefly('replace-disk', 'n2', 'a'.repeat(32)),
  ])
  t.match(status, {
    code: 115,
    err: /^holdfast: n1 has not loaded its data yet.*\nholdfast: no leader with a quorum is known to n1\. .* may still be granting locks\. .* start those that are down\n$/,
  })
  t.match(backup, { code: 115, err: /--stale/ })
  for (const change of changes)
    t.match(change, {
      code: 115,
      err: /known to n1.* may still be granting locks.* Nothing was done.*holdfast recover/,
    })
})

t.test('a change is not sent if a node that had no leader stops responding', async (t) => {
  const { text } = await callCluster(`${url}/v1/cluster`, { method: 'GET' })
  const methods: unknown[] = []
  const stalling = createServer(({ method }, response) => {
    if (methods.push(method) === 1) response.writeHead(200, { 'content-type': 'application/json' }).end(text)
  })
  const port = await freePort()
  await once(stalling.listen(port, '127.0.0.1'), 'listening')
  t.teardown(() => stalling.close().closeAllConnections())
  const args = ['replace-disk', 'n2', 'a'.repeat(32), '--timeout', '4s']
  t.match(await holdfast(t, args, environmentFor(`127.0.0.1:${port}`)), {
    code: 115,
    err: /no leader with a quorum.* Nothing was done/,
  })
  t.same(new Set(methods), new Set(['GET']))
})
