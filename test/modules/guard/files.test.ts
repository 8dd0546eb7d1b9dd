import t from 'tap'
import { chmodSync, mkdirSync, readFileSync, readdirSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { fromRoot } from '../../support/checkout.ts'
import { fileTokens, guardedRead, guardedReplace } from '../../../src/guard/index.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { keepsHighestTokens } from './tokens-conformance.ts'

t.test('fileTokens remembers the highest token of each resource', (t) =>
  keepsHighestTokens(t, fileTokens({ folder: temporaryDirectory(t) }), 15),
)

t.test('the same or a later holder may replace a file, and a former one is rejected', async (t) => {
  const path = join(temporaryDirectory(t), 'file')
  await guardedReplace({ path, token: 33 }, 'first')
  t.equal(readFileSync(path, 'utf8'), 'first')
  await guardedReplace({ path, token: 34 }, new Uint8Array([104, 105]))
  await guardedReplace({ path, token: 34 }, 'again')
  await t.rejects(guardedReplace({ path, token: 33 }, 'late'), {
    code: 'token_stale',
    details: { token: 33, highest: 34 },
  })
  t.equal(readFileSync(path, 'utf8'), 'again')
  t.same(readdirSync(`${path}.fence`), ['token-0000000000000034'], 'nothing else is left behind')
})

t.test('once a holder has read a file, a former one can no longer write it', async (t) => {
  const path = join(temporaryDirectory(t), 'file')
  t.equal(await guardedRead({ path, token: 33 }), null)
  await guardedReplace({ path, token: 33 }, 'balance 1')
  t.equal(String(await guardedRead({ path, token: 34 })), 'balance 1')
  await t.rejects(guardedReplace({ path, token: 33 }, 'balance 2'), { code: 'token_stale' })
  await t.rejects(guardedRead({ path, token: 33 }), { code: 'token_stale' })
})

t.test('a file keeps its permissions, and all its names share one guard', async (t) => {
  const folder = temporaryDirectory(t)
  const path = join(folder, 'file')
  writeFileSync(path, 'before')
  chmodSync(path, 0o640)
  symlinkSync(path, join(folder, 'link'))
  await guardedReplace({ path: join(folder, 'link'), token: 34 }, 'after')
  t.equal(statSync(path).mode & 0o777, 0o640)
  t.equal(readFileSync(path, 'utf8'), 'after')
  await t.rejects(guardedReplace({ path: join(folder, '.', 'file'), token: 33 }, 'late'), { code: 'token_stale' })
})

t.test('in a sticky directory like /tmp, the fence directory is not world-writable', async (t) => {
  const folder = temporaryDirectory(t)
  chmodSync(folder, 0o1777)
  await guardedReplace({ path: join(folder, 'file'), token: 34 }, 'x')
  t.equal(statSync(join(folder, 'file.fence')).mode & 0o002, 0, 'nobody else may write there')
})

t.test('a write through a link to a missing file creates that file', async (t) => {
  const folder = temporaryDirectory(t)
  mkdirSync(join(folder, 'data'))
  symlinkSync(join('data', 'file'), join(folder, 'link'))
  symlinkSync('link', join(folder, 'link to it'))
  await guardedReplace({ path: join(folder, 'link to it'), token: 34 }, 'first')
  t.equal(readFileSync(join(folder, 'data', 'file'), 'utf8'), 'first')
  await t.rejects(guardedReplace({ path: join(folder, 'link'), token: 33 }, 'late'), { code: 'token_stale' })
})

t.test('a write that fails leaves no attempt behind, and throws the error of the file system', async (t) => {
  const folder = temporaryDirectory(t)
  const path = join(folder, 'folder')
  mkdirSync(path)
  await t.rejects(guardedReplace({ path, token: 33 }, 'text'), { code: 'EISDIR' })
  t.same(readdirSync(`${path}.fence`), ['token-0000000000000033'])
  await t.rejects(guardedReplace({ path: join(folder, 'none', 'file'), token: 33 }, 'text'), { code: 'ENOENT' })
  rmSync(join(folder, 'none'), { force: true })
  await t.rejects(guardedReplace({ path, token: 0 }, 'text'), { code: 'invalid_token' })
})

t.test('if many processes write at once, with pauses and kills, none writes after a higher token', async (t) => {
  const path = join(temporaryDirectory(t), 'file')
  const writer = fromRoot('test/modules/guard/file-writer.ts')
  const writers = Array.from({ length: 4 }, () => {
    const child = spawnForTest(process.execPath, [writer, path], { stdio: ['pipe', 'pipe', 'inherit'] })
    t.teardown(() => child.kill('SIGKILL'))
    // Ignore EPIPE: one writer is killed while the test still writes to its stdin.
    child.stdin.on('error', () => {})
    return child
  })
  const said: string[] = []
  const ended = writers.map(async ({ stdout }) => {
    for await (const line of createInterface({ input: stdout })) said.push(line)
  })
  const count = 120
  for (let n = 0; n < count; n++) {
    const token = ((n * 37) % count) + 1
    writers[n % writers.length]?.stdin.write(`${token}\n`)
  }
  writers[0]?.kill('SIGSTOP')
  await until(() => said.length > 20)
  writers[0]?.kill('SIGCONT')
  writers[1]?.kill('SIGSTOP')
  await until(() => said.length > 40)
  writers[1]?.kill('SIGCONT')
  writers[2]?.kill('SIGKILL')
  for (const { stdin } of writers) stdin.end()
  await Promise.all(ended)

  const landed = readFileSync(path, 'utf8').split(' ').map(Number)
  t.same(
    landed,
    landed.toSorted((one, other) => one - other),
    'each read what the one before it had written',
  )
  for (const line of said.filter((one) => one.startsWith('written'))) {
    t.ok(landed.includes(Number(line.split(' ')[1])), line)
  }
  const last = landed.at(-1) ?? 0
  if (last > 1) await t.rejects(guardedReplace({ path, token: last - 1 }, 'late'), { code: 'token_stale' })
})

async function until(isSo: () => boolean): Promise<void> {
  while (!isSo()) await new Promise((resolve) => setTimeout(resolve, 5))
}
