// Extracts a program from docs/guides/web-requests.md, runs it, and calls it.
import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Test } from 'tap'
import { replaceIn } from '../stores/copied-code.ts'
import { root } from '../../support/checkout.ts'
import { printedCode } from '../../support/docs/printed.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { call } from '../../support/processes/http-client.ts'
import type { HttpResponse } from '../../support/processes/http-client.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

const page = 'docs/guides/web-requests.md'

export type Edits = readonly (readonly [original: string, replacement: string])[]

export interface Program {
  post(path: string, signal?: AbortSignal): Promise<HttpResponse>
  /** Retries while the lock is busy, as the guide tells callers to. */
  postUntilServed(path: string, signal?: AbortSignal): Promise<HttpResponse>
  /** Sends SIGTERM, and resolves when the process has ended. */
  stop(): Promise<void>
}

export function printed(heading: string, language: string): string {
  return printedCode({ page, heading, language })
}

/** Returns the first group of the pattern, for text that is not the first code block of its section. */
export function printedMatch(pattern: RegExp): string {
  const text = pattern.exec(readFileSync(join(root, page), 'utf8'))?.[1]
  if (text === undefined) throw new Error(`${page} does not match ${pattern}`)
  return text
}

export function edited(code: string, edits: Edits): string {
  return edits.reduce((text, [original, replacement]) => replaceIn(text, original, replacement), code)
}

export function writeProject(t: Test, files: Readonly<Record<string, string>>): string {
  const directory = temporaryDirectory(t)
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, path)), { recursive: true })
    writeFileSync(join(directory, path), text)
  }
  return directory
}

interface Launch {
  readonly command: readonly string[]
  readonly port: number
  readonly cwd: string
  readonly env: Readonly<Record<string, string>>
}

export async function startProgram(t: Test, { command, port, cwd, env }: Launch): Promise<Program> {
  const [program = '', ...args] = command
  const child = spawnForTest(program, args, { cwd, env: { ...process.env, ...env } })
  const exit = once(child, 'exit')
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk: Buffer) => (output += chunk))

  async function stop(): Promise<void> {
    child.kill('SIGTERM')
    await exit
  }
  t.teardown(async () => {
    if (!t.passing()) console.error(output)
    await stop()
  })

  const post: Program['post'] = (path, signal) => call(`http://127.0.0.1:${port}${path}`, signal ? { signal } : {})
  const postUntilServed: Program['post'] = async (path, signal) => {
    for (;;) {
      const response = await post(path, signal)
      if (response.status !== 423) return response
    }
  }
  // Only the test's own timeout applies, because Spring can outlast that of `until` on a busy machine.
  while ((await post('/').catch(() => null)) === null) {
    if ((child.exitCode ?? child.signalCode) !== null) throw new Error(`the program did not start: ${output}`)
    await sleep(100)
  }
  return { post, postUntilServed, stop }
}
