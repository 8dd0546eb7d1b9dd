import type { ExchangeResponse, ExchangeRequest } from '../../../src/client/calls/exchange.ts'

/**
 * Describes a field in which a response contradicts its request, or returns null. The client would discard such a
 * response and retry, so only checking every exchange reveals that responses were mixed up.
 */
export function findMismatch(request: ExchangeRequest, answer: ExchangeResponse): string | null {
  const requested = { ...fieldsOf(request.body), ...namedIn(request.path) }
  const returned = fieldsOf(answer.body)
  for (const name of ['lock', 'session', 'token', 'requestId']) {
    const [before, after] = [requested[name], returned[name]]
    if (before === undefined || after === undefined || before === null || after === null || before === after) continue
    return `${request.method} ${request.path} with ${name} ${JSON.stringify(before)} was answered for ${JSON.stringify(after)}`
  }
  return null
}

function fieldsOf(body: unknown): Readonly<Record<string, unknown>> {
  return typeof body === 'object' && body !== null ? { ...body } : {}
}

function namedIn(path: string): Readonly<Record<string, string>> {
  const { lock, session, requestId } =
    /^\/v1\/(?:locks\/(?<lock>[^/?]+)(?:\/requests\/(?<requestId>[^/?]+))?|sessions\/(?<session>[^/?]+))/.exec(path)
      ?.groups ?? {}
  return {
    ...(lock === undefined ? {} : { lock: decodeURIComponent(lock) }),
    ...(session === undefined ? {} : { session }),
    ...(requestId === undefined ? {} : { requestId }),
  }
}
