// Lints the Go client, and runs its own tests and a few short conformance cells. The release tier runs all cells.
import t from 'tap'
import { runConnectionCases, shortSelection } from '../conformance/connections/driver.ts'
import { runMatrix, startTestbed } from '../conformance/driver.ts'
import type { Plan } from '../conformance/driver.ts'
import { startSecureCluster } from '../../support/tls/secure-cluster.ts'
import { root } from '../../support/checkout.ts'
import { buildAdapter, editedFiles, run } from '../../support/toolchains/go.ts'
import { mutants } from './mutants.ts'

// With empty caches, Go first compiles the standard library.
t.setTimeout(900_000)
const options = { timeout: 900_000 }

const { env, key } = await startSecureCluster(t, 1)

t.test('`go vet`, `go fix` and gofmt accept the source', { ...options }, async (t) => {
  t.equal(await run(['go', 'vet', './...']), '')
  t.equal(await run(['go', 'fix', '-diff', './...']), '')
  t.equal(
    await run(
      [
        'gofmt',
        '-l',
        'clients/go',
        'bench/peers/go',
        'test/search/drill/work',
        'test/clients/endings',
        'test/integrations/stores',
      ],
      root,
    ),
    '',
  )
})

t.test('the tests pass under the race detector, on virtual time and with a real node', { ...options }, async (t) => {
  const flags = [`-node=${env.HOLDFAST_ENDPOINTS}`, `-key=${key}`, `-ca=${env.HOLDFAST_CA_FILE}`]
  t.match(await run(['go', 'test', '-vet=off', '-v', '.', '-args', ...flags]), /^--- PASS: TestRealNode /m)
})

t.test('the client passes the cells that wait for no lease, and a few connection cases', { ...options }, async (t) => {
  const events = ['work throws', 'closed', 'closed while waiting', 'lost grant', 'reserved characters in a name']
  events.push('session: closed session', 'queue position in a session')
  const select = (plans: readonly Plan[]) =>
    plans.filter(({ event, row }) => events.includes(event) && row.mode === 'exclusive')
  const testbed = await startTestbed(t)
  const subject = { name: 'Go', command: await buildAdapter(t) }
  await runMatrix(t, testbed, { ...subject, select })
  await runConnectionCases(t, testbed, { ...subject, select: shortSelection })
})

t.test('every mutant still applies', async (t) => {
  for (const { name, edits } of mutants) t.doesNotThrow(() => editedFiles(edits), name)
})
