// Runs a test program in User-mode Linux, which needs no privileges. The guest has no network outside itself, and sees
// the host's files read-only. guest-init.sh starts its NFS server and clients.
import { spawn } from 'node:child_process'
import type { ChildProcess, ChildProcessByStdio } from 'node:child_process'
import { readFileSync, existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import type { Test } from 'tap'
import { build, fromRoot, root } from '../../../support/checkout.ts'
import { exitOf } from '../../../support/processes/command-line.ts'
import { whenTestIsGone } from '../../../support/processes/end-with-test.ts'
import { temporaryDirectory } from '../../../support/temporary-directory.ts'

/** The Debian packages that scripts/test/suites.mjs unpacks. */
const packages = join(root, 'node_modules/.cache/holdfast-nfs')

/** `name` is a tap program in this directory. Its failure fails the test, and shows its output. */
export async function runInGuest(t: Test, name: string, args: readonly string[] = []): Promise<void> {
  const exchange = temporaryDirectory(t)
  const patterns = join(root, 'scripts/test/exact-patterns.mjs')
  const command = [process.execPath, '--import', patterns, fromRoot(`test/integrations/stores/nfs/${name}.ts`), ...args]
  // The build tools are slow in the guest, and esbuild can crash there.
  build()
  const guest = startGuest(exchange, ['env', `TEST_BUILT_CHECKOUT=${root}`, ...command])
  t.teardown(() => void guest.kill('SIGKILL'))
  let consoleText = ''
  for (const stream of [guest.stdout, guest.stderr])
    stream.on('data', (text: Buffer) => (consoleText += text.toString()))
  await exitOf(guest)

  const [status, output] = ['status', 'output'].map((file) => {
    const path = join(exchange, file)
    return existsSync(path) ? readFileSync(path, 'utf8') : ''
  })
  t.equal(status, '0\n', `${name} passes in the guest`, { output, console: consoleText })
  t.match(output, /^# \{ total: (\d+), pass: \1 \}$/m)
}

/** Boots a guest that runs `command`, and sees the directory `exchange` as /run/exchange. */
export function startGuest(
  exchange: string,
  command: readonly string[],
): ChildProcessByStdio<null, Readable, Readable> {
  writeFileSync(join(exchange, 'command'), command.map((word) => `'${word.replaceAll("'", `'\\''`)}'`).join(' '))
  const kernelArguments = [
    ...['mem=1024M', `uml_dir=${exchange}`, 'con=null', 'con0=null,fd:1', 'quiet'],
    ...['rootfstype=hostfs', 'rootflags=/', 'ro', `init=${join(root, 'test/integrations/stores/nfs/guest-init.sh')}`],
    ...[`PACKAGES=${packages}`, `EXCHANGE=${exchange}`],
  ]
  const guest = spawn(join(packages, 'usr/bin/linux.uml'), kernelArguments, {
    env: { ...process.env, TMPDIR: exchange },
    stdio: ['ignore', 'pipe', 'pipe'],
    // The kernel signals its whole process group when it halts.
    detached: true,
  })
  endGroupWithTest(guest)
  return guest
}

/**
 * A guest consists of several processes of the host. The others outlive a kernel that is killed, so its whole process
 * group is killed when the test or the kernel is gone.
 */
function endGroupWithTest(kernel: ChildProcess): void {
  if (kernel.pid === undefined) return
  const watcher = whenTestIsGone(`kill -s KILL -- -${kernel.pid}`)
  // The watcher runs its command when its input ends.
  kernel.once('exit', () => watcher.stdin?.end())
}
