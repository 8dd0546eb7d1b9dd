// A program that opens a session, acquires a lock in it, and renews the session until that fails. It prints the results
// as JSON lines, so that a test can pause it and check what it sees on resuming. Arguments: URL, lock, TTL in
// milliseconds.
import { callCluster, lockUrl, tokenIn } from './http-client.ts'

const [url = '', lock = '', ttl = ''] = process.argv.slice(2)
const ttlMs = Number(ttl)

const opened = await callCluster(`${url}/v1/sessions`, { body: { ttlMs } })
const { session } = opened.body
const token = tokenIn(await callCluster(lockUrl(url, lock, 'acquire'), { body: { session, waitMs: 60_000 } }))
say({ held: token })
for (;;) {
  const renewed = await callCluster(`${url}/v1/sessions/${String(session)}/renew`, { body: {} })
  if (renewed.status !== 200) {
    say({ lost: renewed.body['code'] })
    break
  }
  await new Promise((resolve) => setTimeout(resolve, ttlMs / 5))
}
const released = await callCluster(lockUrl(url, lock, 'release'), { body: { token, session } })
say({ released: released.status, code: released.body['code'], endedBy: released.body['endedBy'] })

function say(line: object): void {
  process.stdout.write(`${JSON.stringify(line)}\n`)
}
