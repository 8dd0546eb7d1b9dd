// Tests `cluster.sh` with a single node. cluster-script.release.test.ts has the commands that need several.
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { dirname, join } from 'node:path'
import t from 'tap'
import { pathWithCli } from '../../support/docs/pages.ts'
import { call, callCluster, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { prepareScript, script } from '../../support/processes/cluster-script.ts'

const { elsewhere, folder, environment, peerBase, url, run, pids, status } = await prepareScript(t)

t.test('up starts a node, and prints how to take a lock', async (t) => {
  const { code, out, err } = await run('up', '1')
  t.equal(code, 0, err)
  t.ok(out.includes(`n1  ${url(1)}`))
  t.match(out, new RegExp(`Web console: ${url(1)}/$`, 'm'))
  t.match(
    out,
    new RegExp(`curl -H 'content-type: application/json' -d '\\{"ttlMs": 30000\\}' ${url(1)}/v1/locks/hello/acquire`),
  )
  t.ok(out.includes(`HOLDFAST_ENDPOINTS=${url(1)} holdfast run`), 'needed, because these are not the default ports')
  const token = tokenIn(await callCluster(lockUrl(url(1), 'hello', 'acquire'), { body: {} }))
  t.equal((await callCluster(lockUrl(url(1), 'hello', 'release'), { body: { token } })).status, 200)
  // A second `up` changes nothing.
  t.equal((await run('up')).code, 0)
  const five = await run('up', '5')
  t.equal(five.code, 1)
  t.match(five.err, /wipe to delete it/)
  t.notMatch(out, /Redis|redis-cli/)
})

t.test('down stops the node through symbolic links, and with CDPATH', { timeout: 120_000 }, async (t) => {
  mkdirSync(join(elsewhere, 'bin'))
  symlinkSync(dirname(script), join(elsewhere, 'checkout'))
  symlinkSync('../checkout/cluster.sh', join(elsewhere, 'bin/relative'))
  symlinkSync(join(elsewhere, 'bin/relative'), join(elsewhere, 'absolute'))
  for (const path of ['./absolute', 'checkout/cluster.sh']) {
    execFileSync('bash', [path, 'down'], { cwd: elsewhere, env: { ...environment, CDPATH: elsewhere } })
    await t.rejects(call(`${url(1)}/readyz`, { method: 'GET' }), path)
    t.equal((await run('up')).code, 0)
  }
})

t.test('restart does not stop the only node', async (t) => {
  const before = pids()
  t.match(await run('restart'), { code: 1, err: /n1 was not restarted/ })
  t.same(pids(), before)
})

t.test('start prints the reason if a node cannot start', async (t) => {
  t.equal((await run('kill', '1')).code, 0)
  // A stale pid file that names another process must not be mistaken for the node.
  writeFileSync(join(folder, 'n1.pid'), String(process.pid))
  t.match((await run('kill', '1')).out, /n1 is down/)
  const occupant = createServer((socket) => socket.destroy()).listen(peerBase + 1, '127.0.0.1')
  await new Promise((resolve) => occupant.once('listening', resolve))
  const { code, err } = await run('start', '1')
  t.equal(code, 1)
  t.match(err, /holdfast: address_in_use: .*EADDRINUSE/)
  await new Promise((resolve) => occupant.close(resolve))
  t.equal((await run('start', '1')).code, 0)
  await until('it serves', async () => (await call(`${url(1)}/readyz`, { method: 'GET' })).status === 200)
})

t.test('backup does not overwrite a file, and restore needs a file and does not overwrite data', async (t) => {
  const file = join(elsewhere, 'of-today.backup')
  t.match(await run('backup', file), { code: 0, out: /of-today\.backup: \d/ })
  t.equal(statSync(file).mode & 0o777, 0o600, 'only its owner can read it')
  t.equal(readFileSync(file).subarray(0, 16).toString(), 'Holdfast backup\n')
  t.match(await run('backup', file), { code: 1, err: /exists/ })
  t.match(await run('backup'), { code: 1, err: /missing file name/ })
  t.match(await run('restore', file), { code: 1, err: /already contains data/ })
  t.match(await run('restore', `${file}.none`), { code: 1, err: /backup file .* does not exist/ })
})

t.test('restore says how long locks are withheld, and its command ends that', { timeout: 120_000 }, async (t) => {
  const acquire = () => callCluster(lockUrl(url(1), 'billing', 'acquire'), { body: { ttlMs: 600_000 } })
  const token = tokenIn(await acquire())
  const file = join(elsewhere, 'held.backup')
  await run('backup', file)
  await run('wipe')
  const { code, out, err } = await run('restore', file, '1')
  t.equal(code, 0, err)
  t.match(out, /the quarantine ends in (9m|10m00s)/)
  t.match(await acquire(), { status: 423, body: { detail: /quarantine/ } })
  const [command = ''] = /^.* holdfast quarantine .*$/m.exec(out) ?? []
  execFileSync('bash', ['-c', command], { env: { ...environment, PATH: pathWithCli(join(elsewhere, 'cli')) } })
  t.ok(tokenIn(await acquire()) > token)
})

t.test('unknown commands and nodes are rejected', async (t) => {
  t.match(await run('frobnicate'), { code: 2, err: /unknown command frobnicate/ })
  t.equal((await run()).code, 2)
  t.equal((await run('start', '4')).code, 1)
  t.equal((await run('kill')).code, 1)
  t.equal((await run('up', '4')).code, 1)
  t.match((await run('help')).out, /^Usage: /)
})

t.test('down stops all nodes, wipe deletes their data, and both are idempotent', async (t) => {
  t.equal((await run('down')).code, 0)
  t.same(
    [...(await status()).values()].map(({ role }) => role),
    ['down'],
  )
  t.equal((await run('down')).code, 0)
  t.ok(existsSync(folder))
  t.equal((await run('wipe')).code, 0)
  t.notOk(existsSync(folder))
  t.match((await run('status')).out, /no cluster/)
  t.equal((await run('wipe')).code, 0)
})
