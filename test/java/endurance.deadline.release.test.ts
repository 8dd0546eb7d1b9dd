// Checks that the Java client keeps its locks in a process that is short of everything, and leaves a frozen node.
import t from 'tap'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { root } from '../support/compiled.ts'
import { ProcessCluster, until } from '../support/processes/process-cluster.ts'
import { compile, jdk, quickStart, readProgram, run, startProgram } from './java.ts'
import { startTlsCluster } from './tls-cluster.ts'

t.setTimeout(1_200_000)
const options = { timeout: 900_000 }

const classPath = await compile(t, { ManyLocks: readProgram('ManyLocks.java'), Pairs: readProgram('Pairs.java') })

t.test('128 MiB keep 2,000 locks for five minutes over TLS, through a leader kill', { ...options }, async (t) => {
  const { leader, env } = await startTlsCluster(t)
  // With two cores, CompletableFuture would not use the common pool.
  const flags = ['-Xmx128m', '-XX:+ExitOnOutOfMemoryError', '-Djava.util.concurrent.ForkJoinPool.common.parallelism=4']
  const { child, nextLine } = startProgram(t, [jdk(17).java, ...flags, '-cp', classPath, 'ManyLocks'], env)
  t.equal(await nextLine(), 'holding 2000 locks')
  await setTimeout(60_000)
  await (await leader()).kill()
  await setTimeout(240_000)
  child.stdin.end()
  t.comment(await nextLine())
  t.equal(await nextLine(), 'released 2000 locks; the common pool is still saturated: true')
  t.equal(await nextLine(), 'threads left: 0')
})

t.test('128 MiB are enough for 1,500 waiters over TLS', { ...options }, async (t) => {
  const { read, env } = await startTlsCluster(t)
  const flags = ['-Xmx128m', '-XX:+ExitOnOutOfMemoryError', '-cp', classPath]
  const program = join(root, 'test/java/programs/ManyWaiters.java')
  const { child, nextLine } = startProgram(t, [jdk(17).java, ...flags, program], env)
  // Waiters take turns on fewer connections at first, so the heap is fullest after several polls.
  const haveWaited = async (): Promise<boolean> => {
    const { queueLength, queue } = await read('locks/hot')
    return queueLength === 1500 && (queue as { waitedMs: number }[]).some(({ waitedMs }) => waitedMs > 15_000)
  }
  await until('all waiters are queued', async () => child.exitCode !== null || (await haveWaited()), 1000)
  child.stdin.end()
  t.equal(await nextLine(), 'served 1500 waiters')
})

t.test('virtual threads keep their locks while their carriers are busy', { ...options }, async (t) => {
  const env = { HOLDFAST_ENDPOINTS: (await ProcessCluster.start(t, 1)).node('n1').url }
  const flags = [...quickStart, '-Djdk.virtualThreadScheduler.parallelism=1', '-cp', classPath]
  const output = await run([jdk(25).java, ...flags, 'test/java/programs/VirtualThreads.java'], root, env)
  t.equal(output, '500 callers kept their locks\n')
})

t.test('the client follows the leader, and leaves a frozen node within 2.5 s', { ...options }, async (t) => {
  const cluster = await ProcessCluster.start(t, 3)
  const leader = await cluster.leader()
  const env = { HOLDFAST_ENDPOINTS: cluster.othersThan(leader)[0]?.url }
  const { child, nextLine } = startProgram(t, [jdk(17).java, ...quickStart, '-cp', classPath, 'Pairs'], env)
  const acquireMs = async (): Promise<number> => {
    child.stdin.write('\n')
    return Number((await nextLine()) ?? Number.NaN)
  }
  await acquireMs()
  await acquireMs()
  leader.signal('SIGSTOP')
  await cluster.leader()
  const delayMs = await acquireMs()
  t.ok(delayMs > 2000, 'the client was at the leader')
  t.ok(delayMs < 2500, `the acquire took ${delayMs} ms`)
  t.ok((await acquireMs()) < 2000, 'the client does not return to the frozen node')
})
