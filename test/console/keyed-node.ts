// Starts a real node that requires access keys, with keys for three console users.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createKey } from '../../src/access/access-keys.ts'
import { ClusterNode, freePort } from '../support/processes/process-cluster.ts'

const permissions = {
  reader: { read: ['billing/'] },
  billing: { read: ['*'], operate: ['billing/'] },
  admin: { administer: true },
}
export type User = keyof typeof permissions
export const keys = { reader: createKey(), billing: createKey(), admin: createKey() }

export function writeAccessFile(directory: string, revoked?: User): string {
  const identities = Object.entries(keys).map(([name, { id, sha256 }]) => [
    name,
    { ...permissions[name as User], keys: [{ id, sha256, revoked: name === revoked }] },
  ])
  const file = join(directory, 'access.json')
  writeFileSync(file, JSON.stringify({ identities: Object.fromEntries(identities) }))
  return file
}

export async function startKeyedNode(directory: string): Promise<ClusterNode> {
  const place = { id: 'n1', httpPort: await freePort(), peerPort: await freePort() }
  const node = new ClusterNode(place, `n1=127.0.0.1:${place.peerPort}`, directory)
  node.start({ 'access-file': writeAccessFile(directory) })
  await node.ready()
  return node
}
