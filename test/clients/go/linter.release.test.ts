// Runs golangci-lint on the Go client. Compiling it takes minutes, so CI runs only Go's own linters.
import { join } from 'node:path'
import t from 'tap'
import { root } from '../../support/checkout.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { moduleDirectory, run, withoutRaceDetector } from '../../support/toolchains/go.ts'

const timeout = 900_000
t.setTimeout(timeout)

t.test('golangci-lint accepts the source', { timeout }, async (t) => {
  const tool = ['go', 'tool', '-n', 'golangci-lint']
  const linter = (await run(tool, join(root, 'test/clients/go/linter'), withoutRaceDetector)).trim()
  // The linter's shared cache would report the files of another checkout with the same source, even a deleted one.
  const env = { GOLANGCI_LINT_CACHE: temporaryDirectory(t) }
  t.equal(await run([linter, 'run', '--allow-parallel-runners'], moduleDirectory, env), '0 issues.\n')
})
