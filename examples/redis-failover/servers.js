// Starts the servers of the example on loopback, and injects the faults.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { findFreeBase } from '../../build/src/local/machine/ports.js'
import { leaderOf, startCluster, until } from '../cluster.js'

const host = '127.0.0.1'

/** A master that syncs every write to disk, a replica and a sentinel. */
export async function startRedis() {
  if (spawnSync('redis-server', ['--version']).error !== undefined) {
    console.error('This example needs Redis: apt-get install redis-server')
    process.exit(2)
  }
  const directory = mkdtempSync(join(tmpdir(), 'holdfast-example-'))
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }))
  // By default, these signals end the process without an `exit` event.
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))
  const durable = ['appendonly yes', 'appendfsync always', 'repl-diskless-sync-delay 0']
  const master = await startRedisServer(directory, durable)
  const replica = await startRedisServer(directory, [...durable, `replicaof ${host} ${master.port}`])
  await until('the replica is in sync', async () => master.send('INFO').includes('state=online'))
  const monitoring = [`monitor mymaster ${host} ${master.port} 1`, 'down-after-milliseconds mymaster 1000']
  const settings = [...monitoring, 'failover-timeout mymaster 3000'].map((line) => `sentinel ${line}`)
  const sentinel = await startRedisServer(directory, settings, '--sentinel')
  await until('Sentinel knows the replica', async () =>
    sentinel.send('SENTINEL', 'replicas', 'mymaster').includes('master-link-status\nok'),
  )
  return {
    sentinelPorts: [sentinel.port],
    /** Also drops the connection, or the kernel would deliver the write to the paused replica. */
    stallReplicas() {
      replica.child.kill('SIGSTOP')
      master.send('CLIENT', 'KILL', 'TYPE', 'replica')
    },
    async killMaster() {
      await master.kill()
      replica.child.kill('SIGCONT')
    },
    stop: () => Promise.all([replica.kill(), sentinel.kill()]),
  }
}

async function startRedisServer(directory, settings, ...flags) {
  const port = (await findFreeBase(1)) + 1
  const own = mkdtempSync(join(directory, 'server-'))
  const file = join(own, 'redis.conf')
  writeFileSync(file, [`bind ${host}`, `port ${port}`, `dir "${own}"`, ...settings, ''].join('\n'))
  const child = spawn('redis-server', [file, ...flags], { stdio: 'ignore' })
  process.prependOnceListener('exit', () => child.kill('SIGKILL'))
  const exited = once(child, 'exit')
  const send = (...words) => String(spawnSync('redis-cli', ['-h', host, '-p', String(port), ...words]).stdout)
  await until('Redis has started', async () => send('PING').includes('PONG'))
  return { port, child, send, kill: () => (child.kill('SIGKILL'), exited) }
}

/** Three nodes. The leader is the master, and the followers are its replicas. */
export async function startHoldfast() {
  const cluster = await startCluster({ redis: true })
  const leader = await leaderOf(cluster.nodes)
  const followers = cluster.nodes.filter((node) => node !== leader)
  return {
    // A new sentinel names its own node until it knows the leader's address, so the leader's sentinel comes first.
    sentinelPorts: [leader, ...followers].map((node) => node.sentinelPort),
    stallReplicas(count) {
      for (const follower of followers.slice(0, count)) follower.child.kill('SIGSTOP')
    },
    async killMaster() {
      leader.child.kill('SIGKILL')
      await leader.exited
      for (const follower of followers) follower.child.kill('SIGCONT')
    },
    stop: cluster.stop,
  }
}
