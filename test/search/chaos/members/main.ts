// `npm test -- members` adds, loses and removes members of a cluster in network namespaces, under load (scenario.ts).
// It then recovers a cluster from the permanent loss of its quorum (quorum-loss.ts). `--only NAME` runs one of the two.
// `--logs DIRECTORY` keeps the logs and data of the nodes there.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { readFlags } from '../../../support/commands/flags.ts'
import { whenInterrupted } from '../../../support/commands/interrupted.ts'
import { fromRoot } from '../../../support/checkout.ts'
import { runInSandbox, whyNoNamespaces } from '../sandbox.ts'

const { values } = readFlags(import.meta.url, { options: { logs: { type: 'string' }, only: { type: 'string' } } })
const obstacle = whyNoNamespaces()
if (obstacle === null) {
  const stop = new AbortController()
  whenInterrupted(() => stop.abort())
  for (const scenario of values.only === undefined ? ['scenario', 'quorum-loss'] : [values.only]) {
    if (stop.signal.aborted) break
    const directory = mkdtempSync(join(values.logs ?? tmpdir(), 'holdfast-members-'))
    try {
      const program = fromRoot(`test/search/chaos/members/${scenario}.ts`)
      const code = await runInSandbox([program, directory], { hasNamespaces: true, signal: stop.signal })
      process.exitCode ||= code
    } finally {
      if (values.logs === undefined) rmSync(directory, { recursive: true, force: true })
    }
  }
} else {
  console.log(`not tested: there are no namespaces here (${obstacle})`)
}
