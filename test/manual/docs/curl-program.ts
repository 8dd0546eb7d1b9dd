// Runs the shell blocks of the HTTP guide, and the example `curl` to which it links. A test replaces only their
// addresses, and the steps of the example.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { root } from '../../support/checkout.ts'
import { printedCode } from '../../support/docs/printed.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

export const page = 'docs/guides/http.md'

/** If there are fewer endpoints than printed nodes, they are used again. */
export function withEndpoints(program: string, endpoints: readonly string[]): string {
  const endpointOf = (_: string, node: string): string => endpoints[(Number(node) - 1) % endpoints.length] ?? ''
  return program.replaceAll(/http:\/\/127\.0\.0\.1:710(\d)/g, endpointOf)
}

export function blockBelow(heading: string, endpoints: readonly string[]): string {
  return withEndpoints(printedCode({ page, heading, language: 'sh' }), endpoints)
}

export function curlProgram(endpoints: readonly string[]): string {
  const example = readFileSync(join(root, 'examples/curl/start.sh'), 'utf8')
  return `unset HOLDFAST_ENDPOINTS\n${withEndpoints(example, endpoints)}`
}

/** Returns the example, with these commands as its steps instead of its own. */
export function programWith(endpoints: readonly string[], steps: readonly string[]): string {
  return programEndingWith(endpoints, steps.map((step) => `step ${step}`).join('\n'))
}

/** Returns the example, with these lines instead of its steps. */
export function programEndingWith(endpoints: readonly string[], lines: string): string {
  const program = curlProgram(endpoints)
  const stepsAt = program.indexOf('\nstep echo')
  if (stepsAt === -1) throw new Error('the example has no steps')
  return `${program.slice(0, stepsAt)}\n${lines}\n`
}

/** A step that prints `started`, and runs until the test calls `endStep`. */
export const openStep = `sh -c 'echo started; read -r _'`

export function startScript(t: Test, script: string, env: Readonly<Record<string, string>> = {}) {
  const child = spawnForTest('bash', ['-c', script], { cwd: temporaryDirectory(t), env: { ...process.env, ...env } })
  t.teardown(() => void child.kill('SIGKILL'))
  const output = { out: '', err: '' }
  child.stdout.on('data', (text: Buffer) => (output.out += text.toString()))
  child.stderr.on('data', (text: Buffer) => (output.err += text.toString()))
  return {
    child,
    /** Resolves when the script and all the processes that it started have ended. */
    ended: once(child, 'close').then(() => ({ code: child.exitCode, ...output })),
    output,
    stepStarted: () => until('a step has started', async () => output.out.includes('started')),
    endStep: (): void => void child.stdin.write('\n'),
  }
}
