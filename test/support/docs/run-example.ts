// Runs an example as `npm run example` does, but without building first.
import type { Test } from 'tap'
import { spawnForTest } from '../processes/end-with-test.ts'
import { root } from '../checkout.ts'

type Environment = Readonly<Record<string, string>>

export interface ExampleResult {
  readonly code: number | null
  readonly said: string
}

/** Each example asserts its own result, and then prints `claim`. */
export function testExample(t: Test, name: string, claim: string, environment: Environment = {}): void {
  t.test(`the example ${name} does what it claims`, async (t) => {
    const { code, said } = await runExample(name, environment)
    t.equal(code, 0, said)
    t.match(said, claim)
  })
}

/** The example starts its own cluster, unless `environment` has HOLDFAST_ENDPOINTS. */
export function runExample(name: string, environment: Environment = {}): Promise<ExampleResult> {
  const { HOLDFAST_ENDPOINTS: _, ...inherited } = process.env
  const env = { ...inherited, ...environment }
  return new Promise((resolve) => {
    const child = spawnForTest(process.execPath, ['examples/run.js', name], { cwd: root, env })
    let said = ''
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text: Buffer) => (said += text.toString()))
    child.once('close', (code) => resolve({ code, said }))
  })
}
