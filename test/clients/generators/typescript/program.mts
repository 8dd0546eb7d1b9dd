// The scenario of ../scenario.ts in TypeScript. It has no casts, so it compiles only if the generated types are usable.
import createClient from 'openapi-fetch'
import type { components, paths } from './holdfast.js'

declare const process: { argv: string[] }

const [baseUrl, lock, requestId] = process.argv.slice(2)
const client = createClient<paths>({ baseUrl })
const params = { path: { lock } }

/** Returns the token, or 0 while the request is queued. */
async function acquire(body: components['schemas']['AcquireLockRequest']): Promise<number> {
  const { data, error } = await client.POST('/v1/locks/{lock}/acquire', { params, body })
  if (error) throw new Error(error.detail)
  if ('token' in data) {
    console.log(`granted ${data.token} ${data.lock}`)
    return data.token
  }
  console.log(`queued ${data.position}`)
  return 0
}

async function renew(token: number): Promise<void> {
  const { data, error } = await client.POST('/v1/locks/{lock}/renew', { params, body: { token } })
  // The comparison does not compile if the codes are a closed set.
  if (error?.code === 'future_code') console.log(`rejected ${error.status} future_code`)
  else console.log(error ? `rejected ${error.status} ${error.code}` : `renewed ${data.token}`)
}

async function release(token: number): Promise<void> {
  const { data } = await client.POST('/v1/locks/{lock}/release', { params, body: { token } })
  console.log(`released ${data?.released}`)
}

const wait = { requestId, ttlMs: 600_000, waitMs: 600_000, pollMs: 100 }
const first = await acquire({ ttlMs: 600_000 })
await acquire(wait)
await renew(first)
await release(first)
const second = await acquire(wait)
await release(second)
await renew(second)
