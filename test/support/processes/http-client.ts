// A minimal HTTP client for tests against real nodes, without failover or a connection pool. If a node dies during a
// call, the call fails.
import { randomUUID } from 'node:crypto'
import * as http from 'node:http'
import * as https from 'node:https'
import { setTimeout as sleep } from 'node:timers/promises'

export interface HttpResponse {
  readonly status: number
  /** The body as bytes, as text, and as parsed JSON (an empty object if it is not JSON). */
  readonly bytes: Buffer
  readonly text: string
  readonly body: Readonly<Record<string, unknown>>
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>
}

export interface HttpCall {
  readonly method?: 'GET' | 'POST' | 'DELETE'
  readonly body?: unknown
  readonly headers?: Readonly<Record<string, string>>
  /** The CA certificate to trust for an https URL, in PEM. */
  readonly ca?: string
  /** The idle timeout, after which the call fails. */
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
}

/** Connections are not reused, so that a connection to a killed process cannot affect the next call. */
const plain = { request: http.request, agent: new http.Agent({ keepAlive: false }) }
const secure = { request: https.request, agent: new https.Agent({ keepAlive: false }) }

/** Sends a request. Rejects if the connection fails or closes before the response is complete. */
export function call(
  url: string,
  { method = 'POST', body, headers: given, ca, timeoutMs = 60_000, signal }: HttpCall = {},
): Promise<HttpResponse> {
  const sentText = body === undefined ? '' : JSON.stringify(body)
  const { request, agent } = url.startsWith('https:') ? secure : plain
  const content =
    body === undefined ? {} : { 'content-type': 'application/json', 'content-length': Buffer.byteLength(sentText) }
  return new Promise((resolve, reject) => {
    const sent = request(
      url,
      {
        method,
        headers: { ...content, ...given },
        ca,
        agent,
        timeout: timeoutMs,
        ...(signal === undefined ? {} : { signal }),
      },
      (response) => {
        const chunks: Buffer[] = []
        response.on('data', (chunk: Buffer) => chunks.push(chunk))
        response.on('error', reject)
        response.on('end', () => {
          const bytes = Buffer.concat(chunks)
          const text = bytes.toString()
          const isJson = /json/.test(response.headers['content-type'] ?? '')
          resolve({
            status: response.statusCode ?? 0,
            bytes,
            text,
            body: isJson ? JSON.parse(text) : {},
            headers: response.headers,
          })
        })
      },
    )
    sent.on('timeout', () => sent.destroy(new Error(`no answer from ${url} within ${timeoutMs} ms`)))
    sent.on('error', reject)
    sent.end(sentText)
  })
}

/**
 * Like `call`, but follows the protocol's rule for `no_leader` and `outcome_unknown`, which any call can get after an
 * election or a stall: it sends the request again, for up to a minute. An acquire or a new session gets a request ID for
 * this. A test that a waiting call stays open passes `retryOn: ['no_leader']`.
 */
export async function callCluster(
  url: string,
  { retryOn = ['no_leader', 'outcome_unknown'], ...options }: HttpCall & { readonly retryOn?: readonly string[] } = {},
): Promise<HttpResponse> {
  const needsId = options.body !== undefined && /\/(acquire|sessions)$/.test(url)
  const body = needsId ? { requestId: randomUUID(), ...(options.body as object) } : options.body
  for (let givenUpAt: number | undefined; ; await sleep(100)) {
    const response = await call(url, { ...options, body })
    givenUpAt ??= performance.now() + 60_000
    if (!retryOn.includes(String(response.body['code'])) || performance.now() > givenUpAt) return response
  }
}

export function lockUrl(base: string, lock: string, verb: string): string {
  return `${base}/v1/locks/${encodeURIComponent(lock)}/${verb}`
}

/** Returns the token of a grant. Throws for any other response. */
export function tokenIn({ status, body }: HttpResponse): number {
  const { token } = body as { readonly token?: unknown }
  if (status !== 200 || typeof token !== 'number') throw new Error(`not granted: ${status} ${JSON.stringify(body)}`)
  return token
}
