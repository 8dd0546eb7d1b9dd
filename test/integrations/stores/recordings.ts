// Records what the guards of a release store: its guard tables in PostgreSQL and MariaDB, and its fence directories. The
// highest token of every resource is `recordedToken`.
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type * as Guard from '../../../src/guard/index.ts'
import { fileOf, isAtLeast, recordCommand, recordingOf, sourcesOf } from '../../support/releases/builds.ts'
import type { Build } from '../../support/releases/builds.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { startMysql } from './mysql-server.ts'
import { startPostgres } from '../../support/stores/postgres-server.ts'
import { postgresProgram } from '../../support/stores/programs.ts'

export const recordedToken = 34

const archiveOf = (release: Build): string => recordingOf(release, 'guards.tar.gz')

export function hasRecordedGuards(release: Build): boolean {
  return existsSync(archiveOf(release))
}

/** Release 1.1.0 added the guard for MySQL, and the file guard's protocol for NFS. */
export function hasMysqlAndNfs(release: Build): boolean {
  return isAtLeast(release, '1.1.0')
}

/** Returns a directory with `postgres.sql`, `local` and `tokens`, and from 1.1.0 on also with `mysql.sql` and `nfs`. */
export function extractGuards(t: Test, release: Build): string {
  if (!hasRecordedGuards(release)) throw new Error(`${release.version} has no recorded guards. Run: ${recordCommand}`)
  const directory = temporaryDirectory(t)
  execFileSync('tar', ['-xzf', archiveOf(release), '-C', directory, '--no-same-owner'])
  return directory
}

export async function recordGuards(t: Test, release: Build): Promise<void> {
  const guard: typeof Guard = await import(fileOf(release, 'guard/index.js'))
  const directory = temporaryDirectory(t)
  writeFileSync(join(directory, 'postgres.sql'), await dumpPostgres(t, guard))
  await writeGuardedFile(guard, join(directory, 'local'))
  mkdirSync(join(directory, 'tokens'))
  await guard.fileTokens({ folder: join(directory, 'tokens') }).admit({ resource: 'orders', token: recordedToken })
  if (hasMysqlAndNfs(release)) {
    writeFileSync(join(directory, 'mysql.sql'), await dumpMysql(t, release))
    // This marker selects the protocol for NFS on any file system.
    mkdirSync(join(directory, 'nfs.fence'))
    writeFileSync(join(directory, 'nfs.fence/nfs'), '')
    await writeGuardedFile(guard, join(directory, 'nfs'))
  }
  // The POSIX format keeps fractions of a second, which are part of a file's fingerprint.
  execFileSync('tar', ['--format=posix', '-czf', archiveOf(release), '-C', directory, '.'])
}

async function writeGuardedFile(guard: typeof Guard, path: string): Promise<void> {
  await guard.guardedReplace({ path, token: recordedToken - 1 }, 'replaced')
  await guard.guardedReplace({ path, token: recordedToken }, 'recorded')
}

async function dumpPostgres(t: Test, guard: typeof Guard): Promise<string> {
  const server = await startPostgres(t)
  const client = await server.connect()
  await guard.installPostgresGuard(client)
  await guard.guardedTransaction(client, { resource: 'orders', token: recordedToken }, (each) => each.query('SELECT'))
  await client.query(`
    CREATE TABLE accounts (id int, balance int) PARTITION BY LIST (id);
    CREATE TABLE accounts_1 PARTITION OF accounts FOR VALUES IN (1);
    SELECT holdfast_guard_table('accounts');
    INSERT INTO accounts VALUES (1, 100, ${recordedToken})`)
  const dump = execFileSync(postgresProgram('pg_dump'), ['--inserts', '--no-owner', server.url], { encoding: 'utf8' })
  // Only psql understands the lines that begin with a backslash.
  return dump.replaceAll(/^\\.*\n/gm, '')
}

async function dumpMysql(t: Test, release: Build): Promise<string> {
  const pool = (await startMysql(t, 'mariadb')).pool(t, { multipleStatements: true })
  const script = sourcesOf(release, { path: 'guards/mysql.sql', scratch: temporaryDirectory(t) })
  await pool.query('DROP TABLE holdfast_tokens; DROP PROCEDURE holdfast_guard')
  await pool.query(readFileSync(script, 'utf8'))
  await pool.query(`BEGIN; CALL holdfast_guard('orders', ${recordedToken}); COMMIT`)
  const [[table]] = await pool.query('SHOW CREATE TABLE holdfast_tokens')
  const [[procedure]] = await pool.query('SHOW CREATE PROCEDURE holdfast_guard')
  const [rows] = await pool.query('SELECT * FROM holdfast_tokens')
  const inserts = rows.map((row) => `INSERT INTO holdfast_tokens VALUES ('${Object.values(row).join("', '")}')`)
  return [table?.['Create Table'], procedure?.['Create Procedure'], ...inserts].join(';\n')
}
