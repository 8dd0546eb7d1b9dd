// Helpers that send requests to a node in the HTTP API tests, and checks that apply to all its errors.
import type { Test } from 'tap'
import { errorRows } from '../../../src/api/errors.ts'
import type { ErrorCode } from '../../../src/api/errors.ts'
import type { App } from '../../../src/http/server.ts'

/** A JSON response body. Only the fields that tests use are typed. */
export interface Body {
  readonly token?: number
  readonly session?: string
  readonly requestId?: string
  readonly sequence?: number
  readonly validForMs?: number
  readonly cursor?: string | null
  readonly code?: string
  readonly detail?: string
  readonly field?: string
  readonly instance?: string
  readonly [other: string]: unknown
}

export interface Answer {
  readonly status: number
  readonly body: Body
  readonly text: string
  readonly headers: Readonly<Record<string, unknown>>
}

type Method = 'GET' | 'POST' | 'DELETE' | 'PUT' | 'PATCH' | 'HEAD' | 'OPTIONS'

export interface Asked {
  readonly method: Method
  readonly url: string
  readonly body?: unknown
  readonly headers?: Readonly<Record<string, string>>
}

export async function ask(app: App, { method, url, body, headers = {} }: Asked): Promise<Answer> {
  const isText = typeof body === 'string' || body instanceof Uint8Array
  const payload = isText ? Buffer.from(body) : body === undefined ? undefined : JSON.stringify(body)
  const type = payload === undefined ? {} : { 'content-type': 'application/json' }
  const answer = await app.inject({
    method,
    url,
    headers: { ...type, ...headers },
    ...(payload === undefined ? {} : { payload }),
  })
  const isJson = /json/.test(String(answer.headers['content-type']))
  return {
    status: answer.statusCode,
    body: isJson && answer.body !== '' ? answer.json() : {},
    text: answer.body,
    headers: answer.headers,
  }
}

export const post = (app: App, url: string, body?: unknown): Promise<Answer> => ask(app, { method: 'POST', url, body })
export const get = (app: App, url: string): Promise<Answer> => ask(app, { method: 'GET', url })
export const remove = (app: App, url: string): Promise<Answer> => ask(app, { method: 'DELETE', url })

export function lockPath(name: string, verb: string): string {
  return `/v1/locks/${encodeURIComponent(name)}/${verb}`
}

export const acquire = (app: App, name: string, body?: unknown): Promise<Answer> =>
  post(app, lockPath(name, 'acquire'), body)
export const release = (app: App, name: string, body: unknown): Promise<Answer> =>
  post(app, lockPath(name, 'release'), body)

/** Opens a session, and returns its id. */
export async function openSession(app: App, body: unknown = {}): Promise<string> {
  const { body: opened } = await post(app, '/v1/sessions', body)
  return String(opened.session)
}

/** Returns the token of a grant. Throws if the response is not a grant. */
export function tokenOf({ status, body, text }: Answer): number {
  if (status !== 200 || body.token === undefined) throw new Error(`not granted: ${status} ${text}`)
  return body.token
}

/** Checks that the response is this error, in the common error format. */
export function isProblem(
  t: Test,
  answer: Answer,
  code: ErrorCode,
  more: Readonly<Record<string, unknown>> = {},
): void {
  const { status, title, retryAfterS } = errorRows[code]
  t.equal(answer.status, status, `${code}: ${answer.text}`)
  t.equal(answer.headers['content-type'], 'application/problem+json; charset=utf-8')
  t.match(answer.body, { type: `urn:holdfast:error:${code}`, title, status, code, detail: /\w/, ...more })
  t.equal(answer.headers['retry-after'], retryAfterS === undefined ? undefined : String(retryAfterS))
  t.match(answer.headers['holdfast-index'], /^\d+$/)
}

/** Calls `look` until it returns a value other than null, undefined or false, and returns that value. */
export async function eventually<Value extends NonNullable<unknown>>(
  look: () => Promise<Value | null | undefined | false> | Value | null | undefined | false,
): Promise<Value> {
  for (;;) {
    const found = await look()
    if (found !== null && found !== undefined && found !== false) return found
    await new Promise((resolve) => setTimeout(resolve, 5))
  }
}
