// The Linux namespaces that contain a Kubernetes cluster and every command that a test runs against it. They end with the
// test's process, however that ends. See isolate.sh.
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Test } from 'tap'
import { root } from '../../../support/checkout.ts'
import { spawnForTest } from '../../../support/processes/end-with-test.ts'
import { temporaryDirectory } from '../../../support/temporary-directory.ts'
import { childOf, installed, shellThrough } from '../shell.ts'
import type { Shell } from '../shell.ts'

export const sourceDirectory = join(root, 'test/integrations/install/kubernetes')

export class Namespaces {
  /** The working directory of all commands. It is in memory, and this process reaches its files with `pathOf`. */
  readonly directory: string
  readonly shell: Shell
  /** The first process, as this process sees it. */
  readonly pid: number
  readonly #enter: readonly string[]

  private constructor(directory: string, pid: number) {
    const path = [
      `${directory}/bin`,
      ...[`${installed.kubernetes}/bin`, `${installed.helm}/bin`, `${installed.containerd}/usr/bin`],
      ...[dirname(process.execPath), '/usr/sbin', '/usr/bin'],
    ]
    const variables = [`HOME=${directory}`, `TMPDIR=${directory}/tmp`, `KUBECONFIG=${directory}/kubeconfig`]
    this.directory = directory
    this.pid = pid
    this.#enter = [
      ...['nsenter', '--net', '--mount', '--pid', '--uts', '--ipc', `--target=${pid}`],
      ...['env', '-i', `--chdir=${directory}`, `PATH=${path.join(':')}`, ...variables],
    ]
    this.shell = shellThrough(...this.#enter)
  }

  static async create(t: Test): Promise<Namespaces> {
    const directory = temporaryDirectory(t)
    const flags = ['--net', '--pid', '--uts', '--ipc', '--mount-proc', '--kill-child']
    const keeper = spawnForTest('unshare', [...flags, `${sourceDirectory}/isolate.sh`, directory], {
      stdio: ['pipe', 2, 2],
    })
    const ended = once(keeper, 'exit')
    t.teardown(async () => {
      keeper.stdin?.end()
      await ended
    })
    const namespaces = new Namespaces(directory, await childOf(keeper.pid, /^tini$/))
    await namespaces.shell('mkdir bin logs tmp')
    return namespaces
  }

  /** Returns the path at which this process finds a file of the working directory. */
  pathOf(file: string): string {
    return join(`/proc/${this.pid}/root`, this.directory, file)
  }

  /** Starts a command in the background. Its output is appended to the log with this name. */
  start(name: string, command: readonly string[]): ChildProcess {
    const log = openSync(this.pathOf(`logs/${name}.log`), 'a')
    const child = spawnForTest('env', [...this.#enter, ...command], { stdio: ['ignore', log, log] })
    closeSync(log)
    return child
  }

  logOf(name: string): string {
    return readFileSync(this.pathOf(`logs/${name}.log`), 'utf8')
  }
}
