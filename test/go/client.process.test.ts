// Lints the Go client, and runs its own tests and a few short conformance cells. The release tier runs all cells.
import t from 'tap'
import { join } from 'node:path'
import { runConnectionCases, shortSelection } from '../conformance/external/connections/driver.ts'
import { runMatrix, startTestbed } from '../conformance/external/driver.ts'
import type { Plan } from '../conformance/external/driver.ts'
import { startSecureNode } from '../python/secure-node.ts'
import { root } from '../support/compiled.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'
import { buildAdapter, editedFiles, moduleDirectory, run, withoutRaceDetector } from './go.ts'
import { mutants } from './mutants.ts'

// With empty caches, Go first compiles the standard library.
t.setTimeout(900_000)
const options = { timeout: 900_000 }

const node = await startSecureNode(t)

t.test('golangci-lint accepts the source, with `go vet` and gofmt', { ...options }, async (t) => {
  const tool = ['go', 'tool', '-n', 'golangci-lint']
  const linter = (await run(tool, join(root, 'test/go/linter'), withoutRaceDetector)).trim()
  // The linter's shared cache would report the files of another checkout with the same source, even a deleted one.
  const env = { GOLANGCI_LINT_CACHE: temporaryDirectory(t) }
  t.equal(await run([linter, 'run', '--allow-parallel-runners'], moduleDirectory, env), '0 issues.\n')
  t.equal(await run(['gofmt', '-l', 'bench/peers/go', 'test/drill/work'], root), '')
})

t.test('the tests pass under the race detector, on virtual time and with a real node', { ...options }, async (t) => {
  const { url, key, file } = node
  const flags = [`-node=${url}`, `-key=${key}`, `-ca=${file('ca.pem')}`]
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
