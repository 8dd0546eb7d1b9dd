// Conventions that the linter cannot check.
import t from 'tap'
import { spawnSync } from 'node:child_process'
import { statSync } from 'node:fs'
import { join, posix } from 'node:path'
import { root } from '../support/compiled.ts'
import { read, sourcesIn } from './sources.ts'

t.test('every source file starts with a comment on its purpose', async (t) => {
  const missing = sourcesIn('src').filter((file) => !/^(#!.*\n)?\/(\/|\*\*) \S/.test(read(file)))
  t.same(missing, [])
})

t.test('every module is listed in ARCHITECTURE.md, and every file of src/raft in its README', async (t) => {
  const architecture = read('ARCHITECTURE.md')
  const modules = new Set(sourcesIn('src').map((file) => file.split('/', 2).join('/')))
  t.same(
    [...modules].filter((module) => !architecture.includes(`| \`${module}\` `)),
    [],
  )
  const chapters = read('src/raft/README.md')
  t.same(
    sourcesIn('src/raft').filter((file) => !chapters.includes(`\`${posix.basename(file)}\``)),
    [],
  )
})

t.test('no file names a package registry or a directory of a particular machine', async (t) => {
  const words = [/registry\.npmjs/, /\/(home|root|work)\//, /\/Users\//]
  const files = spawnSync('git', ['ls-files', '-co', '--exclude-standard'], { cwd: root, encoding: 'utf8' }).stdout
  const offenders = files
    .split('\n')
    .filter((file) => file !== '' && file !== 'package-lock.json' && file !== 'test/repo/tidy.test.ts')
    .filter((file) => statSync(join(root, file)).isFile() && words.some((word) => word.test(read(file))))
  t.same(offenders, [])
})
