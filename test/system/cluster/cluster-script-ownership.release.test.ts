// Tests that `cluster.sh` acts on all nodes of its data directory, and on no other process.
import { spawnSync } from 'node:child_process'
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { root } from '../../support/checkout.ts'
import { isAlive } from '../../support/processes/command-line.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { call } from '../../support/processes/http-client.ts'
import { freePortRange, until } from '../../support/processes/process-cluster.ts'
import { occupy, prepareScript, script } from '../../support/processes/cluster-script.ts'

t.setTimeout(900_000)

const canUnshare = spawnSync('unshare', ['--map-root-user', '--pid', '--fork', '--mount-proc', 'true']).status === 0
const skip = canUnshare ? false : 'it needs Linux namespaces'

async function startCluster(t: Test, size: number) {
  const cluster = await prepareScript(t)
  t.match(await cluster.run('up', String(size)), { code: 0 })
  const pid = Number(cluster.pids()[0])
  t.teardown(() => void (isAlive(pid) && process.kill(pid, 'SIGKILL')))
  return { ...cluster, pid }
}

t.test('a conflict on any port saves nothing, and its advice works', async (t) => {
  for (const kind of ['HTTP', 'PEER', 'REDIS', 'SENTINEL'] as const)
    await t.test(kind, async (t) => {
      const { folder, environment, run, runWith } = await prepareScript(t)
      const variable = `HOLDFAST_${kind}_BASE` as const
      const port = Number(environment[variable]) + 2
      await occupy(t, port)
      const err = new RegExp(`nothing was changed:\n  ${port} \\(from ${variable}=\\d+\\)\nStop that program, or set`)
      t.match(await run('up', '--secure', '--redis'), { code: 1, err })
      t.notOk(existsSync(folder))
      const variables = { [variable]: String(await freePortRange(3)) }
      t.match(await runWith({ variables }, 'up', '--redis'), { code: 0 })
    })
})

t.test('base ports that are invalid or overlap are not saved', async (t) => {
  const { folder, peerBase, runWith } = await prepareScript(t)
  const up = (base: string) => runWith({ variables: { HOLDFAST_HTTP_BASE: base } }, 'up')
  t.match(await up(String(peerBase + 1)), { code: 1, err: `would use port ${peerBase + 2} twice` })
  for (const base of ['http', '65533']) t.match(await up(base), { code: 1, err: /HOLDFAST_HTTP_BASE must be a number/ })
  t.notOk(existsSync(folder))
})

t.test('a conflict on a new Redis port does not change an existing cluster', async (t) => {
  const { redisBase, run } = await startCluster(t, 1)
  await run('down')
  await occupy(t, redisBase + 1)
  t.match(await run('up', '--redis'), { code: 1, err: /set HOLDFAST_REDIS_BASE/ })
  t.match(await run('up'), { code: 0 })
})

t.test('commands work while another program has the port of a stopped node, and do not call it', async (t) => {
  const { folder, httpBase, run, status } = await startCluster(t, 3)
  await run('stop', '1')
  const requests = await occupy(t, httpBase + 1)
  t.match((await status()).get('n1'), { role: 'down' })
  t.match(await run('backup', 'file'), { code: 0 })
  t.match(await run('remove', '1'), { code: 0, out: 'removed n1' })
  t.match(await run('add', '1'), { code: 1, err: /in use by another program/ })
  t.notOk(existsSync(join(folder, 'n1.lock')))
  t.same(requests, [])
})

t.test('commands tell their own nodes from a cluster that has the port of a stopped node', async (t) => {
  const { url, run, status } = await startCluster(t, 3)
  await run('stop', '1')
  const other = await prepareScript(t)
  const variables = { HOLDFAST_HTTP_BASE: String(Number(new URL(url(1)).port) - 1) }
  t.match(await other.runWith({ variables }, 'up', '1'), { code: 0 })
  t.match((await status()).get('n1'), { role: 'down' })
  for (const verb of ['start', 'replace']) t.match(await run(verb, '1'), { code: 1, err: /in use by another program/ })
  t.match(await run('remove', '1'), { code: 0, out: 'removed n1. Voters: n2, n3' })
  t.match(await run('wipe'), { code: 0 })
  t.match(await call(`${url(1)}/readyz`, { method: 'GET' }), { status: 200 })
})

t.test('down stops the node of a directory that was renamed, but not from a copy', async (t) => {
  const { elsewhere, folder, pid, runWith } = await startCluster(t, 1)
  const runIn = (directory: string, verb: string) => runWith({ variables: { HOLDFAST_FOLDER: directory } }, verb)
  cpSync(folder, join(elsewhere, 'copy'), { recursive: true })
  t.match(await runIn('copy', 'wipe'), { code: 0 })
  t.ok(isAlive(pid))

  renameSync(folder, join(elsewhere, 'renamed'))
  cpSync(join(elsewhere, 'renamed'), join(elsewhere, 'copy'), { recursive: true })
  t.match(await runIn('copy', 'wipe'), { code: 0 })
  t.match(await runIn('renamed', 'down'), { code: 0, out: 'n1 is down\n' })
  t.notOk(isAlive(pid))
})

t.test('wipe in a copy with hard links leaves the node of the original alone', async (t) => {
  const { elsewhere, folder, pid, runWith } = await startCluster(t, 1)
  t.match(spawnSync('cp', ['-al', folder, join(elsewhere, 'copy')]), { status: 0 })
  await runWith({ variables: { HOLDFAST_FOLDER: 'copy' } }, 'wipe')
  t.ok(isAlive(pid))
})

t.test('a stopped cluster that takes the path of a renamed one leaves its node alone', async (t) => {
  const { elsewhere, folder, pid, run, runWith } = await startCluster(t, 1)
  // Otherwise the node would soon notice that its directory was replaced, and exit.
  process.kill(pid, 'SIGSTOP')
  renameSync(folder, join(elsewhere, 'renamed'))
  cpSync(join(elsewhere, 'renamed'), folder, { recursive: true })
  rmSync(join(folder, 'n1.pid'))

  t.match(await run('backup', 'file'), { code: 1, err: /no node of the cluster/ })
  t.match(await run('wipe'), { code: 0 })
  t.ok(isAlive(pid))
  t.match(await runWith({ variables: { HOLDFAST_FOLDER: 'renamed' } }, 'kill', '1'), { code: 0 })
  t.notOk(isAlive(pid))
})

t.test('wipe leaves a node alone that has other data under the same path, as in a container', { skip }, async (t) => {
  const { elsewhere, folder, environment, run } = await startCluster(t, 1)
  await run('down')
  const volume = join(elsewhere, 'volume')
  mkdirSync(volume)
  const upInContainer = ['bash', '-c', 'mount --bind "$1" "$2" && bash "$3" up 1', 'bash', volume, folder, script]
  const options = { cwd: elsewhere, env: environment }
  t.match(spawnSync('unshare', ['--map-root-user', '--mount', ...upInContainer], options), { status: 0 })
  const pid = Number(readFileSync(join(volume, 'n1.pid'), 'utf8'))
  t.teardown(() => void (isAlive(pid) && process.kill(pid, 'SIGKILL')))

  t.match(await run('wipe'), { code: 0 })
  t.ok(isAlive(pid))
})

t.test('down stops the node of a directory that was moved by copying and deleting it', async (t) => {
  const { elsewhere, folder, pid, runWith } = await startCluster(t, 1)
  cpSync(folder, join(elsewhere, 'moved'), { recursive: true })
  rmSync(folder, { recursive: true })
  t.match(await runWith({ variables: { HOLDFAST_FOLDER: 'moved' } }, 'down'), { code: 0 })
  t.notOk(isAlive(pid))
})

t.test('kill stops a node whose own data was moved away while it ran', async (t) => {
  const { elsewhere, folder, pid, run } = await startCluster(t, 1)
  renameSync(join(folder, 'n1'), join(elsewhere, 'lost-disk'))
  t.match(await run('kill', '1'), { code: 0, out: 'n1 is down\n' })
  t.notOk(isAlive(pid))
})

t.test('up and down work if the Raft log is a symbolic link to another directory', async (t) => {
  const { elsewhere, folder, pids, run } = await startCluster(t, 1)
  await run('down')
  renameSync(join(folder, 'n1/log'), join(elsewhere, 'log'))
  symlinkSync(join(elsewhere, 'log'), join(folder, 'n1/log'))
  t.match(await run('up'), { code: 0 })
  const pid = Number(pids()[0])
  t.teardown(() => void (isAlive(pid) && process.kill(pid, 'SIGKILL')))
  t.match(await run('down'), { code: 0, out: 'n1 is down\n' })
  t.notOk(isAlive(pid))
})

t.test('another checkout with the same directory sees and stops the node', async (t) => {
  const { elsewhere, pid, runWith } = await startCluster(t, 1)
  const program = join(elsewhere, 'checkout/cluster.sh')
  mkdirSync(join(elsewhere, 'checkout'))
  cpSync(script, program, { dereference: true })
  symlinkSync(join(root, 'build'), join(elsewhere, 'checkout/build'))
  t.match(await runWith({ program }, 'status'), { code: 0, out: /n1 +leader/ })
  t.match(await runWith({ program }, 'backup', 'file'), { code: 0 })
  t.match(await runWith({ program }, 'down'), { code: 0 })
  t.notOk(isAlive(pid))
})

t.test('wipe stops a node whose PID file is missing, and one that is not recorded as a member', async (t) => {
  const { folder, pids, run } = await startCluster(t, 3)
  const started = pids().map(Number)
  rmSync(join(folder, 'n1.pid'))
  writeFileSync(join(folder, 'members'), '1\n2\n')
  t.match(await run('wipe'), { code: 0 })
  t.same(started.filter(isAlive), [])
  t.notOk(existsSync(folder))
})

t.test('if a node runs in another PID namespace, status shows it, and down and wipe fail', { skip }, async (t) => {
  const { elsewhere, folder, environment, pid } = await startCluster(t, 1)
  const args = ['--map-root-user', '--pid', '--fork', '--mount-proc', 'bash', script]
  const run = (verb: string) =>
    spawnSync('unshare', [...args, verb], { cwd: elsewhere, env: environment, encoding: 'utf8' })
  t.match(run('status'), { status: 0, stdout: /n1 +leader/ })
  for (const verb of ['down', 'wipe'])
    t.match(run(verb), { status: 1, stdout: /^$/, stderr: /n1 is still running/ }, verb)
  t.ok(isAlive(pid))
  t.ok(existsSync(join(folder, 'n1/log')))
})

t.test('if a node was started by hand, status shows it, and down and wipe fail', async (t) => {
  const { folder, httpBase, peerBase, url, run, status } = await startCluster(t, 1)
  await run('down')
  const addresses = ['--members', `n1=127.0.0.1:${peerBase + 1}`, '--http', `127.0.0.1:${httpBase + 1}`]
  const args = [join(root, 'build/src/main.js'), '--data', 'n1', '--id', 'n1', ...addresses]
  const node = spawnForTest(process.execPath, args, { cwd: folder })
  t.teardown(() => node.kill('SIGKILL'))
  await until('the node is ready', async () => {
    const response = await call(`${url(1)}/readyz`, { method: 'GET' }).catch(() => null)
    return response?.status === 200
  })
  t.match((await status()).get('n1'), { role: 'leader' })
  for (const verb of ['down', 'wipe'])
    t.match(await run(verb), { code: 1, out: /^$/, err: /n1 is still running/ }, verb)
  t.match(await run('up'), { code: 1, err: /n1 is already running/ })
  t.ok(isAlive(node.pid ?? -1))
  t.ok(existsSync(join(folder, 'n1/log')))
})

t.test('if the user may not open the data of a stopped node, status shows it, but wipe fails', { skip }, async (t) => {
  const { elsewhere, environment, folder, run } = await startCluster(t, 1)
  await run('down')
  chmodSync(join(folder, 'n1/log/LOCK'), 0o444)
  // In a user namespace of its own, even root must respect the file's mode.
  const runUnprivileged = (verb: string) =>
    spawnSync('unshare', ['--user', 'bash', script, verb], { cwd: elsewhere, env: environment, encoding: 'utf8' })
  t.match(runUnprivileged('status'), { status: 0, stdout: /down/ })
  t.match(runUnprivileged('wipe'), { status: 1, stderr: /nothing was deleted/ })
})
