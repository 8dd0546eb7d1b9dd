// Tests `holdfast file` with unusual commands and paths, with signals, under real locks, and with a file that needs
// 3 GB in the temporary directory.
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { guardedRead } from '../../../src/guard/index.ts'
import { environmentFor, holdfast, program, RunningProcess, start } from '../../support/processes/command-line.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { fileWith, token7, updateWith } from './file-fixtures.ts'

t.setTimeout(600_000)

/** Writes a part of its output, and waits until its parent has gone or stops it. */
const unfinished = 'echo partial; echo started >&2; while echo more; do sleep 0.1; done'

t.test('read tells a missing file from an empty one, and update creates it', async (t) => {
  const path = join(temporaryDirectory(t), 'file')
  t.match(await holdfast(t, ['file', 'read', path], token7), { code: 121, err: /file does not exist\n$/ })
  t.match(await holdfast(t, updateWith(path, 'cat'), token7), { code: 0 })
  t.match(await holdfast(t, ['file', 'read', path], token7), { code: 0, out: /^$/ })
  t.match(await holdfast(t, ['file', 'read', join(`${path}-directory`, 'file')], token7), { code: 118, err: /ENOENT/ })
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
  t.match(readdirSync(`${path}.fence`).toSorted(), [/^token-/, /^turn-/, /^write-/])
  update.signal('SIGKILL')
  await update.ended
  t.equal(String(await guardedRead({ path, token: 7 })), 'before')
  t.same(readdirSync(`${path}.fence`), ['token-0000000000000007'])
})

t.test('under holdfast run, an exclusive lock can write, and a shared lock can only read', async (t) => {
  const env = environmentFor((await ProcessCluster.start(t, 1)).node('n1').url)
  const path = fileWith(t, 'before')
  const run = (flags: readonly string[], args: readonly string[]) =>
    holdfast(t, ['run', ...flags, 'file', '--', process.execPath, program, ...args], env)
  t.match(await run(['--shared'], ['file', 'read', path]), { code: 0, out: 'before' })
  t.match(await run(['--shared'], updateWith(path, 'printf shared')), { code: 112, err: /a shared lock cannot write/ })
  t.match(await run([], updateWith(path, 'cat; printf ,after')), { code: 0 })
  t.equal(readFileSync(path, 'utf8'), 'before,after')
})

t.test('a waiting update names the turn that it waits for, ends at a signal, and proceeds after a crash', async (t) => {
  const path = fileWith(t, 'before')
  const running = start(t, updateWith(path, unfinished), token7)
  await running.waitForError('started')
  const stopped = start(t, updateWith(path, 'echo stopped'), token7)
  const waiting = start(t, updateWith(path, 'cat; printf ,after'), token7)
  for (const update of [stopped, waiting]) await update.waitForError('file.fence/turn-0000000000000007-')
  stopped.signal('SIGTERM')
  t.match(await stopped.ended, { signal: 'SIGTERM' })
  running.signal('SIGKILL')
  t.match(await waiting.ended, { code: 0 })
  t.equal(readFileSync(path, 'utf8'), 'before,after')
  t.same(readdirSync(`${path}.fence`), ['token-0000000000000007'])
})

t.test("another machine's turn blocks only its own token, until that is stale", async (t) => {
  const path = fileWith(t, 'before')
  await guardedRead({ path, token: 7 })
  writeFileSync(`${path}.fence/turn-0000000000000007-00-00.1`, '')
  const waiting = start(t, updateWith(path, 'printf former'), token7)
  await waiting.waitForError('waiting for another update')
  t.match(await holdfast(t, updateWith(path, 'printf successor'), { HOLDFAST_TOKEN: '8' }), { code: 0 })
  t.match(await waiting.ended, { code: 114 })
  t.equal(readFileSync(path, 'utf8'), 'successor')
})

t.test('a file of 3 GB is updated and read with less than 200 MB of memory', async (t) => {
  const directory = temporaryDirectory(t)
  const [path = '', preload = '', peak = ''] = ['file', 'preload.cjs', 'peak'].map((name) => join(directory, name))
  writeFileSync(path, '')
  truncateSync(path, 3e9)
  const report = `require('fs').writeFileSync(${JSON.stringify(peak)}, String(process.resourceUsage().maxRSS))`
  writeFileSync(preload, `process.on('exit', () => ${report})`)
  const run = async (words: string): Promise<string> => {
    const script = `"$0" --require "$1" "$2" file ${words}`
    const env = { ...process.env, HOLDFAST_TOKEN: '1' }
    const child = spawnForTest('sh', ['-c', script, process.execPath, preload, program, path], { env })
    const { code, out, err } = await new RunningProcess(child).ended
    t.equal(code, 0, err)
    const peakBytes = Number(readFileSync(peak, 'utf8')) * 1024
    t.ok(peakBytes < 200e6, `${words}: ${peakBytes} bytes`)
    return out
  }
  await run(`update "$3" -- sh -c 'cat; printf x'`)
  t.equal(statSync(path).size, 3e9 + 1)
  t.equal(Number(await run('read "$3" | wc -c')), 3e9 + 1)
})
