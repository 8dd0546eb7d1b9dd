// Tests log output: how `./cluster.sh logs` formats it, and that a node survives a closed pipe.
import { ClusterNode, ProcessCluster } from '../../support/processes/process-cluster.ts'
import t from 'tap'
import { formatForTerminal } from '../../../src/local/script/logs.ts'

t.test('on a terminal, log lines have level names, readable times and no control characters', async (t) => {
  const lines = [
    { level: 30, time: 0, node: 'n1', msg: 'started' },
    { level: 40, time: 1500, node: 'n1', detail: 'x', msg: 'refused \u001b[2J\u009b1m' },
  ]
  const input = [...lines.map((line) => JSON.stringify(line)), 'Killed']
  t.same(input.map(formatForTerminal), [
    '1970-01-01T00:00:00.000Z info  n1 started',
    '1970-01-01T00:00:01.500Z warn  n1 refused \\x1b[2J\\x9b1m {"detail":"x"}',
    'Killed',
  ])
})

t.test('a node keeps running when the process that reads its log exits', async (t) => {
  const cluster = await ProcessCluster.prepare(t, 1)
  const [{ place }] = cluster.nodes as [ClusterNode]
  // The reader ends after the first line, and more lines follow before the node is ready.
  const through = ['bash', '-c', 'exec "$@" > >(head -n 1)', 'bash']
  const node = new ClusterNode(place, cluster.members, cluster.directory, { through })
  t.teardown(() => node.kill())
  node.start()
  t.equal(await Promise.race([node.ready().then(() => 'ready'), node.exited()]), 'ready')
  t.equal(await node.stop(), 0)
})
