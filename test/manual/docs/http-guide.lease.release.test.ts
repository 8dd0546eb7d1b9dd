// Runs the example `curl` in the cases that outlast its TTL of 30 seconds.
import t from 'tap'
import type { Test } from 'tap'
import { LockClient } from '../../../src/client/index.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { openStep, programWith, startScript } from './curl-program.ts'

t.setTimeout(300_000)
t.jobs = 5

async function startCluster(t: Test, size: number) {
  const cluster = await ProcessCluster.start(t, size)
  const leader = await cluster.leader()
  const endpoints = [leader, ...cluster.othersThan(leader)].map(({ url }) => url)
  const client = new LockClient({ endpoints, onTrouble: () => {} })
  t.teardown(() => client.close())
  return { leader, endpoints, client }
}

/** The shell stays, so that the step has a child process of its own. */
const endlessStep = `sh -c 'echo started; sleep 120; echo finished'`

t.test('the program keeps its lock for longer than the TTL, although the leader is killed', async (t) => {
  const { leader, endpoints, client } = await startCluster(t, 3)
  const steps = [openStep, 'sleep 12', 'sleep 12', 'sleep 12', 'echo last']
  const script = startScript(t, programWith(endpoints, steps))
  await script.stepStarted()
  await leader.kill()
  script.endStep()
  await using _rival = await client.acquire('report', { waitMs: 120_000 })
  t.equal(script.output.out, 'started\nlast\n')
  t.match(await script.ended, { code: 0, err: /^(curl: .*\n)+$/ })
})

t.test('the program kills a step that would outlast the deadline, and still releases in time', async (t) => {
  const { endpoints, client } = await startCluster(t, 1)
  const { code, out, err } = await startScript(t, programWith(endpoints, [endlessStep, 'echo next'])).ended
  t.equal(code, 128 + 9)
  t.equal(out, 'started\n')
  t.notMatch(err, /not released/)
  t.match(await client.inspect('report'), { holders: [] })
})

t.test('after SIGKILL, nothing renews the lock, and the step ends before the next holder starts', async (t) => {
  const { endpoints, client } = await startCluster(t, 1)
  const script = startScript(t, programWith(endpoints, [endlessStep, 'echo next']))
  await script.stepStarted()
  script.child.kill('SIGKILL')
  const granted = client.acquire('report', { waitMs: 120_000 })
  const first = await Promise.race([script.ended.then(() => 'the step ended'), granted.then(() => 'the rival began')])
  t.equal(first, 'the step ended')
  t.equal(script.output.out, 'started\n')
  await (await granted).release()
})

t.test('the program starts no further step and fails if no node responds', async (t) => {
  const { leader, endpoints } = await startCluster(t, 1)
  const script = startScript(t, programWith(endpoints, [openStep, 'echo next']))
  await script.stepStarted()
  await leader.kill()
  script.endStep()
  await until('the renewal has failed', async () => script.output.err.includes('not renewed: 000 no response'))
  t.match(await script.ended, { code: 1, out: /^started\n$/, err: /not released/ })
})
