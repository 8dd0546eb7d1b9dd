// The commands that run each client behind its adapter of the conformance suite.
import { join } from 'node:path'
import type { Test } from 'tap'
import { pythonAdapter } from '../../clients/conformance/adapters.ts'
import { run, withoutRaceDetector } from '../../support/toolchains/go.ts'
import { fromRoot } from '../../support/checkout.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import type { ClientName } from './plan.ts'

export type Command = readonly string[]

/** `checkout` is a built copy of the repository, from which the client comes. */
export async function prepareClient(t: Test, client: ClientName, checkout: string): Promise<Command> {
  const adapter = (name: string): string => fromRoot(`test/clients/conformance/connections/${name}-adapter.ts`)
  switch (client) {
    case 'node':
      return [process.execPath, adapter('node'), join(checkout, 'build/bundled/lib/client.mjs')]
    case 'cli':
      return [process.execPath, adapter('cli'), join(checkout, 'build/bundled/cli/main.js')]
    case 'python':
      return pythonAdapter('blocking', join(checkout, 'clients/python/src'))
    case 'asyncio':
      return pythonAdapter('asyncio', join(checkout, 'clients/python/src'))
    case 'java':
      return [join(checkout, 'clients/java/conformance-adapter')]
    case 'go': {
      const program = join(temporaryDirectory(t), 'adapter')
      await run(['go', 'build', '-o', program, './internal/adapter'], join(checkout, 'clients/go'), withoutRaceDetector)
      return [program]
    }
  }
}
