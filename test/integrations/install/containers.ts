// Simulates a container engine for Compose. Each container runs the image's program with the Dockerfile's user and
// environment, as PID 1 in its own namespaces, and can write only to its volumes. All share an isolated network, so they
// use their real ports and host names.
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Test } from 'tap'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { imageSettings } from './dockerfile.ts'
import { childOf, cleanEnvironment, hostShell, installed, shellThrough } from './shell.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import type { Shell } from './shell.ts'

const [user, group] = imageSettings.User.split(':')

export interface ContainerOptions {
  /** The container's host name. */
  readonly host: string
  readonly variables: Readonly<Record<string, string>>
  /** `source` is relative to the network's directory, and is created if it is missing. */
  readonly mounts: readonly { readonly source: string; readonly target: string }[]
}

export interface Container {
  readonly shell: Shell
  /** Returns the exit code. */
  stop(signal: 'SIGTERM' | 'SIGKILL'): Promise<unknown>
}

export class ContainerNetwork {
  readonly directory: string
  /** A shell on the containers' network, with `holdfast` and Compose in its PATH. */
  readonly shell: Shell
  readonly #t: Test
  readonly #enter: readonly string[]
  /** The IP address of each host, which also names its network namespace. */
  readonly #ips = new Map<string, string>()

  private constructor(t: Test, directory: string, pid: number | undefined) {
    const path = [`${directory}/bin`, `${installed.compose}/bin`, dirname(process.execPath), '/usr/sbin', '/usr/bin']
    const environment = ['env', '-i', `--chdir=${directory}`, `HOME=${directory}`, `PATH=${path.join(':')}`]
    this.directory = directory
    this.#t = t
    this.#enter = ['nsenter', '--net', '--mount', `--target=${pid}`, ...environment]
    this.shell = shellThrough(...this.#enter)
  }

  static async create(t: Test): Promise<ContainerNetwork> {
    const directory = temporaryDirectory(t)
    writeFileSync(join(directory, 'hosts'), '127.0.0.1 localhost\n')
    await hostShell(`node scripts/pack/copy-program.mjs '${directory}/program'; cp -rL deploy compose.yaml '${directory}'
      mkdir '${directory}/bin'; ln -s ../program/build/bundled/cli/main.js '${directory}/bin/holdfast'`)
    const setup = `mount -t tmpfs tmpfs /run; mount --bind '${directory}/hosts' /etc/hosts; ip link set lo up
      ip link add switch up type bridge; ip address add 192.0.2.254/24 dev switch; exec sleep infinity`
    const keeper = spawnForTest('unshare', ['--net', '--mount', 'sh', '-ec', setup], { stdio: ['ignore', 2, 2] })
    t.teardown(() => void keeper.kill('SIGKILL'))
    await until('the network is there', async () => readFileSync(`/proc/${keeper.pid}/comm`, 'utf8') === 'sleep\n')
    return new ContainerNetwork(t, directory, keeper.pid)
  }

  /** Runs a server on the containers' network until the test ends. */
  serve(command: readonly string[], errors: 'ignore' | 'inherit' = 'ignore'): ChildProcess {
    const child = spawnForTest('env', [...this.#enter, ...command], { stdio: ['ignore', 'ignore', errors] })
    const ended = once(child, 'exit')
    this.#t.teardown(async () => {
      child.kill('SIGKILL')
      await ended
    })
    return child
  }

  async start(setup: ContainerOptions): Promise<Container> {
    const ip = this.#ips.get(setup.host) ?? (await this.#connect(setup.host))
    for (const { source } of setup.mounts) await this.shell(`install -d -o ${user} -g ${group} '${source}'`)
    const inside = commandToEnter(ip, setup)
    const child = this.serve([...inside, ...imageSettings.Entrypoint, ...imageSettings.Cmd], 'inherit')
    const exited = once(child, 'exit').then(([code]) => code)
    const firstProcess = await childOf(await childOf(child.pid, /^bwrap$/), /./)
    return {
      shell: shellThrough(...this.#enter, ...inside),
      stop: (signal) => {
        if (child.exitCode === null) process.kill(firstProcess, signal)
        return exited
      },
    }
  }

  async #connect(host: string): Promise<string> {
    const number = this.#ips.size + 1
    const ip = `192.0.2.${number}`
    appendFileSync(join(this.directory, 'hosts'), `${ip} ${host}\n`)
    this.#ips.set(host, ip)
    await this.shell(`flock netns.lock ip netns add ${ip}
      ip link add port${number} up master switch type veth peer name eth0 netns /run/netns/${ip}
      ip -n ${ip} address add ${ip}/24 dev eth0
      ip -n ${ip} link set eth0 up; ip -n ${ip} link set lo up`)
    return ip
  }
}

function commandToEnter(ip: string, { variables, mounts }: ContainerOptions): readonly string[] {
  const system = ['/usr', '/lib', '/lib64', '/etc/hosts'].flatMap((path) => ['--ro-bind-try', path, path])
  // Create the parent directories explicitly, because those that bubblewrap creates implicitly are inaccessible to the
  // user.
  const above = ['/etc', '/opt', ...mounts.map(({ target }) => dirname(target))].flatMap((path) => ['--dir', path])
  return [
    // Bubblewrap drops the capability to kill another user's process, so an outer PID namespace lets the kernel do it.
    ...['unshare', '--pid', '--mount-proc', '--kill-child'],
    ...['nsenter', `--net=/run/netns/${ip}`, 'bwrap', '--unshare-pid', '--as-pid-1'],
    ...[...above, ...system, '--proc', '/proc', '--dev', '/dev', '--ro-bind', 'program', '/opt/holdfast'],
    ...['--tmpfs', '/usr/local/bin', '--ro-bind', process.execPath, '/usr/local/bin/node'],
    ...['--symlink', '/opt/holdfast/build/bundled/cli/main.js', '/usr/local/bin/holdfast'],
    ...mounts.flatMap(({ source, target }) => ['--bind', source, target]),
    ...['--remount-ro', '/', 'setpriv', `--reuid=${user}`, `--regid=${group}`, '--clear-groups'],
    ...[...cleanEnvironment, ...imageSettings.Env, ...Object.entries(variables).map((pair) => pair.join('='))],
  ]
}
