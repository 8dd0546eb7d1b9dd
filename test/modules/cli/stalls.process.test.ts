// Tests that a supervisor holds no lock without running its command, when its log reader or its own main thread stalls.
import { execFileSync } from 'node:child_process'
import { closeSync, constants, openSync, readSync, writeFileSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { TestCluster } from '../../../src/testing/index.ts'
import { environmentFor, isFree, program, RunningProcess, start } from '../../support/processes/command-line.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { concurrent } from './lock-loss.ts'

const cluster = await TestCluster.start({ nodes: 1 })
t.teardown(() => cluster.stop())
const here = environmentFor(...cluster.endpoints)
const untilFree = (lock: string) => until(`${lock} is free`, () => isFree(here.HOLDFAST_ENDPOINTS, lock), 200)
const idle = ['--', 'sh', '-c', 'echo begun; exec sleep 600']
t.jobs = 3

/** Starts `holdfast` with a full pipe as its stderr. `read` empties the pipe, and throws if it is empty. */
function startWithFullStderr(t: Test, args: readonly string[]) {
  const path = join(temporaryDirectory(t), 'pipe')
  execFileSync('mkfifo', [path])
  const ours = openSync(path, constants.O_RDWR | constants.O_NONBLOCK)
  const theirs = openSync(path, 'w')
  const buffer = Buffer.alloc(4 * 1024 * 1024)
  writeSync(ours, buffer)
  const child = spawnForTest(process.execPath, [program, ...args], {
    cwd: temporaryDirectory(t),
    env: { ...process.env, ...here },
    stdio: ['ignore', 'pipe', theirs],
    detached: true,
  })
  closeSync(theirs)
  t.teardown(() => {
    child.kill('SIGKILL')
    closeSync(ours)
  })
  return { supervisor: new RunningProcess(child), read: () => buffer.toString('utf8', 0, readSync(ours, buffer)) }
}

for (const [lock, ...args] of [
  ['leader', 'elect', 'leader'],
  ['job', 'schedule', 'job', '@daily', '--catch-up', '48h', '--drain', '100ms'],
  ['group/partitions/0', 'work', 'group', '-n', '1'],
] as const)
  t.test(`${args[0]} starts its command, releases its lock and ends while stderr is full`, concurrent(), async (t) => {
    const { supervisor } = startWithFullStderr(t, [...args, '--ttl', '10m', ...idle])
    await supervisor.waitForOutput('begun')
    supervisor.signal('SIGTERM')
    await untilFree(lock)
    t.has(await supervisor.ended, { signal: 'SIGTERM' })
  })

t.test('run releases its lock while stderr is full, and keeps its messages for the reader', concurrent(), async (t) => {
  const script = 'trap "" TERM; sleep 600 & echo begun; exit 7'
  const flags = ['--ttl', '10m', '--linger', '0', '--grace', '0']
  const { supervisor, read } = startWithFullStderr(t, ['run', 'slow', ...flags, '--', 'sh', '-c', script])
  await supervisor.waitForOutput('begun')
  await untilFree('slow')
  await until('the second message arrives', async () => read().includes('sent SIGKILL to leftover processes'))
  t.has(await supervisor.ended, { code: 7 })
})

t.test('a worker that fails while stderr is full keeps its last message and its exit code', concurrent(), async (t) => {
  const command = ['--', 'sh', '-c', 'echo begun; rmdir "$(pwd)"; false']
  const { supervisor, read } = startWithFullStderr(t, ['work', 'failing', '-n', '1', '--ttl', '10m', ...command])
  await supervisor.waitForOutput('begun')
  await untilFree('failing/partitions/0')
  await until('the message arrives', async () => read().includes('working directory'))
  t.has(await supervisor.ended, { code: 126 })
})

for (const [lock, ...args] of [
  ['hung', 'run', 'hung'],
  ['hung/partitions/0', 'work', 'hung', '-n', '1'],
] as const)
  t.test(`the lock of ${args[0]} expires if its main thread hangs`, concurrent(), async (t) => {
    const preload = join(temporaryDirectory(t), 'hang.cjs')
    writeFileSync(preload, `process.on('SIGUSR2', () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0))`)
    const env = { ...here, NODE_OPTIONS: `${here.NODE_OPTIONS} --require="${preload}"` }
    const supervisor = start(t, [...args, '--ttl', '6s', '--grace', '0', ...idle], env)
    await supervisor.waitForOutput('begun')
    supervisor.signal('SIGUSR2')
    await t.resolves(untilFree(lock))
  })
