// The programs of the servers, where Debian installs them. The `guards` suite makes sure that they exist.
import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'

/** A program of the newest PostgreSQL. Debian installs each version in a folder of its own, outside PATH. */
export function postgresProgram(name: string): string {
  const root = '/usr/lib/postgresql'
  const versions = existsSync(root)
    ? readdirSync(root)
        .map(Number)
        .toSorted((one, other) => other - one)
    : []
  const found = versions.map((version) => join(root, String(version), 'bin', name)).find((path) => existsSync(path))
  return found ?? name
}

export const redisProgram = 'redis-server'

/** PostgreSQL does not run as root; its package creates a user for it. */
export function postgresUser(): { uid: number; gid: number } | undefined {
  if (process.getuid?.() !== 0) return undefined
  const id = (flag: string): number => Number(execFileSync('id', [flag, 'postgres'], { encoding: 'utf8' }))
  return { uid: id('-u'), gid: id('-g') }
}
