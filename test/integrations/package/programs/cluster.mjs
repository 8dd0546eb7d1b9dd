// Starts three nodes with the installed command, then acquires a lock with the client and with `holdfast run`.
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { LockClient } from 'holdfast'

const holdfast = 'node_modules/.bin/holdfast'
const addresses = await freeAddresses(6)
const members = addresses.slice(3).map((address, n) => `n${n}=${address}`)
const endpoints = addresses.slice(0, 3).map((address) => `http://${address}`)
const nodes = addresses.slice(0, 3).map((http, n) => {
  const flags = ['--id', `n${n}`, '--members', members.join(), '--http', http, '--data', `data/n${n}`]
  return spawn(holdfast, ['serve', ...flags, '--log-level', 'warn'], { stdio: ['ignore', 2, 2] })
})
process.on('exit', () => nodes.forEach((node) => node.kill('SIGKILL')))

const client = new LockClient({ endpoints, ttlMs: 300_000, timeoutMs: 60_000 })
const token = await client.withLock('report', async (work) => work.token)
await client.close()

const env = { ...process.env, HOLDFAST_ENDPOINTS: endpoints.join() }
const next = execFileSync(
  holdfast,
  ['run', 'report', '--ttl', '5m', '--timeout', '1m', '--', 'sh', '-c', 'echo $HOLDFAST_TOKEN'],
  {
    env,
    encoding: 'utf8',
  },
)
assert(Number(next) > token, `${next} after ${token}`)

// The node evaluates cron expressions in a thread, which has a file of its own.
const schedule = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"cron": "@daily"}' }
let decided
do decided = await (await fetch(`${endpoints[0]}/v1/jobs/nightly/next`, schedule)).json()
while (decided.code === 'no_leader')
assert.equal(decided.job, 'nightly', JSON.stringify(decided))

const codes = nodes.map((node) => once(node, 'exit'))
nodes.forEach((node) => node.kill('SIGTERM'))
assert.deepEqual(await Promise.all(codes), Array(3).fill([0, null]))
console.log('three nodes, two locks')

async function freeAddresses(count) {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'))
  await Promise.all(servers.map((server) => once(server, 'listening')))
  const free = servers.map((server) => `127.0.0.1:${server.address().port}`)
  await Promise.all(servers.map((server) => once(server.close(), 'close')))
  return free
}
