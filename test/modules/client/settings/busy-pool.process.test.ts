// Tests credential files while the application fills Node's thread pool, whose only thread opens a pipe without a writer.
import { execFileSync } from 'node:child_process'
import t from 'tap'
import { fromRoot } from '../../../support/checkout.ts'

const program = `
  import { open, openSync, rmSync, writeFileSync } from 'node:fs'
  const { fileSource, Reloading } = await import(${JSON.stringify(fromRoot('src/client/settings/credential-files.ts'))})
  const key = new Reloading([fileSource('keyFile', 'key')], ([{ text }]) => text, { warn: console.log })
  let threads = 0
  process.on('worker', () => threads++)
  open('pipe', 'r', () => {})
  for (const text of ['second', 'third']) {
    writeFileSync('key', text)
    await key.reload()
    console.log(key.value)
  }
  rmSync('key')
  await key.reload()
  console.log('threads:', threads)
  openSync('pipe', 'w')`

t.test('a key is reloaded while the pool is full, by one thread that does not keep the process alive', async (t) => {
  const cwd = t.testdir({ key: 'first' })
  execFileSync('mkfifo', ['pipe'], { cwd })
  const options = { cwd, env: { UV_THREADPOOL_SIZE: '1' }, timeout: 20_000 }
  const output = execFileSync(process.execPath, ['--input-type=module', '--eval', program], options)
  t.same(output.toString().trim().split('\n'), [
    'second',
    'third',
    'keyFile: key cannot be read (ENOENT); its previous content stays in use',
    'threads: 1',
  ])
})
