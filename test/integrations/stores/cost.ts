// Measures the guards' overhead by alternating guarded and unguarded writes, one at a time, over loopback. Prints
// medians in microseconds, and their ratios to the first variant. Run it by hand: node test/integrations/stores/cost.ts
import t from 'tap'
import { open, rename } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import {
  fileTokens,
  guardedReplace,
  guardedSet,
  guardedTransaction,
  installPostgresGuard,
  memoryTokens,
  postgresTokens,
  redisTokens,
} from '../../../src/guard/index.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { startPostgres } from '../../support/stores/postgres-server.ts'
import { startRedis } from './redis-server.ts'

type Work = () => Promise<unknown>

/** Ignores the first tenth of the values, which is the warm-up. */
function quartiles(values: readonly number[]): number[] {
  const sorted = values.slice(Math.floor(values.length / 10)).toSorted((one, other) => one - other)
  return [0.25, 0.5, 0.75].map((share) => sorted[Math.floor(sorted.length * share)] ?? NaN)
}

async function compare(what: string, count: number, works: Readonly<Record<string, Work>>): Promise<void> {
  const timesUs = new Map(Object.keys(works).map((name) => [name, new Array<number>()]))
  for (let n = 0; n < count; n++) {
    for (const [name, work] of Object.entries(works)) {
      const begun = process.hrtime.bigint()
      await work()
      timesUs.get(name)?.push(Number(process.hrtime.bigint() - begun) / 1000)
    }
  }
  const [baseline = []] = timesUs.values()
  for (const [name, times] of timesUs) {
    const ratios = times.map((time, n) => time / (baseline[n] ?? NaN))
    const [low, middle, high] = quartiles(ratios).map((ratio) => ratio.toFixed(2))
    t.comment(`${what}: ${name}: ${quartiles(times)[1]?.toFixed(1)} us, ratio ${middle} (${low}-${high})`)
  }
}

t.setTimeout(0)
const fence = { resource: 'cost', token: 34 }
const memory = memoryTokens()
const folder = temporaryDirectory(t)
await compare('door', 20_000, {
  'memory, admit': () => memory.admit(fence),
})

const redis = (await startRedis(t)).connect()
await compare('redis, appendfsync always', 3000, {
  SET: () => redis.set('plain', 'x'),
  guardedSet: () => guardedSet(redis, { ...fence, key: 'guarded', value: 'x' }),
  'redisTokens.admit': () => redisTokens(redis).admit(fence),
})
await redis.config('SET', 'appendfsync', 'no')
await compare('redis, appendfsync no', 3000, {
  SET: () => redis.set('plain', 'x'),
  guardedSet: () => guardedSet(redis, { ...fence, key: 'guarded', value: 'x' }),
  'redisTokens.admit': () => redisTokens(redis).admit(fence),
})

const client = await (await startPostgres(t)).connect()
await installPostgresGuard(client)
await client.query(`CREATE TABLE plain (id int PRIMARY KEY, n int);
  CREATE TABLE guarded (id int PRIMARY KEY, n int);
  CREATE TABLE triggered (id int PRIMARY KEY, n int);
  INSERT INTO plain VALUES (1, 1); INSERT INTO guarded VALUES (1, 1); INSERT INTO triggered VALUES (1, 1);
  SELECT holdfast_guard_table('triggered')`)
await compare('postgres, fsync off', 3000, {
  'plain transaction': async () => {
    await client.query('BEGIN')
    await client.query('UPDATE plain SET n = n + 1 WHERE id = $1', [1])
    await client.query('COMMIT')
  },
  guardedTransaction: () =>
    guardedTransaction(client, fence, () => client.query('UPDATE guarded SET n = n + 1 WHERE id = $1', [1])),
  'plain statement': () => client.query('UPDATE plain SET n = n + 1 WHERE id = $1', [1]),
  'statement on a guarded table': () =>
    client.query('UPDATE triggered SET n = n + 1, fencing_token = $2 WHERE id = $1', [1, 34]),
  'postgresTokens.admit': () => postgresTokens(client).admit(fence),
})

// A table that requires the guard, beside one that does not. Each has its own guard, in a schema of its own.
for (const schema of ['optional', 'required']) {
  await client.query(`CREATE SCHEMA ${schema}; SET search_path TO ${schema}`)
  await installPostgresGuard(client)
  await client.query('CREATE TABLE items (id int PRIMARY KEY, n int) WITH (autovacuum_enabled = off)')
  await client.query('INSERT INTO items SELECT generate_series(1, 100000), 0')
}
await client.query("SELECT holdfast_require_guard('items', 'cost')")
for (const { rows, count } of [
  { rows: 1, count: 3000 },
  { rows: 100_000, count: 30 },
]) {
  const update = async (schema: string): Promise<void> => {
    await client.query('BEGIN')
    await client.query(`SELECT ${schema}.holdfast_guard_transaction('cost', 34, '30s')`)
    await client.query(`UPDATE ${schema}.items SET n = n + 1 WHERE id <= ${rows}`)
    await client.query('COMMIT')
  }
  await compare(`postgres, guarded update of ${rows} rows`, count, {
    'guard optional': () => update('optional'),
    'guard required': () => update('required'),
  })
}

const path = join(folder, 'file')
await compare('file', 300, {
  'write, fsync, rename, fsync': async () => {
    const file = await open(`${path}.new`, 'w')
    await file.writeFile('text')
    await file.sync()
    await file.close()
    await rename(`${path}.new`, path)
    const place = await open(dirname(path), 'r')
    await place.sync()
    await place.close()
  },
  guardedReplace: () => guardedReplace({ path: `${path}-guarded`, token: 34 }, 'text'),
  'fileTokens.admit': () => fileTokens({ folder }).admit(fence),
})
t.end()
