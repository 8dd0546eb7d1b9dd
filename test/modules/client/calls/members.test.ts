// Tests how a client learns the addresses of the cluster's members, and when it uses them.
import t from 'tap'
import type { ClientOptions } from '../../../../src/client/types/locks.ts'
import type { ScriptedResult } from '../../../support/client/virtual-environment.ts'
import { a, b, c, heldGrant, released, start } from './scripted-endpoints.ts'

const d = 'http://d:7101'
const e = 'http://e:7101'
const f = 'http://f:7101'
const proxy = 'http://proxy'

/** The members and the proxy respond, unless `exceptions` says otherwise. All other addresses are silent. */
function clusterOf(members: string[], options: Partial<ClientOptions> = {}) {
  const cluster = { members, exceptions: {} as Record<string, ScriptedResult> }
  const { world, operations } = start(({ endpoint }) => {
    const isUp = endpoint === proxy || cluster.members.includes(endpoint)
    const usual = isUp ? { ...released, cluster: 'ours', members: cluster.members.join() } : 'silence'
    return cluster.exceptions[endpoint] ?? usual
  }, options)
  /** Makes a call, and returns the addresses that it tried. */
  const call = async (): Promise<string[]> => {
    world.sent.length = 0
    await world.run(operations.release(heldGrant)).catch(() => {})
    return world.sent.filter(({ method }) => method === 'POST').map(({ endpoint }) => endpoint)
  }
  const idle = (ms: number) => world.run(new Promise<void>((resolve) => world.setTimer(ms, resolve)))
  return Object.assign(cluster, { world, operations, call, idle })
}

t.test('an idle client follows the replacement of all members, and does not wait for the former ones', async (t) => {
  const cluster = clusterOf([a, b, c])
  await cluster.call()
  for (const added of [d, e, f]) {
    cluster.members = [...cluster.members.slice(1), added]
    await cluster.idle(60_000)
  }
  for (let calls = 0; calls < 6; calls++) t.match((await cluster.call()).join(), /^http:\/\/[def]:7101$/)
})

t.test('a busy client sends no extra requests', async (t) => {
  const cluster = clusterOf([a, b, c])
  for (let calls = 0; calls < 10; calls++) {
    await cluster.call()
    await cluster.idle(5000)
    t.equal(cluster.world.sent.length, 1)
  }
})

t.test('a client that has reached only a proxy tries no other address, even while the proxy is down', async (t) => {
  const cluster = clusterOf([a, b, c], { endpoints: [proxy] })
  await cluster.call()
  cluster.exceptions[proxy] = { fails: 'refused' }
  t.same(new Set(await cluster.call()), new Set([proxy]))
})

t.test('a client that also reaches the members prefers its proxy, and returns to it after a failure', async (t) => {
  const cluster = clusterOf([a, b, c], { endpoints: [proxy] })
  cluster.operations.setMembers([a, b, c].join())
  for (let calls = 0; calls < 4; calls++) t.same(await cluster.call(), [proxy])
  cluster.exceptions[proxy] = { fails: 'refused' }
  t.match((await cluster.call()).join(), /^http:\/\/proxy,http:\/\/[abc]:7101$/)
  cluster.exceptions = {}
  await cluster.idle(30_000)
  t.same(await cluster.call(), [proxy])
})

t.test('with followLeader: false, a client uses only its configured endpoints', async (t) => {
  const cluster = clusterOf([a, b, c], { endpoints: [a], followLeader: false })
  await cluster.call()
  t.same(cluster.operations.endpoints, [a])
})

t.test('learned addresses that lead to another cluster are ignored, however many they are', async (t) => {
  const cluster = clusterOf([a, d, e, f], { endpoints: [a] })
  await cluster.call()
  const theirs = { ...released, cluster: 'theirs', members: b }
  cluster.exceptions = { [a]: { fails: 'refused' }, [d]: theirs, [e]: theirs, [f]: theirs }
  await t.rejects(cluster.world.run(cluster.operations.release(heldGrant)), /belongs to another cluster/)
  t.equal(cluster.operations.clusterId, 'ours')
  t.same(cluster.operations.endpoints, [a, d, e, f])
})

t.test('a client with TLS endpoints learns only well-formed TLS addresses, and a bounded number', async (t) => {
  const own = 'https://a:7101'
  const other = 'https://b:7101'
  const cluster = clusterOf([own, d, 'https://user@c', 'ftp://c', '', other], { endpoints: [own] })
  await cluster.call()
  t.same(cluster.operations.endpoints, [own, other])
  cluster.members = [own, ...Array.from({ length: 1000 }, (_, n) => `https://n${n}`)]
  await cluster.call()
  t.equal(cluster.operations.endpoints.length, 16)
})
