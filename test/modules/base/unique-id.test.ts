import t from 'tap'
import { spawnSync } from 'node:child_process'
import crypto from 'node:crypto'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { fromRoot, root } from '../../support/checkout.ts'
import { uniqueId } from '../../../src/base/unique-id.ts'

t.test('ids are long, and none is repeated', async (t) => {
  const ids = Array.from({ length: 10_000 }, uniqueId)
  t.equal(new Set(ids).size, ids.length)
  t.ok(ids.every((id) => /^[0-9a-f]{32}$/.test(id)))
})

t.test('two copies of a process whose random generators are equal make different ids', async (t) => {
  const { randomUUID } = crypto
  const become = (generator: () => string): void => {
    Object.assign(crypto, { randomUUID: generator })
    syncBuiltinESMExports()
  }
  t.teardown(() => become(randomUUID))
  become(() => 'the same in both')
  t.not(uniqueId(), uniqueId())
})

t.test('random bytes are not kept for a later tick, where they could be part of a snapshot', async (t) => {
  const { readSync } = fs
  const become = (read: unknown): void => {
    Object.assign(fs, { readSync: read })
    syncBuiltinESMExports()
  }
  t.teardown(() => become(readSync))
  uniqueId()
  await new Promise((resolve) => setImmediate(resolve))
  become((_file: number, bytes: Buffer) => bytes.fill(0xab).length)
  const id = uniqueId()
  become(readSync)
  t.equal(id, 'ab'.repeat(16))
  await new Promise((resolve) => setImmediate(resolve))
})

t.test('a process that may not read /dev/urandom still gets ids', async (t) => {
  const module = fromRoot('src/base/unique-id.ts')
  const script = `import { uniqueId } from '${module}'; console.log(uniqueId(), uniqueId())`
  const flags = ['--permission', `--allow-fs-read=${root}*`, '--input-type=module', '-e', script]
  const { stdout, stderr } = spawnSync(process.execPath, flags, { encoding: 'utf8', env: {} })
  const [first = '', second = ''] = stdout.trim().split(' ')
  t.match(first, /^[0-9a-f-]{36}$/, stderr)
  t.not(first, second)
})
