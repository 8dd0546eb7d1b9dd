// Sends the requests whose responses the reference pages show.
import { once } from 'node:events'
import { request } from 'node:http'
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'
import { text as readText } from 'node:stream/consumers'

export interface HttpResponse {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly text: string
  /** An empty object if the text is not JSON. */
  readonly body: Readonly<Record<string, unknown>>
}

interface HttpCall {
  readonly method: string
  readonly body?: object | undefined
  readonly headers?: Readonly<Record<string, string>>
}

/** Each call has its own connection, so that none stays open after the nodes have stopped. */
export async function call(url: string, { method, body, headers }: HttpCall): Promise<HttpResponse> {
  const content = body === undefined ? {} : { 'content-type': 'application/json' }
  const sent = request(url, { method, headers: { ...content, ...headers }, agent: false })
  sent.end(body === undefined ? undefined : JSON.stringify(body))
  const [response] = (await once(sent, 'response')) as [IncomingMessage]
  const text = await readText(response)
  const isJson = /json/.test(response.headers['content-type'] ?? '')
  return { status: response.statusCode ?? 0, headers: response.headers, text, body: isJson ? JSON.parse(text) : {} }
}

/** Returns the token of a grant. Throws for any other response. */
export function tokenIn({ status, body, text }: HttpResponse): number {
  const { token } = body
  if (status !== 200 || typeof token !== 'number') throw new Error(`the lock was not granted: ${status} ${text}`)
  return token
}
