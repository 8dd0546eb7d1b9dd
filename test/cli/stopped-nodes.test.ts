import t from 'tap'
import { withoutStoppedNodes } from '../../src/cli/common/stopped-nodes.ts'
import type { Environment } from '../../src/client/internal.ts'

t.test('a request to a stopped node of cluster.sh fails as refused, and is not sent', async (t) => {
  process.env['HOLDFAST_STOPPED_ENDPOINTS'] = 'http://127.0.0.1:7101,http://127.0.0.1:7103'
  t.teardown(() => void delete process.env['HOLDFAST_STOPPED_ENDPOINTS'])
  const sent: string[] = []
  const exchange = async ({ endpoint }: { endpoint: string }) => void sent.push(endpoint)
  const environment = withoutStoppedNodes({ exchange } as unknown as Environment)
  const send = (endpoint: string) => environment.exchange({ endpoint, method: 'GET', path: '/', timeoutMs: 1000 })
  const failure = await send('http://127.0.0.1:7103').catch((error: unknown) => error)
  t.match(failure, { kind: 'refused', mayBeDone: false })
  await send('http://127.0.0.1:7102')
  t.same(sent, ['http://127.0.0.1:7102'])
})
