// Self-test of a fault-injecting network: a partitioned member loses its leader, and finds it again after healing.
// Arguments: `proxies` or `namespaces`, and a directory. Exits with 0 on success.
import { call } from '../../support/processes/http-client.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { exitWithParent } from './sandbox.ts'
import { onAllLinks } from './network-faults.ts'
import { createNetwork } from './round.ts'

exitWithParent()
const [kind, directory = ''] = process.argv.slice(2)
const lay = () =>
  createNetwork({ size: 3, directory, program: null, network: kind === 'namespaces' ? 'namespaces' : 'proxies' })

// Rounds follow each other, so a removed network must not block the next one.
await (await lay())[Symbol.asyncDispose]()
const network = await lay()
const { nodes } = network
const [lonely, ...others] = nodes
if (lonely === undefined) throw new Error('there are three nodes')
for (const node of nodes) node.start()
await Promise.all(nodes.map((node) => node.ready()))

const ways = onAllLinks({ members: nodes }, { kind: 'cut' }).filter(({ from, to }) => [from, to].includes(lonely.id))
const heal = await network.addLinkFaults(ways)
await until('it finds no leader', async () => (await call(`${lonely.url}/readyz`, { method: 'GET' })).status === 503)
await Promise.all(others.map((node) => node.ready()))
await heal()
await lonely.ready()
process.exit(0)
