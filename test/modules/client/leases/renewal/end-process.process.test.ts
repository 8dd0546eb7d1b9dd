import t from 'tap'
import type { Test } from 'tap'
import { spawnSync } from 'node:child_process'
import { fromRoot } from '../../../../support/checkout.ts'

/** A program whose main thread is busy for 20 CPU seconds while a worker thread kills the process. */
const program = `
import { Worker } from 'node:worker_threads'
const thread = "import('${fromRoot('src/client/leases/renewal/process-bindings.ts')}').then(({ endProcess }) => endProcess())"
new Worker(thread, { eval: true })
setTimeout(() => {
  while (process.cpuUsage().user < 20e6);
  console.log('still alive as', process.pid)
}, 10)
`

function run(t: Test, before: readonly string[]) {
  const parts = [...before, process.execPath, '--input-type=module', '-e', program]
  return spawnSync('env', parts, { encoding: 'utf8', cwd: t.testdir() })
}

t.test('a thread ends its process while the main thread is busy', async (t) => {
  t.match(run(t, []), { signal: 'SIGKILL', stdout: '' })
})

const inContainer = ['unshare', '--map-root-user', '--pid', '--fork', '--mount-proc']
const canUnshare = spawnSync(inContainer[0] ?? '', [...inContainer.slice(1), 'true']).status === 0

t.test(
  'a thread also ends a process that is PID 1 of a container and ignores SIGKILL',
  { skip: canUnshare ? false : 'this system has no user namespaces' },
  async (t) => {
    const { status, stdout, signal } = run(t, inContainer)
    t.equal(stdout, '')
    t.ok(signal === 'SIGTRAP' || status === 128 + 5, `${signal} ${status}`)
  },
)
