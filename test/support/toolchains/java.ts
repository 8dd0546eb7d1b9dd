// Compiles and runs programs that use the Java client. The test runner builds its jar first (scripts/test/needs.mjs).
import { execFile } from 'node:child_process'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, delimiter, join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { root } from '../checkout.ts'
import { spawnForTest } from '../processes/end-with-test.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

export const { version }: { version: string } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
const clientDirectory = join(root, 'clients/java')
export const jar = join(clientDirectory, `target/holdfast-client-${version}.jar`)

export const adapter = { name: 'Java', command: [join(clientDirectory, 'conformance-adapter')] }
/** These flags halve the cost of a short-lived JVM. */
export const quickStart = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC']

/** Returns the program's stdout. Rejects with all its output if it fails. */
export async function run([program = '', ...args]: readonly string[], cwd = root, env: object = {}): Promise<string> {
  const options = { cwd, env: { ...process.env, ...env }, maxBuffer: Infinity }
  const { stdout } = await promisify(execFile)(program, args, options).catch((error: Error & { stdout?: string }) => {
    throw new Error(`${error.message}\n${error.stdout}`)
  })
  return stdout
}

/** Copies the client's source, so that a build does not replace the jar that other tests are using. */
export function copyClient(destination: string): void {
  cpSync(clientDirectory, destination, { recursive: true, filter: (path) => basename(path) !== 'target' })
}

export function readProgram(file: string): string {
  return readFileSync(join(root, 'test/clients/java/programs', file), 'utf8')
}

/** Compiles the sources of classes, by their names, and returns their class path. */
export async function compile(
  t: Test,
  sources: Readonly<Record<string, string>>,
  libraries: readonly string[] = [],
): Promise<string> {
  const directory = temporaryDirectory(t)
  for (const [name, text] of Object.entries(sources)) writeFileSync(join(directory, `${name}.java`), text)
  const files = Object.keys(sources).map((name) => `${name}.java`)
  const classPath = [directory, jar, ...libraries].join(delimiter)
  await run(
    ['javac', ...quickStart.map((flag) => `-J${flag}`), '--release', '25', '-cp', classPath, '-d', '.', ...files],
    directory,
  )
  return classPath
}

/** Starts a program that the test talks to in lines. `nextLine` resolves with null after the last one. */
export function startProgram(t: Test, [program = '', ...args]: readonly string[], env: object) {
  const child = spawnForTest(program, args, { env: { ...process.env, ...env } })
  t.teardown(() => void child.kill('SIGKILL'))
  child.stderr.pipe(process.stderr)
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  const nextLine = async (): Promise<string | null> => (await lines.next()).value ?? null
  return { child, nextLine }
}
