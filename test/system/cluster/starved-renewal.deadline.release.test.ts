// Real client processes with real renewal threads, while other processes saturate the CPU. Races between a client's
// threads that never show on an idle machine, or on virtual time, are common here.
import { availableParallelism } from 'node:os'
import t from 'tap'
import { RunningProcess } from '../../support/processes/command-line.ts'
import { fromRoot } from '../../support/checkout.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'

const loadMs = 12_000
const burn = `for (const end = Date.now() + ${loadMs}; Date.now() < end; );`

t.test('clients on a starved CPU keep renewing, and lose no lock', async (t) => {
  const { url } = (await ProcessCluster.start(t, 1)).node('n1')
  const args = [fromRoot('test/support/processes/busy-clients.ts'), url, '8', String(loadMs)]
  const clients = [1, 2, 3].map(() => new RunningProcess(spawnForTest(process.execPath, args)))
  const burners = Array.from({ length: 3 * availableParallelism() }, () => spawnForTest(process.execPath, ['-e', burn]))
  t.teardown(() => burners.forEach((burner) => burner.kill('SIGKILL')))
  for (const { ended } of clients) {
    const { code, out } = await ended
    t.same({ code, errors: JSON.parse(out) }, { code: 0, errors: [] })
  }
})
