// A router that follows the group. A real one would pick a worker from `readyWorkers` for each request.
import { LockClient } from 'holdfast/client'
import { say } from '../processes.js'

const client = new LockClient()
for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => void client.close())

/** @param {import('holdfast/client').HolderView} view */
function readyWorkers(view) {
  const ready = view.holders().filter(({ metadata, revoked }) => metadata?.ready === true && !revoked)
  return ready.map(({ owner }) => owner)
}

await client.view(
  { prefix: 'workers/' },
  { onChange: ({ type }, view) => say({ change: type, ready: readyWorkers(view) }) },
)
