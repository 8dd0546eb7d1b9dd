// Tests that the recorded guard tables and fence directories of every release keep their tokens. No release is compiled.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import {
  fileTokens,
  guardedRead,
  guardedReplace,
  guardedTransaction,
  installPostgresGuard,
} from '../../../src/guard/index.ts'
import { releases } from '../../support/releases/builds.ts'
import { root } from '../../support/checkout.ts'
import { startMysql } from './mysql-server.ts'
import { startPostgres } from '../../support/stores/postgres-server.ts'
import { extractGuards, hasMysqlAndNfs, recordedToken as token } from './recordings.ts'

t.setTimeout(600_000)

const stale = { code: 'token_stale', details: { highest: token } }
const postgres = await (await startPostgres(t)).connect()
const mysql = (await startMysql(t, 'mariadb')).pool(t, { multipleStatements: true, connectionLimit: 1 })

async function testPostgres(t: Test, dump: string): Promise<void> {
  const pass = (given: number): Promise<unknown> =>
    guardedTransaction(postgres, { resource: 'orders', token: given }, (transaction) => transaction.query('SELECT'))
  await postgres.query('DROP SCHEMA public CASCADE; CREATE SCHEMA public')
  await postgres.query(`${readFileSync(dump, 'utf8')}; RESET ALL`)
  await t.rejects(pass(token - 1), stale, 'a former holder is rejected before the guard is upgraded')
  await t.resolves(pass(token))

  await installPostgresGuard(postgres)
  await t.rejects(pass(token - 1), stale, 'a former holder is rejected afterwards')
  await t.resolves(pass(token))
  t.same((await postgres.query('TABLE accounts')).rows, [{ id: 1, balance: 100, fencing_token: String(token) }])
  await t.rejects(postgres.query(`UPDATE accounts SET fencing_token = ${token - 1}`), { code: 'LK412' })
  await t.rejects(postgres.query('UPDATE accounts SET balance = 0'), { code: 'LK400' })
  await t.resolves(postgres.query(`UPDATE accounts SET balance = 0, fencing_token = ${token}`))
  await t.rejects(postgres.query('DROP TABLE holdfast_tokens'), { code: '2BP01' })
}

async function testMysql(t: Test, dump: string): Promise<void> {
  const pass = (given: number): Promise<unknown> =>
    mysql.query(`BEGIN; CALL holdfast_guard('orders', ${given}); COMMIT`).finally(() => mysql.query('ROLLBACK'))
  await mysql.query('DROP TABLE IF EXISTS holdfast_tokens; DROP PROCEDURE IF EXISTS holdfast_guard')
  await mysql.query(readFileSync(dump, 'utf8'))
  await mysql.query(readFileSync(join(root, 'guards/mysql.sql'), 'utf8'))
  await t.rejects(pass(token - 1), { message: /LK412/ })
  await t.resolves(pass(token))
}

async function testFile(t: Test, path: string): Promise<void> {
  await t.rejects(guardedReplace({ path, token: token - 1 }, 'stale'), stale)
  t.equal(String(await guardedRead({ path, token })), 'recorded')
  await guardedReplace({ path, token: token + 1 }, 'current')
  await t.rejects(guardedRead({ path, token }), { code: 'token_stale' })
  t.equal(readFileSync(path, 'utf8'), 'current')
}

async function testFileTokens(t: Test, folder: string): Promise<void> {
  const verdict = await fileTokens({ folder }).admit({ resource: 'orders', token: token - 1 })
  t.same(verdict, { kind: 'stale', highest: token })
}

for (const release of releases) {
  await t.test(release.version, async (t) => {
    const directory = extractGuards(t, release)
    await t.test('the guard tables in PostgreSQL', (t) => testPostgres(t, join(directory, 'postgres.sql')))
    await t.test('a fence directory', (t) => testFile(t, join(directory, 'local')))
    await t.test('the directory of fileTokens', (t) => testFileTokens(t, join(directory, 'tokens')))
    if (!hasMysqlAndNfs(release)) return
    await t.test('the guard table in MariaDB', (t) => testMysql(t, join(directory, 'mysql.sql')))
    await t.test('a fence directory of the protocol for NFS', (t) => testFile(t, join(directory, 'nfs')))
  })
}
