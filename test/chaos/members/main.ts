// `npm test -- members` adds, loses and removes members of a cluster in network namespaces, under load (scenario.ts).
// `--logs DIRECTORY` keeps the logs and data of the nodes there.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { readFlags } from '../../support/commands/flags.ts'
import { whenInterrupted } from '../../support/commands/interrupted.ts'
import { compiled } from '../../support/compiled.ts'
import { runInSandbox, whyNoNamespaces } from '../sandbox.ts'

const { values } = readFlags(import.meta.url, { options: { logs: { type: 'string' } } })
const obstacle = whyNoNamespaces()
if (obstacle === null) {
  const stop = new AbortController()
  whenInterrupted(() => stop.abort())
  const directory = mkdtempSync(join(values.logs ?? tmpdir(), 'holdfast-members-'))
  try {
    process.exitCode = await runInSandbox([compiled('test/chaos/members/scenario.js'), directory], {
      hasNamespaces: true,
      signal: stop.signal,
    })
  } finally {
    if (values.logs === undefined) rmSync(directory, { recursive: true, force: true })
  }
} else {
  console.log(`not tested: there are no namespaces here (${obstacle})`)
}
