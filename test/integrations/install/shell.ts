// Shell helpers and tool paths for the installation tests.
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../support/checkout.ts'
import { until } from '../../support/processes/process-cluster.ts'

/** The tools that the `debian` and `install` suites install. */
export const installed = {
  compose: join(root, 'node_modules/.cache/holdfast-deploy'),
  containerd: join(root, 'node_modules/.cache/holdfast-containerd'),
  debian: join(root, 'node_modules/.cache/holdfast-bookworm'),
  helm: join(root, 'node_modules/.cache/holdfast-helm'),
  kubernetes: join(root, 'node_modules/.cache/holdfast-kubernetes'),
  node: join(root, 'node_modules/.cache/holdfast-node/26'),
}

/** Runs commands and returns what they print. Rejects at the first that fails. */
export type Shell = (commands: string) => Promise<string>

/** Returns a shell that runs under the wrapper command `through`, such as `nsenter`. */
export function shellThrough(...through: readonly string[]): Shell {
  return (commands) =>
    new Promise((resolve, reject) => {
      const words = [...through, 'bash', '--norc', '-eo', 'pipefail', '-c', commands]
      execFile('env', words, { cwd: root, maxBuffer: 2 ** 26 }, (error, stdout, stderr) => {
        if (error === null) resolve(stdout.trim())
        else reject(new Error(`${commands}\nended with ${error.code}:\n${stdout}${stderr}`))
      }).stdin?.end()
    })
}

export const hostShell = shellThrough()

/** Waits until the process has a child with a matching name, and returns the child's PID. */
export function childOf(pid: number | undefined, name: RegExp): Promise<number> {
  return until(`${name.source} runs`, async () => {
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim().split(' ').map(Number)
    return children.find((child) => name.test(readFileSync(`/proc/${child}/comm`, 'utf8').trim())) ?? null
  })
}

export const cleanEnvironment = ['env', '-i', 'PATH=/usr/local/bin:/usr/sbin:/usr/bin', 'LANG=C.UTF-8']
