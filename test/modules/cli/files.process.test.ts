// Tests the commands that write and verify files. Every symbolic link is private, so that a fault cannot damage /dev.
import { execFileSync } from 'node:child_process'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import t from 'tap'
import { replaceFile } from '../../../src/cli/common/files.ts'
import { hashBackup } from '../../../src/storage/backup-reader.ts'
import { environmentFor, holdfast } from '../../support/processes/command-line.ts'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

t.setTimeout(120_000)

const env = environmentFor((await ProcessCluster.start(t, 1)).node('n1').url)
const directory = temporaryDirectory(t)
let links = 0

function linkTo(target: string): string {
  const link = join(directory, `link-${++links}`)
  fs.symlinkSync(target, link)
  return link
}

t.test('a backup goes to the file behind a chain of links, whether or not that file exists', async (t) => {
  const file = join(directory, 'today.backup')
  const link = linkTo(linkTo('today.backup'))
  for (const exists of [false, true]) {
    if (exists) fs.writeFileSync(file, 'the previous backup')
    const { out } = await holdfast(t, ['backup', link, '--json'], env)
    t.ok(fs.lstatSync(link).isSymbolicLink())
    t.has(JSON.parse(out), { file: link, sha256: await hashBackup(file) })
  }
})

t.test('a backup fails if its link leads to a missing directory, such as that of an unmounted disk', async (t) => {
  t.match(await holdfast(t, ['backup', linkTo('unmounted/today.backup')], env), { code: 118, err: /unmounted/ })
})

t.test('a new key or certificate goes to the file behind a link', async (t) => {
  replaceFile(linkTo('n1.key'), 0o600, () => 'text')
  t.equal(fs.readFileSync(join(directory, 'n1.key'), 'utf8'), 'text')
})

t.test('a link to a pipe or a file descriptor is rejected', async (t) => {
  execFileSync('mkfifo', [join(directory, 'pipe')])
  const descriptor = fs.openSync(join(directory, 'redirected'), 'w')
  t.teardown(() => fs.closeSync(descriptor))
  for (const target of ['pipe', `/proc/${process.pid}/fd/${descriptor}`]) {
    t.match(await holdfast(t, ['backup', linkTo(target)], env), { code: 112, err: /Specify a regular file/ })
    t.throws(() => replaceFile(linkTo(target), 0o600, () => 'text'), /not a regular file/)
  }
})

t.test('verify-backup recognizes a compressed file', async (t) => {
  const file = join(directory, 'compressed.backup')
  fs.writeFileSync(file, gzipSync('a backup'))
  t.match(await holdfast(t, ['verify-backup', file], env), { code: 118, err: /compressed with gzip; decompress it/ })
})
