// Runs an example as `npm run example` does, but without building first.
import { spawnForTest } from '../support/processes/end-with-test.ts'
import { root } from '../support/compiled.ts'

export interface ExampleResult {
  readonly code: number | null
  readonly said: string
}

/** The example starts its own cluster, unless `environment` has HOLDFAST_ENDPOINTS. */
export function runExample(name: string, environment: Readonly<Record<string, string>> = {}): Promise<ExampleResult> {
  const { HOLDFAST_ENDPOINTS: _, ...inherited } = process.env
  const env = { ...inherited, ...environment }
  return new Promise((resolve) => {
    const child = spawnForTest(process.execPath, ['examples/run.js', name], { cwd: root, env })
    let said = ''
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text: Buffer) => (said += text.toString()))
    child.once('close', (code) => resolve({ code, said }))
  })
}
