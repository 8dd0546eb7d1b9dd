// `npm test -- secure-guide` follows the guide to securing a cluster in a sandbox with network namespaces (scenario.ts).
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runInSandbox, whyNoNamespaces } from '../../chaos/sandbox.ts'
import { whenInterrupted } from '../../support/commands/interrupted.ts'
import { compiled } from '../../support/compiled.ts'

const obstacle = whyNoNamespaces()
if (obstacle === null) {
  const stop = new AbortController()
  whenInterrupted(() => stop.abort())
  const directory = mkdtempSync(join(tmpdir(), 'holdfast-secure-guide-'))
  const program = [compiled('test/docs/secure-guide/scenario.js'), directory]
  process.exitCode = await runInSandbox(program, { hasNamespaces: true, signal: stop.signal }).finally(() =>
    rmSync(directory, { recursive: true, force: true }),
  )
} else {
  console.log(`not tested: there are no namespaces here (${obstacle})`)
}
