// Tests the health measure with real processes, of which one is stopped and continued in a loop.
import t from 'tap'
import { holdfast } from '../../support/processes/command-line.ts'
import { call } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'

t.setTimeout(300_000)

t.test('H92 a throttled leader is replaced, and its metrics and `holdfast status` name the cause', async (t) => {
  const cluster = await ProcessCluster.start(t, 3)
  const slow = await cluster.leader()
  const reports = (line: string) =>
    until(line, async () => (await call(`${slow.url}/metrics`, { method: 'GET' })).text.includes(`\n${line}`), 250)
  const environment = { HOLDFAST_ENDPOINTS: cluster.nodes.map(({ url }) => url).join() }
  let ticks = 0
  const throttle = setInterval(() => slow.signal(++ticks % 5 === 0 ? 'SIGCONT' : 'SIGSTOP'), 80)
  try {
    await t.resolves(reports('holdfast_slow{cause="cpu"} 1'))
    await t.resolves(reports('holdfast_is_leader 0'))
    const remark = `${slow.id} is slower than the other members (cause: cpu)`
    await t.resolves(until(remark, async () => (await holdfast(t, ['status'], environment)).err.includes(remark)))
  } finally {
    clearInterval(throttle)
    slow.signal('SIGCONT')
  }
  await t.resolves(reports('holdfast_slow{cause="cpu"} 0'))
})
