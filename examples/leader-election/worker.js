// One of several workers that compete for leadership. Argument: its name.
import { LockClient } from 'holdfast/client'
import { endpoints } from '../endpoints.js'
import { say } from '../processes.js'

const [name] = process.argv.slice(2)
// With a short TTL, a killed leader is replaced after little more than two seconds.
const client = new LockClient({ endpoints, ttlMs: 2000, owner: name, onLost: 'exit' })
const election = client.elect('scheduler', {
  value: { address: `${name}.example:8080` },
  onElected: ({ token, signal }) => {
    say({ leads: token })
    signal.addEventListener('abort', () => say({ stoppedLeading: token }))
  },
})

for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => void resign())

async function resign() {
  await election.resign()
  await client.close()
  say({ resigned: true })
}
