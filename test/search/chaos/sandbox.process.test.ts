// Tests that a sandbox leaves no processes behind, however it ends. With namespaces, that includes detached processes.
import { execFileSync, spawn } from 'node:child_process'
import { createReadStream } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { fromRoot } from '../../support/checkout.ts'
import { runInSandbox, whyNoNamespaces } from './sandbox.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

const sandbox = fromRoot('test/search/chaos/sandbox.ts')
const modes = whyNoNamespaces() === null ? [false, true] : [false]

interface Scene {
  /** Returns a program that starts a never-ending child process and evaluates `what` once that runs. */
  program(what: string): readonly string[]
  /** Resolves when the child process has started. */
  readonly isThere: Promise<unknown>
  /** Resolves when all processes have closed the pipe, that is, have exited. */
  readonly isGone: Promise<unknown>
}

function scene(t: Test, { hasNamespaces }: { readonly hasNamespaces: boolean }): Scene {
  const directory = temporaryDirectory(t)
  const pipe = join(directory, 'pipe')
  execFileSync('mkfifo', [pipe])
  const reader = createReadStream(pipe)
  const child = `spawn('sh', ['-c', 'exec > ${pipe}; echo; echo >&2; exec sleep 10000'], { stdio: ['ignore', 'ignore', 'pipe'], detached: ${hasNamespaces} })`
  return {
    program: (what) => [
      ...['--input-type=module', '-e'],
      `import { spawn } from 'node:child_process'; import { exitWithParent } from '${sandbox}';
       exitWithParent(); ${child}.stderr.once('data', () => ${what})`,
    ],
    isThere: new Promise((resolve) => reader.once('data', resolve)),
    isGone: new Promise<void>((resolve) => reader.once('end', () => resolve())),
  }
}

for (const hasNamespaces of modes) {
  const where = hasNamespaces ? 'in namespaces' : 'without namespaces'

  t.test(`${where}: everything that the program started ends with it, and its exit code is returned`, async (t) => {
    const { program, isGone } = scene(t, { hasNamespaces })
    const { signal } = new AbortController()
    t.equal(await runInSandbox(program('process.exit(3)'), { hasNamespaces, signal }), 3)
    await isGone
  })
  t.test(`${where}: an abort kills the program and everything that it started`, async (t) => {
    const { program, isThere, isGone } = scene(t, { hasNamespaces })
    const stop = new AbortController()
    const code = runInSandbox(program('setInterval(() => {}, 1000)'), { hasNamespaces, signal: stop.signal })
    await isThere
    stop.abort()
    t.not(await code, 0)
    await isGone
  })

  t.test(`${where}: everything ends when the process that started the program is killed`, async (t) => {
    const { program, isThere, isGone } = scene(t, { hasNamespaces })
    const words = JSON.stringify(program('setInterval(() => {}, 1000)'))
    const script = `import { runInSandbox } from '${sandbox}'
      await runInSandbox(${words}, { hasNamespaces: ${hasNamespaces}, signal: new AbortController().signal })`
    const starter = spawn(process.execPath, ['--input-type=module', '-e', script], { stdio: 'inherit' })
    await isThere
    starter.kill('SIGKILL')
    await isGone
    t.pass()
  })
}
