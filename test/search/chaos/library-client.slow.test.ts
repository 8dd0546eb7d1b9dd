import { once } from 'node:events'
import { createServer } from 'node:http'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { json } from 'node:stream/consumers'
import t from 'tap'
import { createRandom } from '../../support/random.ts'
import { LibraryClient } from './clients/library-client.ts'

t.test('an acquire that starts over after a lost grant is recorded as two requests', async (t) => {
  // A retry has the ID of its request, and gets the same response.
  const requestIds = new Set<string>()
  const respond = async (request: IncomingMessage, response: ServerResponse) => {
    if (!request.url?.endsWith('/acquire')) return void response.writeHead(404).end()
    const { requestId } = Object(await json(request))
    const isFirst = [...requestIds.add(requestId)][0] === requestId
    const problem = isFirst ? { code: 'already_released', token: 58, endedBy: 'expired' } : { code: 'lock_held' }
    response.writeHead(isFirst ? 409 : 423, { 'content-type': 'application/problem+json' })
    response.end(JSON.stringify({ ...problem, detail: 'scripted', requestId }))
  }
  const server = createServer((request, response) => void respond(request, response))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close())
  const records: object[] = []
  await using client = new LibraryClient({
    name: 'library',
    endpoints: [`http://127.0.0.1:${Object(server.address()).port}`],
    locks: ['c'],
    random: createRandom('1'),
    tell: (record) => void records.push(record),
  })
  await client.work(() => requestIds.size > 0)
  t.equal(requestIds.size, 2)
  t.same(
    records,
    [...requestIds].map((call) => ({ kind: 'asks', call, lock: 'c' })),
  )
})
