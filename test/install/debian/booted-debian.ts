// Boots a copy of the minimal Debian system in a container, with a real systemd and only a loopback network.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { basename } from 'node:path'
import type { Test } from 'tap'
import { endWithTest } from '../../support/processes/end-with-test.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { childOf, cleanEnvironment, hostShell, installed, shellThrough } from '../shell.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import type { Shell } from '../shell.ts'

/** Returns a root shell in the container. Its working directory is /mnt, where `shared` is mounted. */
export async function bootDebian(t: Test, shared: string): Promise<Shell> {
  const directory = temporaryDirectory(t)
  await hostShell(`cp -a '${installed.debian}/.' '${directory}'`)
  const flags = [
    ...['--boot', '--quiet', '--console=passive', `--directory=${directory}`, `--machine=${basename(directory)}`],
    ...['--private-network', `--bind-ro=${shared}:/mnt`],
    // These flags let it boot on a host that does not run systemd.
    ...['--register=no', '--keep-unit', '--link-journal=no'],
  ]
  // Mount a private /run, so that nothing is left in the host's.
  const boot = ['--mount', 'sh', '-ec', 'mount -t tmpfs tmpfs /run; exec systemd-nspawn "$@"', 'sh', ...flags]
  const machine = spawn('unshare', boot, { stdio: ['ignore', 'ignore', 'inherit'] })
  const ended = once(machine, 'exit')
  endWithTest(machine, 'SIGTERM')
  t.teardown(async () => {
    machine.kill('SIGTERM')
    await ended
  })
  const systemd = await childOf(machine.pid, /^systemd$/)
  const shell = shellThrough('nsenter', '--all', `--target=${systemd}`, ...cleanEnvironment, 'env', '--chdir=/mnt')
  await until('Debian has booted', () => shell('systemctl is-active multi-user.target'))
  return shell
}
