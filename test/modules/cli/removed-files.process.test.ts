// Tests `holdfast schedule` and `work` after a deployment has removed their runtime or their working directory.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { TestCluster } from '../../../src/testing/index.ts'
import { environmentFor, holdfast, start } from '../../support/processes/command-line.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

const cluster = await TestCluster.start({ nodes: 1 })
t.teardown(() => cluster.stop())
const here = environmentFor(...cluster.endpoints)

/** Returns an environment in which `holdfast` first runs this code. */
function withPreload(t: Test, code: string): Record<string, string> {
  const preload = join(temporaryDirectory(t), 'preload.cjs')
  writeFileSync(preload, code)
  return { ...here, NODE_OPTIONS: `${here.NODE_OPTIONS} --require="${preload}"` }
}

/** Returns an environment in which this script replaces Node.js for the watchdogs. `$0` is the script. */
function withRuntime(t: Test, script: string): Record<string, string> {
  const runtime = join(temporaryDirectory(t), 'node')
  writeFileSync(runtime, `#!/bin/sh\n${script}\nexec "${process.execPath}" "$@"\n`, { mode: 0o755 })
  return withPreload(t, `process.execPath = ${JSON.stringify(runtime)}`)
}

t.test('a scheduler whose Node.js has been removed exits, and its run loses no attempt', async (t) => {
  const args = ['schedule', 'job', '@daily', '--catch-up', '48h', '--', 'true']
  t.match(await holdfast(t, args, withRuntime(t, 'rm "$0"')), { code: 126, err: /ENOENT\. Start holdfast again\n$/ })
  t.match((await holdfast(t, ['runs', 'job', '--failures'], here)).out, /not counted/)
})

t.test('a worker outlasts a watchdog that is killed at its start, but exits if the program is broken', async (t) => {
  const script = 'echo >>"$0.starts"; case $(wc -l <"$0.starts") in 2) kill -KILL $$ ;; 4) exit 1 ;; esac'
  const args = ['work', 'broken', '-n', '1', '--retry-delay', '1ms', '--', 'echo', 'ran']
  t.match(await holdfast(t, args, withRuntime(t, script)), { code: 126, out: 'ran\n', err: /SIGKILL.*with code 1/s })
})

t.test('a removed working directory ends a worker only if its command fails', async (t) => {
  const startIn = (group: string, script: string) => {
    const directory = temporaryDirectory(t)
    const command = ['sh', '-c', `rm -rf "$0"; mkdir "$0"; ${script}`, directory]
    const env = withPreload(t, `process.chdir(${JSON.stringify(directory)})`)
    return start(t, ['work', group, '-n', '1', '--retry-delay', '1ms', '--', ...command], env)
  }
  t.match(await startIn('relative', './job.sh').ended, { code: 126, err: /code 127.*directory has been removed/ })
  const absolute = startIn('absolute', 'echo ran')
  await absolute.waitForOutput('ran\nran')
  absolute.signal('SIGTERM')
  t.has(await absolute.ended, { signal: 'SIGTERM' })
})
