// A worker process in a crash loop beside three healthy ones, on a real cluster.
import t from 'tap'
import { hostname } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { RunningProcess } from '../../support/processes/command-line.ts'
import { fromRoot } from '../../support/checkout.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { call } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'

t.setTimeout(300_000)

/** `CRASHES=20` makes the loop outlast the default TTL. */
const crashCount = Number(process.env['CRASHES'] ?? 4)

t.test('three healthy workers keep 18 of 24 partitions beside one that crashes every three seconds', async (t) => {
  const endpoints = (await ProcessCluster.start(t, 1)).nodes.map(({ url }) => url)
  const start = () => {
    const env = { ...process.env, HOLDFAST_ENDPOINTS: endpoints.join(',') }
    const program = fromRoot('test/support/processes/counting-worker.ts')
    const child = spawnForTest(process.execPath, [program], { env, stdio: ['ignore', 'pipe', 'pipe'] })
    t.teardown(() => child.kill('SIGKILL'))
    return Object.assign(new RunningProcess(child), { owner: `${hostname()}:${child.pid}` })
  }
  const countsOf = ({ out }: RunningProcess): number[] => out.split('\n').slice(0, -1).map(Number)
  const isMember = async (owner: string) =>
    (await call(`${endpoints[0]}/v1/partitions/orders`, { method: 'GET' })).text.includes(JSON.stringify(owner))
  const healthy = [start(), start(), start()]
  await until('the partitions are balanced', async () => healthy.every((worker) => countsOf(worker).at(-1) === 8))
  const before = healthy.map((worker) => countsOf(worker).length - 1)

  const seen: number[] = []
  for (let crashes = 0; crashes < crashCount; crashes++) {
    const crashing = start()
    await until('the process has joined', () => isMember(crashing.owner))
    if (crashes === 0) await until('the first process has its share', async () => countsOf(crashing).at(-1) === 6)
    // The lifetime is the fault that this test injects. The assertion holds for any lifetime.
    await sleep(3000)
    crashing.signal('SIGKILL')
    await crashing.ended
    seen.push(healthy.reduce((sum, worker) => sum + Number(countsOf(worker).at(-1)), 0))
  }
  t.comment(`running on the healthy workers after each crash: ${seen.join(' ')}`)
  const lowest = healthy.map((worker, index) => Math.min(...countsOf(worker).slice(before[index])))
  t.same(lowest, [6, 6, 6], 'no healthy worker ever ran less than a quarter')
})
