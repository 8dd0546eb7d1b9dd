import t from 'tap'
import { withoutStoppedNodes } from '../../../src/local/cluster/admin.ts'
import type { Environment } from '../../../src/client/internal.ts'

t.test('a request to a stopped node of cluster.sh fails as refused, and is not sent', async (t) => {
  const stopped = ['http://127.0.0.1:7101', 'http://127.0.0.1:7103']
  const sent: string[] = []
  const exchange = async ({ endpoint }: { endpoint: string }) => void sent.push(endpoint)
  const environment = withoutStoppedNodes({ exchange } as unknown as Environment, stopped)
  const send = (endpoint: string) => environment.exchange({ endpoint, method: 'GET', path: '/', timeoutMs: 1000 })
  const failure = await send('http://127.0.0.1:7103').catch((error: unknown) => error)
  t.match(failure, { kind: 'refused', mayBeDone: false })
  await send('http://127.0.0.1:7102')
  t.same(sent, ['http://127.0.0.1:7102'])
})
