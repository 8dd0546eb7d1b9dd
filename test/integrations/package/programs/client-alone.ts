// Blocks its event loop until the cluster has seen a renewal, which only the renewing thread can have sent.
import { execFileSync } from 'node:child_process'
import { LockClient } from 'holdfast-client'
import { GuardError } from 'holdfast-client/guard'

function wasRenewed(name: string): boolean {
  const [holder] = JSON.parse(execFileSync('holdfast', ['show', name, '--json'], { encoding: 'utf8' })).holders
  return holder.heldMs - holder.silentMs > 1000
}

async function main(): Promise<void> {
  const client = new LockClient({ endpoints: [String(process.env['HOLDFAST_ENDPOINTS'])], timeoutMs: 60_000 })
  const lock = await client.acquire('report', { ttlMs: 20_000 })
  while (!wasRenewed('report')) execFileSync('sleep', ['2'])
  await lock.release()
  await client.close()
  console.log(LockClient.name, GuardError.name, 'renewed')
}

void main()
