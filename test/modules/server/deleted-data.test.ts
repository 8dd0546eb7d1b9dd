// Tests the marker of deleted data on real files. system/cluster/deleted-data.process.test.ts tests it with a running node.
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { handleDeletion, rejectMarker } from '../../../src/server/deleted-data.ts'
import { readConfig } from '../../../src/server/config.ts'

const deletion = { database: 'log', finding: 'the log was deleted' } as const
const configOf = (data: string) => readConfig(['--id', 'n1', '--members', 'n1=127.0.0.1:7201', '--data', data], {})

t.test('a node that is stopping leaves no marker', async (t) => {
  const data = join(t.testdir(), 'data')
  t.match(handleDeletion(configOf(data), deletion, { isStopping: true }), { code: 'damaged' })
  t.notOk(existsSync(data))
})

t.test('a marker has no effect once the data has been copied back beside it', async (t) => {
  const config = configOf(join(t.testdir(), 'data'))
  handleDeletion(config, deletion, { isStopping: false })
  t.throws(() => rejectMarker(config), { name: 'DamagedError' })
  writeFileSync(join(config.dataDirectory, 'log/CURRENT'), '')
  t.doesNotThrow(() => rejectMarker(config))
})

t.test('a partly deleted log gets no marker, which would advise deleting the rest', async (t) => {
  const config = configOf(join(t.testdir(), 'data'))
  mkdirSync(join(config.dataDirectory, 'log'), { recursive: true })
  writeFileSync(join(config.dataDirectory, 'log/000005.ldb'), '')
  handleDeletion(config, deletion, { isStopping: false })
  t.notOk(existsSync(join(config.dataDirectory, 'log/DELETED')))
})

t.test('a node says so if it cannot leave its marker', async (t) => {
  const config = configOf(join(t.testdir({ file: '' }), 'file/data'))
  t.match(handleDeletion(config, deletion, { isStopping: false }).advice, /No marker could be left \(ENOTDIR/)
})
