// One record of every kind in a lock store, and questions about all of them. A record that a later feature adds gets
// its question here.
import { call, tokenIn } from '../support/processes/http-client.ts'
import type { HttpCall } from '../support/processes/http-client.ts'

const hourMs = 3_600_000

type Question = readonly [path: string, asked: HttpCall]

/** Makes one record of every kind. Returns questions about all of them that change nothing. */
export async function fill(url: string): Promise<readonly Question[]> {
  const ask = async (path: string, body: object) => call(`${url}${path}`, { body })
  const opening: Question = [
    '/v1/sessions',
    { body: { ttlMs: hourMs, name: 'batch', requestId: 'opens-a-session-once' } },
  ]
  const metadata = { job: 'nightly' }
  const session = String((await call(`${url}${opening[0]}`, opening[1])).body['session'])
  const questions: Question[] = [opening, [`/v1/sessions/${session}`, { method: 'GET' }]]
  const request = (lock: string, fields: object): Question => [
    `/v1/locks/${lock}/acquire`,
    { body: { requestId: `first-request-for-${lock}`, ...fields } },
  ]
  for (let number = 0; number < 8; number++) {
    const terms = number % 2 === 0 ? { session } : { ttlMs: hourMs }
    const [held, waits, ended] = [
      request(`held-${number}`, { ...terms, owner: `worker ${number}`, metadata }),
      request(`held-${number}`, { session, requestId: `waits-for-held-${number}`, waitMs: hourMs, pollMs: 0 }),
      request(`ended-${number}`, { ttlMs: hourMs }),
    ]
    for (const [path, asked] of [held, waits]) await call(`${url}${path}`, asked)
    const token = tokenIn(await call(`${url}${ended[0]}`, ended[1]))
    await ask(`/v1/locks/ended-${number}/release`, { token })
    questions.push(held, waits, ended, [`/v1/locks/ended-${number}/release`, { body: { token } }])
    questions.push([`/v1/locks/held-${number}`, { method: 'GET' }])
  }
  return questions
}

export async function answers(url: string, questions: readonly Question[]): Promise<readonly object[]> {
  const given: object[] = []
  for (const [path, asked] of questions) {
    const { status, text } = await call(`${url}${path}`, asked)
    given.push({ path, status, body: text === '' ? null : JSON.parse(text, withoutTime) })
  }
  return given
}

/** Durations and positions in the log go on. */
function withoutTime(key: string, value: unknown): unknown {
  return /^(heldMs|silentMs|waitedMs|waitEndsInMs|expiresInMs|validForMs|appliedIndex)$/.test(key) ? undefined : value
}
