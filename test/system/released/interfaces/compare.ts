// Compares the public interfaces of two versions of the Python, Go or Java client, with the usual tool of each language.
// A comparison returns one line for each change that can break a program, and ignores additions.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { run as runGo } from '../../../support/toolchains/go.ts'
import { quickStart, run } from '../../../support/toolchains/java.ts'
import { root } from '../../../support/checkout.ts'
import { temporaryDirectory } from '../../../support/temporary-directory.ts'

const manifests = join(root, 'test/system/released/interfaces')
const cache = join(root, 'node_modules/.cache')

interface Versions {
  readonly older: string
  readonly newer: string
}

/** Takes two copies of `clients/python/src`. */
export async function pythonBreaks({ older, newer }: Versions): Promise<readonly string[]> {
  const python = join(cache, 'holdfast-python/venv-griffe/bin/python')
  return linesOf(await run([python, join(manifests, 'compare.py'), older, newer]))
}

/** Takes two copies of `clients/go`. */
export async function goBreaks(t: Test, { older, newer }: Versions): Promise<readonly string[]> {
  const apidiff = (await runGo(['go', 'tool', '-n', 'apidiff'], manifests)).trim()
  const olderInterface = join(temporaryDirectory(t), 'interface')
  await runGo([apidiff, '-w', olderInterface, '.'], older)
  return linesOf(await runGo([apidiff, '-incompatible', olderInterface, '.'], newer))
}

/** Takes two jars. A change counts if it breaks compiled programs or their source. */
export async function javaBreaks({ older, newer }: Versions): Promise<readonly string[]> {
  const japicmp = ['java', ...quickStart, '-cp', join(cache, 'holdfast-japicmp/*'), 'japicmp.JApiCmp']
  const publicPackages = ['--include', 'holdfast;holdfast.testing', '--include-exclusively']
  const checks = ['--error-on-binary-incompatibility', '--error-on-source-incompatibility']
  try {
    await run([...japicmp, ...publicPackages, ...checks, '--only-modified', '--old', older, '--new', newer])
    return []
  } catch (error) {
    const [, breaks] = /There is at least one incompatibility: (.+)/.exec(String(error)) ?? []
    if (breaks === undefined) throw error
    // Commas also separate the parameters of a method.
    return breaks.split(/(?<=:[A-Z_]+),/)
  }
}

/** Compiles a copy of `clients/java` with its own dependencies, and returns a jar that does not contain them. */
export async function buildJar(directory: string): Promise<string> {
  const maven = ['mvn', '--batch-mode', '--quiet', '-P-lint']
  await run([...maven, 'compiler:compile', 'jar:jar'], directory, { MAVEN_OPTS: quickStart.join(' ') })
  const target = join(directory, 'target')
  return join(target, readdirSync(target).find((name) => name.endsWith('.jar')) ?? '')
}

function linesOf(output: string): readonly string[] {
  return output.split('\n').filter((line) => line !== '')
}
