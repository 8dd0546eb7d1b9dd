// Checks that the Java client keeps many locks for a long time, in a small heap and beside a saturated common pool.
import t from 'tap'
import { setTimeout } from 'node:timers/promises'
import { compile, readProgram, startProgram } from '../../support/toolchains/java.ts'
import { startSecureCluster } from '../../support/tls/secure-cluster.ts'

t.setTimeout(1_200_000)
const options = { timeout: 900_000 }

const classPath = await compile(t, { ManyLocks: readProgram('ManyLocks.java') })

t.test('128 MiB keep 2,000 locks for five minutes over TLS, through a leader kill', { ...options }, async (t) => {
  const { leader, env } = await startSecureCluster(t, 3, { isClientTlsOnly: true })
  // With two cores, CompletableFuture would not use the common pool.
  const flags = ['-Xmx128m', '-XX:+ExitOnOutOfMemoryError', '-Djava.util.concurrent.ForkJoinPool.common.parallelism=4']
  const { child, nextLine } = startProgram(t, ['java', ...flags, '-cp', classPath, 'ManyLocks'], env)
  t.equal(await nextLine(), 'holding 2000 locks')
  await setTimeout(60_000)
  await (await leader()).kill()
  await setTimeout(240_000)
  child.stdin.end()
  t.comment(await nextLine())
  t.equal(await nextLine(), 'released 2000 locks; the common pool is still saturated: true')
  t.equal(await nextLine(), 'threads left: 0')
})
