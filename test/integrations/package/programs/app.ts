// A sample program that is compiled with the oldest supported TypeScript.
import { isHoldfastError, LockClient } from 'holdfast'
import type { Lock } from 'holdfast/client'
import { GuardError } from 'holdfast/guard'
import { TestCluster } from 'holdfast/testing'

async function main(): Promise<void> {
  const cluster = await TestCluster.start()
  const client = new LockClient({ endpoints: cluster.endpoints })
  const lock: Lock = await client.acquire('report')
  const token: number = lock.token
  const refusal: unknown = await client.acquire('report', { waitMs: 0 }).catch((error: unknown) => error)
  if (isHoldfastError(refusal) && !(refusal instanceof GuardError)) console.log(refusal.code, token)
  await client.close()
  await cluster.stop()
}

void main()
