// Runs the trials of host-loss.ts inside the sandbox. Arguments: a directory and the number of trials. For each trial
// and kind of client, it appends the outage to the file `outages`: the time from disconnecting the leader until every
// such client has been granted a lock requested afterward.
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { LockClient } from '../src/client/index.ts'
import { NamespacedNetwork } from '../test/search/chaos/namespaced-network.ts'
import { exitWithParent } from '../test/search/chaos/sandbox.ts'
import { call, lockUrl, tokenIn } from '../test/support/processes/http-client.ts'
import { until } from '../test/support/processes/process-cluster.ts'
import { seconds } from './acquire-release.ts'
import { DriverProcess, holdfastLibraries } from './peers/driver-process.ts'

/** Acquires a lock and resolves to a function that releases it. */
type Take = (lock: string) => Promise<() => Promise<unknown>>

const callers = 4

exitWithParent()
const [directory = '', trials = ''] = process.argv.slice(2)
const network = await NamespacedNetwork.create({ size: 3, directory, program: null })
const { nodes } = network
for (const node of nodes) node.start()
for (let trial = 0; trial < Number(trials); trial++) await runTrial(trial)
process.exit(0)

async function runTrial(trial: number): Promise<void> {
  const leader = await until('all are connected, and follow one leader', settledLeader)
  const endpoints = nodes.map(({ url }) => url)
  await using following = new LockClient({ endpoints })
  const kinds: Readonly<Record<string, Take>> = {
    'plain HTTP at another node': overHttp(nodes.find(({ id }) => id !== leader)?.url ?? ''),
    '`LockClient` at the leader': through(following),
  }
  const loss = { at: Infinity }
  const loads = Object.entries(kinds).map(async ([who, take]) => {
    const each = Array.from({ length: callers }, (_, number) => outageOf(take, `${trial}/${who}/${number}`, loss))
    recordOutage(who, Math.max(...(await Promise.all(each))))
  })
  const addresses = endpoints.map((url) => new URL(url).host)
  for (const library of holdfastLibraries) {
    const driver = new DriverProcess(library, addresses)
    const prefix = `${trial}/${library.id}`
    await driver.pair(prefix)
    const outage = driver.outage(prefix, loss).finally(() => driver[Symbol.dispose]())
    loads.push(outage.then((outageMs) => recordOutage(`${library.label} at the leader`, outageMs)))
  }
  await seconds(1 + Math.random())
  if ((await settledLeader()) !== leader) throw new Error(`${leader} lost the leadership before it was disconnected`)
  const plugIn = network.unplug(leader)
  loss.at = performance.now()
  await Promise.all(loads)
  plugIn()
  // Give TCP time to retransmit lost packets, and the peers time to reconnect.
  await seconds(3)
}

function recordOutage(who: string, outageMs: number): void {
  appendFileSync(join(directory, 'outages'), `${who}\t${outageMs}\n`)
}

async function settledLeader(): Promise<string | null> {
  await Promise.all(nodes.map((node) => node.ready()))
  const [first = null, ...others] = await Promise.all(nodes.map(async (node) => (await node.view())?.leader))
  return others.every((leader) => leader === first) ? first : null
}

async function outageOf(take: Take, lock: string, loss: { readonly at: number }): Promise<number> {
  for (;;) {
    const isAfter = performance.now() >= loss.at
    const release = await take(lock)
    const grantedAt = performance.now()
    await release()
    if (isAfter) return grantedAt - loss.at
  }
}

function through(client: LockClient): Take {
  return async (name) => {
    const lock = await client.acquire(name)
    return () => lock.release()
  }
}

function overHttp(url: string): Take {
  return async (lock) => {
    const token = tokenIn(await call(lockUrl(url, lock, 'acquire'), { body: {} }))
    return () => call(lockUrl(url, lock, 'release'), { body: { token } })
  }
}
