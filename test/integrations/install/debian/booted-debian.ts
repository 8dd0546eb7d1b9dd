// Boots a copy of the minimal Debian system in a container, with a real systemd and a private network.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import type { Test } from 'tap'
import { endWithTest } from '../../../support/processes/end-with-test.ts'
import { until } from '../../../support/processes/process-cluster.ts'
import { childOf, cleanEnvironment, hostShell, installed, shellThrough } from '../shell.ts'
import { temporaryDirectory } from '../../../support/temporary-directory.ts'
import type { Shell } from '../shell.ts'

export interface Machine {
  /** A root shell in the container. Its working directory is /mnt, where the shared directory is mounted. */
  readonly shell: Shell
  /** The PID of its systemd, as seen from outside. */
  readonly pid: number
}

/**
 * Creates a cgroup below this process's own, in each hierarchy that systemd uses to track processes. Machines in one
 * cgroup would share the cgroups of their units, and see each other's processes in them.
 */
async function createCgroups(name: string): Promise<readonly string[]> {
  const own = readFileSync('/proc/self/cgroup', 'utf8')
  const hierarchies = [
    { filter: '-t cgroup2', path: /^0::(.*)/m.exec(own)?.[1] },
    { filter: '-t cgroup -O name=systemd', path: /:name=systemd:(.*)/.exec(own)?.[1] },
  ]
  const cgroups: string[] = []
  for (const { filter, path } of hierarchies) {
    const mountPoint = await hostShell(`findmnt --first-only --noheadings --output TARGET ${filter} || true`)
    if (path !== undefined && mountPoint !== '') cgroups.push(join(mountPoint, path, name))
  }
  for (const cgroup of cgroups) mkdirSync(cgroup)
  return cgroups
}

export async function bootDebian(t: Test, shared: string): Promise<Machine> {
  const directory = temporaryDirectory(t)
  await hostShell(`cp -a '${installed.debian}/.' '${directory}'`)
  const flags = [
    ...['--boot', '--quiet', '--console=passive', `--directory=${directory}`, `--machine=${basename(directory)}`],
    ...['--private-network', `--bind-ro=${shared}:/mnt`],
    // These flags let it boot on a host that does not run systemd.
    ...['--register=no', '--keep-unit', '--link-journal=no'],
  ]
  const cgroups = await createCgroups(basename(directory))
  const enter = cgroups.map((cgroup) => `echo $$ >'${cgroup}/cgroup.procs'; `).join('')
  // Mount a private /run, so that nothing is left in the host's.
  const boot = ['--mount', 'sh', '-ec', `${enter}mount -t tmpfs tmpfs /run; exec systemd-nspawn "$@"`, 'sh', ...flags]
  const machine = spawn('unshare', boot, { stdio: ['ignore', 'ignore', 'inherit'] })
  const ended = once(machine, 'exit')
  endWithTest(machine, 'SIGTERM')
  t.teardown(async () => {
    machine.kill('SIGTERM')
    await ended
    for (const cgroup of cgroups) await hostShell(`find '${cgroup}' -depth -type d -delete`)
  })
  const systemd = await childOf(machine.pid, /^systemd$/)
  const shell = shellThrough('nsenter', '--all', `--target=${systemd}`, ...cleanEnvironment, 'env', '--chdir=/mnt')
  await until('Debian has booted', () => shell('systemctl is-active multi-user.target'))
  return { shell, pid: systemd }
}

/** Connects the hosts to a switch in the workstation, and lets the workstation log in to them as root. */
export async function connect(workstation: Machine, hosts: ReadonlyMap<string, Machine>): Promise<void> {
  const names = [...hosts.keys()]
  const ipOf = (name: string): string => `192.0.2.${names.indexOf(name) + 1}`
  // Debian resolves a host's own name to 127.0.1.1.
  const hostsFile = (own?: string): string =>
    names.map((name) => `${name === own ? '127.0.1.1' : ipOf(name)} ${name}`).join('\n')
  const ip = ({ pid }: Machine): string => `nsenter --net --target=${pid} ip`
  await hostShell(`${ip(workstation)} link add switch up type bridge
    ${ip(workstation)} address add 192.0.2.254/24 dev switch`)
  const publicKey = await workstation.shell(`echo '${hostsFile()}' >>/etc/hosts
    ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519
    echo 'StrictHostKeyChecking accept-new' >~/.ssh/config
    cat ~/.ssh/id_ed25519.pub`)
  for (const [name, host] of hosts) {
    await hostShell(`${ip(workstation)} link add up master switch type veth peer name eth0 netns ${host.pid}
      ${ip(host)} address add ${ipOf(name)}/24 dev eth0
      ${ip(host)} link set eth0 up`)
    await host.shell(`echo '${hostsFile(name)}' >>/etc/hosts; echo '${publicKey}' >~/.ssh/authorized_keys`)
  }
}
