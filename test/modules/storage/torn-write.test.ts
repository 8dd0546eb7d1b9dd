// Tells a write that a power cut has torn from damage, in the write-ahead log of a real LevelDB database.
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Level } from 'level'
import t from 'tap'
import type { Test } from 'tap'
import { findTornWrites } from '../../../src/storage/torn-write.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

const sectorBytes = 512

/** Returns a closed database whose log has a short record and then one of several sectors. */
async function databaseWithLog(t: Test) {
  const directory = join(temporaryDirectory(t), 'database')
  const database = new Level(directory)
  await database.put('first', 'a'.repeat(100))
  await database.put('last', 'b'.repeat(4 * sectorBytes))
  await database.close()
  const name = readdirSync(directory).find((file) => file.endsWith('.log')) ?? ''
  const path = join(directory, name)
  return { directory, name, path, log: readFileSync(path) }
}

t.test('a last record that turns into zeros at a sector is torn, and that outlives its file', async (t) => {
  const { directory, name, path, log } = await databaseWithLog(t)
  t.same(await findTornWrites(directory), [])
  writeFileSync(path, log.fill(0, 2 * sectorBytes))
  t.same(await findTornWrites(directory), [name])
  t.same(await findTornWrites(directory), [name])
  rmSync(path)
  t.same(await findTornWrites(directory), [name])
})

t.test('a torn write does not excuse zeros within a record, or a damaged record before it', async (t) => {
  const { directory, path, log } = await databaseWithLog(t)
  writeFileSync(path, Buffer.from(log).fill(0, 2 * sectorBytes, 3 * sectorBytes))
  t.same(await findTornWrites(directory), [])
  writeFileSync(
    path,
    Buffer.from(log)
      .fill('x', 50, 51)
      .fill(0, 2 * sectorBytes),
  )
  t.same(await findTornWrites(directory), [])
})
