// Tests `holdfast file` on a local disk. file-command.release.test.ts has the rarer cases, and test/guards-real has the
// tests with stalled holders and on NFS.
import { chmodSync, existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t from 'tap'
import { holdfast } from '../support/processes/command-line.ts'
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

t.test('update warns if it empties a file, but not if the file was empty', async (t) => {
  const path = fileWith(t, 'before')
  t.match(await holdfast(t, updateWith(path, 'true'), token7), { code: 0, err: /is now empty/ })
  t.equal(readFileSync(path, 'utf8'), '')
  t.match(await holdfast(t, updateWith(path, 'true'), token7), { code: 0, err: /^$/ })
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
