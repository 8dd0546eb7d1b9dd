// Tests `holdfast file` under real locks, and with a file that needs 3 GB in the temporary directory.
import { readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { environmentFor, holdfast, program, RunningProcess } from '../support/processes/command-line.ts'
import { spawnForTest } from '../support/processes/end-with-test.ts'
import { ProcessCluster } from '../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'

t.test('under holdfast run, an exclusive lock can write, and a shared lock can only read', async (t) => {
  const env = environmentFor((await ProcessCluster.start(t, 1)).node('n1').url)
  const path = join(temporaryDirectory(t), 'file')
  writeFileSync(path, 'before')
  const update = (script: string): string[] => ['file', 'update', path, '--', 'sh', '-c', script]
  const run = (flags: readonly string[], args: readonly string[]) =>
    holdfast(t, ['run', ...flags, 'file', '--', process.execPath, program, ...args], env)
  t.match(await run(['--shared'], ['file', 'read', path]), { code: 0, out: 'before' })
  t.match(await run(['--shared'], update('printf shared')), { code: 112, err: /a shared lock cannot write/ })
  t.match(await run([], update('cat; printf ,after')), { code: 0 })
  t.equal(readFileSync(path, 'utf8'), 'before,after')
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
