// Conventions for every file that git tracks or would add.
import t from 'tap'
import { execFileSync } from 'node:child_process'
import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../support/checkout.ts'
import { read } from '../support/sources.ts'

const skip = existsSync(join(root, '.git')) ? false : 'it needs a git repository'

t.test('no file names a package registry or a directory of a particular machine', { skip }, async (t) => {
  const words = [/registry\.npmjs/, /\/(home|root|work)\//, /\/Users\//]
  const files = execFileSync('git', ['ls-files', '-co', '--exclude-standard'], { cwd: root, encoding: 'utf8' })
  const offenders = files
    .split('\n')
    .filter((file) => file !== '' && file !== 'package-lock.json' && file !== 'test/repo/tracked-files.process.test.ts')
    .filter((file) => statSync(join(root, file)).isFile() && words.some((word) => word.test(read(file))))
  t.same(offenders, [])
})

t.test('core.autocrlf changes the line endings of no file', { skip }, async (t) => {
  const git = (args: string[]) => execFileSync('git', args, { cwd: root, encoding: 'utf8' })
  const converted = git(['ls-files', '--eol'])
    .split('\n')
    .filter((line) => line !== '' && !line.includes('attr/-text'))
  t.same(converted, [])
  const checkedOut = git(['-c', 'core.autocrlf=true', 'cat-file', '--filters', ':cluster.sh'])
  t.notMatch(checkedOut, /\r/)
})
