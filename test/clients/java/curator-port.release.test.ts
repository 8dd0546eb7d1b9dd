// Runs the manual's port of Curator's group membership and leader selector, with a real node.
import t from 'tap'
import { root } from '../../support/checkout.ts'
import { printedCode } from '../../support/docs/printed.ts'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'
import { compile, quickStart, readProgram, run } from '../../support/toolchains/java.ts'

const timeout = 600_000
t.setTimeout(timeout)

t.test('a leader that loses its session or its member lock hands over, and joins again', { timeout }, async (t) => {
  const port = printedCode({ page: 'docs/reference/migrating.md', heading: 'From Curator', language: 'java' })
  const classPath = await compile(t, {
    CuratorPort: readProgram('CuratorPort.java').replace("// THE MANUAL'S CODE", port),
  })
  const env = { HOLDFAST_ENDPOINTS: (await ProcessCluster.start(t, 1)).node('n1').url }
  const output = await run(['java', ...quickStart, '-cp', classPath, 'CuratorPort'], root, env)
  t.same(output.trimEnd().split('\n'), [
    'members [a:80, b:80], leader a',
    "revoked the leader's session: 204",
    'members [a:80, b:80], leader b',
    "revoked the leader's member lock: 200",
    'members [a:80, b:80], leader a',
    'members [], leader none',
  ])
})
