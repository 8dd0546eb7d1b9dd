// Keeps calling the node of this host without a key, and prints each new outcome. It tries the documented port and the
// package's default, with and without TLS. A node responds on this route even without a quorum.
import { get as httpGet } from 'node:http'
import { get as httpsGet } from 'node:https'
import { setTimeout as sleep } from 'node:timers/promises'

function statusOf(origin: string): Promise<number | undefined> {
  const get = origin.startsWith('https:') ? httpsGet : httpGet
  return new Promise((resolve) => {
    get(`${origin}/v1/cluster`, { rejectUnauthorized: false }, (response) => {
      resolve(response.resume().statusCode)
    }).on('error', () => resolve(undefined))
  })
}

const origins = ['http', 'https'].flatMap((scheme) => [7100, 7101].map((port) => `${scheme}://127.0.0.1:${port}`))
const seen = new Set<string>()
for (;;) {
  for (const origin of origins) {
    const status = await statusOf(origin)
    const outcome = `${origin} ${status}`
    if (status !== undefined && !seen.has(outcome)) console.log(outcome)
    seen.add(outcome)
  }
  await sleep(100)
}
