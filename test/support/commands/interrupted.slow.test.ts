// Checks that interrupted developer commands remove their temporary files, for each signal.
import t from 'tap'
import { once } from 'node:events'
import { mkdirSync, readdirSync, watch } from 'node:fs'
import { join } from 'node:path'
import { spawnForTest } from '../processes/end-with-test.ts'
import { fromRoot } from '../checkout.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

const commands = [
  { name: 'fuzz:disk', program: 'test/search/fuzz-disk/main.ts' },
  { name: 'chaos', program: 'test/search/chaos/main.ts' },
]

for (const { name, program } of commands) {
  for (const signal of ['SIGINT', 'SIGHUP'] as const) {
    t.test(`${name} cleans up when it is ended by ${signal}`, async (t) => {
      const directory = temporaryDirectory(t)
      const temporary = join(directory, 'temporary')
      mkdirSync(temporary)
      const watcher = watch(temporary)
      const script = fromRoot(program)
      const env = { ...process.env, TMPDIR: temporary }
      const child = spawnForTest(process.execPath, [script], { cwd: directory, env, stdio: 'ignore' })
      t.teardown(() => child.kill('SIGKILL'))
      await once(watcher, 'change')
      watcher.close()
      child.kill(signal)
      t.same(await once(child, 'close'), [1, null])
      t.same(readdirSync(temporary), [])
    })
  }
}
