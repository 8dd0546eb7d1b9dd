// Starts a real node that requires access keys, with keys for three console users.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Browser, Page } from 'playwright-core'
import type { Test } from 'tap'
import { createKey } from '../../../src/access/access-keys.ts'
import { ClusterNode, freePort, until } from '../../support/processes/process-cluster.ts'
import { open } from './browser.ts'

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

export async function enterKey(page: Page, key: string): Promise<void> {
  await page.getByLabel('Access key').fill(key)
  await page.keyboard.press('Enter')
}

/** Starts the node for a test file, with helpers that use it. */
export async function startKeyedConsole(t: Test, browser: Browser) {
  const directory = t.testdir()
  const node = await startKeyedNode(directory)
  t.teardown(() => node.kill())

  /** Acquires or queues for the lock in a new session, and returns the session ID. */
  async function take(lock: string, owner: string): Promise<string> {
    const headers = { authorization: `Bearer ${keys.admin.key}`, 'content-type': 'application/json' }
    const post = async (path: string, body: object): Promise<string> =>
      (await fetch(`${node.url}/v1/${path}`, { method: 'POST', headers, body: JSON.stringify(body) })).text()
    // A new cluster rejects this until its first upgrade has committed.
    const session = await until<string>(
      'a session is open',
      async () => JSON.parse(await post('sessions', { name: owner, ttlMs: 600_000 })).session ?? null,
    )
    await post(`locks/${encodeURIComponent(lock)}/acquire`, { session, owner, waitMs: 600_000, pollMs: 0 })
    return session
  }

  async function openAs(t: Test, user: User, place: string): Promise<Page> {
    const page = await open(t, browser, `${node.url}/#/${place}`)
    await enterKey(page, keys[user].key)
    await page.getByRole('button', { name: 'Sign out' }).waitFor()
    return page
  }

  return { node, directory, take, openAs }
}
