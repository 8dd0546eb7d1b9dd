// A Node.js worker that joins the group, and campaigns for as long as it is a member. Its argument is its name.
import { once } from 'node:events'
import { LockClient } from 'holdfast/client'
import { say } from '../processes.js'

const name = process.argv[2]
const client = new LockClient({ owner: name })
for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => void client.close())

/** @param {{ token: number, signal: AbortSignal }} leadership */
async function coordinate({ token, signal }) {
  say({ leading: token })
  if (!signal.aborted) await once(signal, 'abort')
  say({ stopped: token })
}

await client.runInSession({ ttlMs: 6000, member: `workers/${name}`, metadata: { ready: false } }, async (session) => {
  await session.member.setMetadata({ ready: true })
  await session.lead('coordinator', coordinate)
})
