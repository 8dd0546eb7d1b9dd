import { chmodSync, mkdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { keepDataPrivate } from '../../../src/storage/private-directory.ts'

t.test('data from an earlier release becomes private, but a directory with other files keeps its mode', async (t) => {
  const data = () => ({ log: {}, state: {}, founding: '' })
  const base = t.testdir({ dedicated: data(), home: { ...data(), 'notes.txt': '' } })
  const modeOf = (path: string): string => (statSync(join(base, path)).mode & 0o777).toString(8)
  for (const name of ['dedicated', 'home']) {
    for (const entry of ['', ...Object.keys(data())]) chmodSync(join(base, name, entry), 0o755)
    keepDataPrivate(join(base, name), (message) => t.fail(message))
    t.same(
      Object.keys(data()).map((entry) => modeOf(`${name}/${entry}`)),
      ['700', '700', '600'],
    )
  }
  t.same([modeOf('dedicated'), modeOf('home')], ['700', '755'])
  mkdirSync(join(base, 'new'))
  writeFileSync(join(base, 'new/file'), '')
  t.same([modeOf('new'), modeOf('new/file')], ['700', '600'])
})
