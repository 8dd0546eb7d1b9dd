// Locates the PostgreSQL, PgBouncer and Redis executables of Debian's packages. The `stores` suite ensures that they
// are installed.
import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'

/**
 * Returns the path of a program of the newest PostgreSQL. Debian installs each version in its own directory, outside
 * PATH.
 */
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

export const pgBouncerProgram = existsSync('/usr/sbin/pgbouncer') ? '/usr/sbin/pgbouncer' : 'pgbouncer'
export const redisProgram = 'redis-server'

/** Returns the `postgres` user if the test runs as root, because PostgreSQL refuses to run as root. */
export function postgresUser(): { uid: number; gid: number } | undefined {
  if (process.getuid?.() !== 0) return undefined
  const id = (flag: string): number => Number(execFileSync('id', [flag, 'postgres'], { encoding: 'utf8' }))
  return { uid: id('-u'), gid: id('-g') }
}
