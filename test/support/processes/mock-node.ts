// An HTTP server with fixed responses, for states of a node that are hard to produce.
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Test } from 'tap'

export interface MockResponse {
  readonly status: number
  readonly body: object
}

export function problem(status: number, code: string, more: object = {}): MockResponse {
  return { status, body: { type: `urn:holdfast:error:${code}`, title: code, status, code, detail: 'it says', ...more } }
}

/** Keyed by the last path segment. */
export type MockResponses = Readonly<Record<string, MockResponse | ((request: object) => MockResponse)>>

/** Resolves to the URL of the mock. */
export async function startMockNode(t: Test, responses: MockResponses): Promise<string> {
  const server = createServer((request, response) => {
    let text = ''
    request.on('data', (piece: Buffer) => (text += piece.toString()))
    request.on('end', () => {
      const [, verb = ''] = /\/([^/]+)$/.exec(request.url ?? '') ?? []
      const found = responses[verb] ?? problem(404, 'not_found')
      const { status, body } = typeof found === 'function' ? found(JSON.parse(text === '' ? '{}' : text)) : found
      response.writeHead(status, { 'content-type': status < 400 ? 'application/json' : 'application/problem+json' })
      response.end(JSON.stringify(body))
    })
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => {
    server.close()
    server.closeAllConnections()
  })
  const { port } = server.address() as AddressInfo
  return `http://127.0.0.1:${port}`
}
