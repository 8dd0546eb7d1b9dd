// Tests the CLI as PID 1 of a real PID namespace, and under the entry point of the container image.
import { execFile, spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { root } from '../../support/checkout.ts'
import { freePort, ProcessCluster } from '../../support/processes/process-cluster.ts'
import { program } from '../../support/processes/command-line.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

const namespace = ['--map-root-user', '--pid', '--fork', '--kill-child', '--mount-proc']
const skip = spawnSync('unshare', [...namespace, 'true']).status === 0 ? false : 'this system has no user namespaces'
const { url } = (await ProcessCluster.start(t, 1)).node('n1')

function asFirstProcess(words: readonly string[]): Promise<{ code: number | null; out: string; err: string }> {
  const options = { env: { ...process.env, HOLDFAST_ENDPOINTS: url }, timeout: 60_000, killSignal: 'SIGKILL' } as const
  return new Promise((resolve) => {
    const child = execFile('unshare', [...namespace, ...words], options, (_, out, err) =>
      resolve({ code: child.exitCode, out, err }),
    )
  })
}

/** Starts five processes whose parent exits first, and waits until each has exited. */
const orphans = `for n in 1 2 3 4 5; do
  pid=$(sh -c 'sleep 0.05 >/dev/null & echo $!')
  while grep -qs '^State:.[^Z]' /proc/$pid/status; do sleep 0.02; done
  pids="$pids $pid"
done`

t.test('under the entry point of the image, the orphans of a command are reaped', { skip }, async (t) => {
  const dockerfile = readFileSync(join(root, 'Dockerfile'), 'utf8')
  const entrypoint: string[] = JSON.parse(/^ENTRYPOINT (.*)/m.exec(dockerfile)?.[1] ?? '')
  const holdfast = entrypoint.flatMap((word) => (word === 'holdfast' ? [process.execPath, program] : [word]))
  const untilReaped = 'for pid in $pids; do while [ -e /proc/$pid ]; do sleep 0.02; done; done; exit 7'
  t.same(await asFirstProcess([...holdfast, 'run', 'a', '--', 'sh', '-c', `${orphans}; ${untilReaped}`]), {
    code: 7,
    out: '',
    err: '',
  })
})

t.test('as PID 1, run says once that it cannot reap orphans, and only if there are any', { skip }, async (t) => {
  const run = (script: string) => asFirstProcess([process.execPath, program, 'run', 'b', '--', 'sh', '-c', script])
  t.match(await run(orphans), { code: 0, err: /^holdfast: [^\n]*zombie[^\n]*--init[^\n]*\n$/ })
  t.same(await run('sleep 0.05'), { code: 0, out: '', err: '' })
})

t.test('as PID 1, a SIGTERM that arrives while modules are loading is not lost', { skip }, async (t) => {
  const folder = temporaryDirectory(t)
  const preload = join(folder, 'signal.cjs')
  writeFileSync(
    preload,
    `const load = require.extensions['.js']
    let isSent = false
    require.extensions['.js'] = (module, file) => {
      if (!isSent && file.includes('/node_modules/fastify/')) isSent = process.kill(1, 'SIGTERM')
      load(module, file)
    }`,
  )
  const node = ['--id', 'a', '--members', `a=127.0.0.1:${await freePort()}`, '--http', `127.0.0.1:${await freePort()}`]
  const serve = [process.execPath, '--require', preload, program, 'serve', ...node, '--data', join(folder, 'data')]
  const { code, err } = await asFirstProcess(serve)
  t.ok(code === 0 || code === 143, `an orderly stop, or the default action: ${code} ${err}`)
})

t.test('as PID 1, a command without a handler of its own ends at SIGTERM', { skip }, async (t) => {
  const preload = join(temporaryDirectory(t), 'signal.cjs')
  writeFileSync(
    preload,
    `require('node:diagnostics_channel').subscribe('net.client.socket', () => process.kill(1, 'SIGTERM'))`,
  )
  const ls = ['ls', '--timeout', '20s', '--endpoints', `127.0.0.1:${await freePort()}`]
  t.match(await asFirstProcess([process.execPath, '--require', preload, program, ...ls]), { code: 143 })
})
