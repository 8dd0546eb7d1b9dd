// Checks that the Java client keeps its waiters and locks if it is short of memory or threads, and leaves a frozen node.
import t from 'tap'
import { setTimeout } from 'node:timers/promises'
import { root } from '../../support/checkout.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { startDistantLink } from './distant-link.ts'
import { compile, quickStart, readProgram, run, startProgram } from '../../support/toolchains/java.ts'
import { startSecureCluster } from '../../support/tls/secure-cluster.ts'

t.setTimeout(1_200_000)
const options = { timeout: 900_000 }

const classPath = await compile(t, {
  ManyWaiters: readProgram('ManyWaiters.java'),
  Pairs: readProgram('Pairs.java'),
})

t.test('128 MiB are enough for 1,500 waiters over TLS', { ...options }, async (t) => {
  const { read, env } = await startSecureCluster(t, 3, { isClientTlsOnly: true })
  const flags = ['-Xmx128m', '-XX:+ExitOnOutOfMemoryError', '-cp', classPath]
  const { child, nextLine } = startProgram(t, ['java', ...flags, 'ManyWaiters', '1500'], env)
  // Waiters take turns on fewer connections at first, so the heap is fullest after several polls.
  const haveWaited = async (): Promise<boolean> => {
    const { queueLength, queue } = await read('locks/hot')
    return queueLength === 1500 && (queue as { waitedMs: number }[]).some(({ waitedMs }) => waitedMs > 15_000)
  }
  await until('all waiters are queued', async () => child.exitCode !== null || (await haveWaited()), 1000)
  child.stdin.end()
  t.equal(await nextLine(), 'served 1500 waiters')
})

t.test('1,000 waiters stay queued through a leader kill, at a round trip of 100 ms', { ...options }, async (t) => {
  const { cluster, leader, read, env } = await startSecureCluster(t, 3, { isClientTlsOnly: true })
  const victim = await leader()
  let isKilled = false
  // All waiters start at the leader, so that all of them must reconnect.
  const ports = await Promise.all(
    cluster.nodes.map((node) => startDistantLink(t, node.url, () => node === victim || isKilled)),
  )
  const variables = { ...env, HOLDFAST_ENDPOINTS: ports.map((port) => `https://127.0.0.1:${port}`).join() }
  startProgram(t, ['java', '-cp', classPath, 'ManyWaiters', '1000'], variables)
  const queueLength = async () => (await read('locks/hot', cluster.othersThan(victim)[0]))['queueLength'] ?? null
  await until('all waiters are queued', async () => (await queueLength()) === 1000, 500)

  await victim.kill()
  isKilled = true
  const lengths = new Set<unknown>()
  for (const endAt = performance.now() + 30_000; performance.now() < endAt; await setTimeout(100))
    lengths.add(await until('the cluster has a leader', queueLength))
  t.same([...lengths], [1000])
})

t.test('virtual threads keep their locks while their carriers are busy', { ...options }, async (t) => {
  const env = { HOLDFAST_ENDPOINTS: (await ProcessCluster.start(t, 1)).node('n1').url }
  const flags = [...quickStart, '-Djdk.virtualThreadScheduler.parallelism=1', '-cp', classPath]
  const output = await run(['java', ...flags, 'test/clients/java/programs/VirtualThreads.java'], root, env)
  t.equal(output, '500 callers kept their locks\n')
})

t.test('the client follows the leader, and leaves a frozen node within 1.5 s', { ...options }, async (t) => {
  const cluster = await ProcessCluster.start(t, 3)
  const leader = await cluster.leader()
  const env = { HOLDFAST_ENDPOINTS: cluster.othersThan(leader)[0]?.url }
  const { child, nextLine } = startProgram(t, ['java', ...quickStart, '-cp', classPath, 'Pairs'], env)
  const acquireMs = async (): Promise<number> => {
    child.stdin.write('\n')
    return Number((await nextLine()) ?? Number.NaN)
  }
  await acquireMs()
  await acquireMs()
  leader.signal('SIGSTOP')
  await cluster.leader()
  const delayMs = await acquireMs()
  t.ok(delayMs > 500, 'the client was at the leader')
  t.ok(delayMs < 1500, `the acquire took ${delayMs} ms`)
  t.ok((await acquireMs()) < 500, 'the client does not return to the frozen node')
})
