// Builds the workload of each language with the client of a build.
import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { run as runGo } from '../../../support/toolchains/go.ts'
import { jar, quickStart, run as runJava } from '../../../support/toolchains/java.ts'
import { interpreter } from '../../../support/toolchains/python.ts'
import { fromRoot, root } from '../../../support/checkout.ts'
import { temporaryDirectory } from '../../../support/temporary-directory.ts'
import { current, fileOf, pythonPathOf, sourcesOf } from '../../../support/releases/builds.ts'
import type { Build } from '../../../support/releases/builds.ts'

const sources = join(root, 'test/system/released/workloads')

/** Returns the commands by language. Each takes two more arguments: its name, and the TTL in seconds. */
export async function workloadCommands(t: Test, build: Build): Promise<Readonly<Record<string, readonly string[]>>> {
  const scratch = temporaryDirectory(t)
  const clientJar = build === current ? jar : await buildJar(build, scratch)
  return {
    node: [process.execPath, fromRoot('test/system/released/workloads/workload.ts'), fileOf(build, 'client/index.js')],
    python: ['env', `PYTHONPATH=${pythonPathOf(build, scratch)}`, interpreter, join(sources, 'workload.py')],
    go: [await buildGoProgram(t, sourcesOf(build, { path: 'clients/go', scratch }))],
    java: ['java', ...quickStart, '-cp', clientJar, join(sources, 'Workload.java')],
  }
}

async function buildJar(release: Build, scratch: string): Promise<string> {
  const client = sourcesOf(release, { path: 'clients/java', scratch })
  const maven = ['mvn', '--batch-mode', '--quiet', '-P-lint', '-Dmaven.test.skip=true']
  await runJava([...maven, 'package'], client, { MAVEN_OPTS: quickStart.join(' ') })
  return join(client, `target/holdfast-client-${release.version}.jar`)
}

async function buildGoProgram(t: Test, client: string): Promise<string> {
  const project = temporaryDirectory(t)
  const module = 'holdfast.invalid/holdfast'
  copyFileSync(join(sources, 'workload.go'), join(project, 'main.go'))
  await runGo(['go', 'mod', 'init', 'example.invalid/workload'], project)
  await runGo(['go', 'mod', 'edit', '-require', `${module}@v0.0.0`, '-replace', `${module}=${client}`], project)
  await runGo(['go', 'build'], project)
  return join(project, 'workload')
}
