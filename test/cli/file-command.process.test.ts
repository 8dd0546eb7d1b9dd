// Tests `holdfast file` on a local disk. test/guards-real has its tests with stalled holders and on NFS.
import { execFileSync } from 'node:child_process'
import { chmodSync, existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { guardedRead } from '../../src/guard/index.ts'
import { holdfast, start } from '../support/processes/command-line.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'

t.setTimeout(120_000)

function fileWith(t: Test, content: string | Buffer): string {
  const path = join(temporaryDirectory(t), 'file')
  writeFileSync(path, content)
  return path
}

const updateWith = (path: string, script: string): string[] => ['file', 'update', path, '--', 'sh', '-c', script]
const token7 = { HOLDFAST_TOKEN: '7' }
/** Writes a part of its output, and waits until its parent has gone or stops it. */
const unfinished = 'echo partial; echo started >&2; while echo more; do sleep 0.1; done'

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

t.test('read tells a missing file from an empty one, and update creates it', async (t) => {
  const path = join(temporaryDirectory(t), 'file')
  t.match(await holdfast(t, ['file', 'read', path], token7), { code: 121, err: /file does not exist\n$/ })
  t.match(await holdfast(t, updateWith(path, 'cat'), token7), { code: 0 })
  t.match(await holdfast(t, ['file', 'read', path], token7), { code: 0, out: /^$/ })
  t.match(await holdfast(t, ['file', 'read', join(`${path}-directory`, 'file')], token7), { code: 118, err: /ENOENT/ })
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

t.test('the command can open /dev/stdout, and also runs without a usable temporary directory', async (t) => {
  const path = fileWith(t, 'before')
  const TMPDIR = temporaryDirectory(t)
  const reopening = updateWith(path, 'cat > /dev/stdout; printf ,after > /dev/stdout; true')
  t.match(await holdfast(t, reopening, { ...token7, TMPDIR }), { code: 0, err: /^$/ })
  t.equal(readFileSync(path, 'utf8'), 'before,after')
  t.same(readdirSync(TMPDIR), [])
  t.match(await holdfast(t, updateWith(path, 'printf last'), { ...token7, TMPDIR: path }), { code: 0 })
  t.equal(readFileSync(path, 'utf8'), 'last')
})

t.test('a command that edits the file in place does not get it emptied', async (t) => {
  const path = fileWith(t, 'before')
  const { code, err } = await holdfast(t, updateWith(path, `printf ,after >> '${path}'`), token7)
  t.equal(code, 118)
  t.match(err, /changed while the command ran/)
  t.equal(readFileSync(path, 'utf8'), 'before,after')
  t.same(readdirSync(`${path}.fence`), ['token-0000000000000007'])
})

t.test('update waits for the output of a background process only if the command succeeds', async (t) => {
  const path = fileWith(t, 'before')
  const background = '(while echo more; do sleep 0.1; done) &'
  t.match(await holdfast(t, updateWith(path, `${background} exit 3`), token7), { code: 3 })
  t.equal(readFileSync(path, 'utf8'), 'before')
  const afterExit = '(while kill -0 $$ 2>/dev/null; do sleep 0.1; done; printf ,late) & cat'
  t.match(await holdfast(t, updateWith(path, afterExit), token7), { code: 0 })
  t.equal(readFileSync(path, 'utf8'), 'before,late')
})

t.test('a path that is not a regular file is rejected before anything is created', async (t) => {
  const directory = temporaryDirectory(t)
  const pipe = join(directory, 'pipe')
  execFileSync('mkfifo', [pipe])
  t.match(await holdfast(t, updateWith(pipe, 'true'), token7), { code: 118, err: /not a regular file/ })
  t.match(await holdfast(t, ['file', 'read', pipe], token7), { code: 118, err: /not a regular file/ })
  t.same(readdirSync(directory), ['pipe'])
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

t.test('a missing or invalid token is a usage error that names its source', async (t) => {
  const read = ['file', 'read', fileWith(t, '')]
  t.match(await holdfast(t, read, { HOLDFAST_TOKEN: '' }), { code: 112, err: /holdfast run.*--token/ })
  t.match(await holdfast(t, read, { HOLDFAST_TOKEN: '7 8' }), { code: 112, err: /HOLDFAST_TOKEN is not/ })
  t.match(await holdfast(t, [...read, '--token', '9007199254740992']), { code: 112, err: /--token/ })
})

t.test('SIGTERM abandons an update, even if the command then exits with 0', async (t) => {
  const path = fileWith(t, 'before')
  const update = start(t, updateWith(path, `trap 'exit 0' TERM; ${unfinished}`), token7)
  await update.waitForError('started')
  update.signal('SIGTERM')
  t.match(await update.ended, { signal: 'SIGTERM' })
  t.equal(readFileSync(path, 'utf8'), 'before')
  t.same(readdirSync(`${path}.fence`), ['token-0000000000000007'])
})

t.test('the next call removes the output of a killed update, but not that of a running one', async (t) => {
  const path = fileWith(t, 'before')
  const update = start(t, updateWith(path, unfinished), token7)
  await update.waitForError('started')
  await guardedRead({ path, token: 7 })
  t.equal(readdirSync(`${path}.fence`).length, 2)
  update.signal('SIGKILL')
  await update.ended
  t.equal(String(await guardedRead({ path, token: 7 })), 'before')
  t.same(readdirSync(`${path}.fence`), ['token-0000000000000007'])
})

t.test('a shared lock reads with its reading token, and cannot write with either token', async (t) => {
  const path = fileWith(t, 'before')
  const shared = { HOLDFAST_TOKEN: '9', HOLDFAST_READING_TOKEN: '8' }
  t.match(await holdfast(t, ['file', 'read', path], shared), { code: 0, out: 'before' })
  t.match(await holdfast(t, updateWith(path, 'true'), shared), { code: 112, err: /a shared lock cannot write/ })
  t.match(await holdfast(t, ['file', 'update', '--token', '9', path, '--', 'true'], shared), { code: 112 })
  t.same(readdirSync(`${path}.fence`), ['token-0000000000000008'])
})
