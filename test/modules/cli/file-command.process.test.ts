// Tests `holdfast file` on a local disk. file-command.release.test.ts has the rarer cases, and test/integrations/stores has the
// tests with stalled holders and on NFS.
import { chmodSync, existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t from 'tap'
import { holdfast, program } from '../../support/processes/command-line.ts'
import { fileWith, token7, updateWith } from './file-fixtures.ts'

t.setTimeout(120_000)

t.test('update passes the bytes of the file through a command, and keeps its permissions', async (t) => {
  const content = Buffer.from(Array.from({ length: 700_000 }, (_, n) => n % 251))
  const path = fileWith(t, content)
  chmodSync(path, 0o640)
  t.match(await holdfast(t, updateWith(path, 'cat /dev/stdin; printf end'), token7), { code: 0, out: /^$/, err: /^$/ })
  t.ok(readFileSync(path).equals(Buffer.concat([content, Buffer.from('end')])))
  t.equal(statSync(path).mode & 0o777, 0o640)
  t.match(await holdfast(t, updateWith(path, 'echo unread'), token7), { code: 0 })
  t.match(await holdfast(t, ['file', 'read', path], token7), { code: 0, out: /^unread\n$/ })
  t.same(readdirSync(`${path}.fence`), ['token-0000000000000007'])
})

t.test('a command that fails, is killed or does not exist leaves the file alone', async (t) => {
  const path = fileWith(t, 'before')
  t.match(await holdfast(t, updateWith(path, 'echo partial; exit 3'), token7), { code: 3, err: /was not changed/ })
  t.match(await holdfast(t, updateWith(path, 'echo partial; kill -9 $$'), token7), { code: 137 })
  t.match(await holdfast(t, ['file', 'update', path, '--', 'no-such-program'], token7), { code: 127 })
  t.match(await holdfast(t, ['file', 'update', path], token7), { code: 112 })
  t.equal(readFileSync(path, 'utf8'), 'before')
  t.same(readdirSync(`${path}.fence`), ['token-0000000000000007'])
})

t.test('a command that edits the file in place does not get it emptied', async (t) => {
  const path = fileWith(t, 'before')
  const { code, err } = await holdfast(t, updateWith(path, `printf ,after >> '${path}'`), token7)
  t.equal(code, 118)
  t.match(err, /changed while the command ran/)
  t.equal(readFileSync(path, 'utf8'), 'before,after')
  t.same(readdirSync(`${path}.fence`), ['token-0000000000000007'])
})

t.test('under the protocol for NFS, a command that edits or moves the file does not get it emptied', async (t) => {
  const path = fileWith(t, '')
  mkdirSync(`${path}.fence`)
  writeFileSync(`${path}.fence/nfs`, '')
  t.match(await holdfast(t, updateWith(path, 'printf before'), token7), { code: 0, err: /^$/ })
  for (const script of [`printf ,after >> '${path}'`, `mv '${path}' '${path}.old'`]) {
    t.match(await holdfast(t, updateWith(path, script), token7), { code: 118, err: /changed while the command ran/ })
    t.equal(readFileSync(path, 'utf8'), 'before,after')
  }
})

t.test('a command that prints nothing empties a file only with --allow-empty', async (t) => {
  const path = fileWith(t, 'before')
  t.match(await holdfast(t, updateWith(path, 'true'), token7), { code: 118, err: /printed nothing.*--allow-empty/ })
  t.equal(readFileSync(path, 'utf8'), 'before')
  t.match(await holdfast(t, ['file', 'update', '--allow-empty', path, '--', 'true'], token7), { code: 0, err: /^$/ })
  t.equal(readFileSync(path, 'utf8'), '')
  t.match(await holdfast(t, updateWith(path, 'true'), token7), { code: 0, err: /^$/ }, 'an empty file may stay empty')
})

t.test('parallel updates with one token take turns', async (t) => {
  const path = fileWith(t, '')
  const names = ['a', 'b', 'c', 'd']
  const updates = names.map((name) => holdfast(t, updateWith(path, `cat; sleep 0.3; echo ${name}`), token7))
  t.match(await Promise.all(updates), Array(names.length).fill({ code: 0 }))
  t.same(readFileSync(path, 'utf8').trimEnd().split('\n').toSorted(), names)
  t.same(readdirSync(`${path}.fence`), ['token-0000000000000007'])
})

t.test('an update that runs inside another update of the file is rejected, and a read is not', async (t) => {
  const path = fileWith(t, 'before')
  const file = `'${process.execPath}' '${program}' file`
  const script = `${file} read '${path}' && ${file} update '${path}' -- echo inner`
  t.match(await holdfast(t, updateWith(path, script), token7), { code: 118, err: /runs inside another update/ })
  t.equal(readFileSync(path, 'utf8'), 'before')
})

t.test('an unsafe file system needs --allow-unsafe-file-system', async (t) => {
  const path = fileWith(t, 'before')
  const preload = join(dirname(path), 'fuse.cjs')
  writeFileSync(preload, "require('node:fs').promises.statfs = async () => ({ type: 0x65735546n })")
  const env = { ...token7, NODE_OPTIONS: `--require ${preload}` }
  const flag = '--allow-unsafe-file-system'
  t.match(await holdfast(t, updateWith(path, 'echo after'), env), { code: 118, err: new RegExp(`on FUSE.*${flag}`) })
  t.match(await holdfast(t, ['file', 'update', flag, path, '--', 'echo', 'after'], env), { code: 0, err: /^$/ })
  t.match(await holdfast(t, ['file', 'read', flag, path], env), { code: 0, out: /^after\n$/ })
})

t.test('a stale token neither reads nor starts the command, and --token overrides the environment', async (t) => {
  const path = fileWith(t, 'before')
  const trace = join(dirname(path), 'ran')
  t.match(await holdfast(t, ['file', 'read', '--token', '8', path], token7), { code: 0, out: 'before' })
  t.match(await holdfast(t, ['file', 'read', path], token7), {
    code: 114,
    out: /^$/,
    err: /token 7 is stale.*8 was seen/,
  })
  t.match(await holdfast(t, updateWith(path, `touch '${trace}'`), token7), { code: 114 })
  t.equal(existsSync(trace), false)
})

t.test('a shared lock reads with its reading token, and cannot write with either token', async (t) => {
  const path = fileWith(t, 'before')
  const shared = { HOLDFAST_TOKEN: '9', HOLDFAST_READING_TOKEN: '8' }
  t.match(await holdfast(t, ['file', 'read', path], shared), { code: 0, out: 'before' })
  t.match(await holdfast(t, updateWith(path, 'true'), shared), { code: 112, err: /a shared lock cannot write/ })
  t.match(await holdfast(t, ['file', 'update', '--token', '9', path, '--', 'true'], shared), { code: 112 })
  t.same(readdirSync(`${path}.fence`), ['token-0000000000000008'])
})
