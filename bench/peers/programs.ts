// Builds and starts the programs in node/, python/, go/ and java/. They come from this checkout, and use the client
// library of a given build.
import { execFileSync, spawn } from 'node:child_process'
import type { ChildProcessByStdio } from 'node:child_process'
import { cpSync, existsSync, rmSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import type { Readable, Writable } from 'node:stream'
import { pathToFileURL } from 'node:url'
import { fromRoot } from '../../test/support/checkout.ts'
import { compiledFile, thisBuild } from '../builds.ts'
import type { Build } from '../builds.ts'
import { withoutTypes } from '../without-types.ts'

export type Language = 'Node.js' | 'Python' | 'Go' | 'Java'

/**
 * driver-process.ts describes a driver, holder-burst.ts a holder, and ../reactions/subjects.ts the adapter of another
 * system's library. All exit when their input ends.
 */
export type Program =
  | { readonly kind: 'driver'; readonly language: Language }
  | { readonly kind: 'holder'; readonly language: Exclude<Language, 'Java'> }
  | { readonly kind: 'adapter'; readonly language: Exclude<Language, 'Node.js'> }

export type ProgramProcess = ChildProcessByStdio<Writable, Readable, null>

export interface ProgramOptions {
  readonly build?: Build
  readonly variables?: Readonly<Record<string, string>>
  /** Command-line options for `node`, `python3` or `java`. */
  readonly runtimeFlags?: readonly string[]
}

const kazoo = 'kazoo==2.11.0'
const sources = join(thisBuild.directory, 'bench/peers')
export const cache = join(thisBuild.directory, 'node_modules/.cache/holdfast-bench')
const kazooDirectory = join(cache, kazoo)
const javaClasses = { driver: 'Driver', adapter: 'Adapter' }

/** Python needs pip, and Java needs a JDK and Maven. */
export function installProgram(program: Program, build: Build = thisBuild): void {
  const output = outputOf(program, build)
  rmSync(output, { recursive: true, force: true })
  switch (program.language) {
    case 'Node.js':
      return
    case 'Python':
      if (!existsSync(kazooDirectory)) run('python3', ['-m', 'pip', 'install', '-q', '--target', kazooDirectory, kazoo])
      return
    case 'Go':
      cpSync(join(sources, 'go'), output, { recursive: true })
      run('go', ['mod', 'edit', `-replace=holdfast.invalid/holdfast=${join(build.directory, 'clients/go')}`], output)
      run('go', ['build', '-trimpath', '-o', 'program', program.kind === 'driver' ? '.' : `./${program.kind}`], output)
      return
    case 'Java': {
      const goal = 'org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies'
      run('mvn', ['--batch-mode', '--quiet', '--file', join(sources, 'java'), goal, `-DoutputDirectory=${output}`])
      if (program.kind === 'driver') run(process.execPath, ['scripts/pack/java.mjs', output], build.directory)
      // Without a source path, javac would also compile the client's jar of sources.
      const paths = ['--class-path', join(output, '*'), '--source-path', join(sources, 'java'), '-d', output]
      run('javac', [...paths, join(sources, `java/${javaClasses[program.kind]}.java`)])
    }
  }
}

export function startProgram(program: Program, args: readonly string[], options: ProgramOptions = {}): ProgramProcess {
  const { build = thisBuild, variables, runtimeFlags = [] } = options
  const [command, ...words] = commandOf(program, build)
  const env = { ...process.env, ...variables, PYTHONPATH: pythonPathOf(build) }
  return spawn(command, [...runtimeFlags, ...words, ...args], { env, stdio: ['pipe', 'pipe', 'inherit'] })
}

export function pythonPathOf({ directory }: Build): string {
  return `${join(directory, 'clients/python/src')}:${kazooDirectory}`
}

export function commandOf(program: Program, build: Build): readonly [string, ...string[]] {
  const { kind, language } = program
  switch (language) {
    case 'Node.js': {
      const library = pathToFileURL(compiledFile(build, 'client/index.js')).href
      const source = fromRoot(`bench/peers/node/${kind}.ts`)
      return [process.execPath, kind === 'holder' ? withoutTypes(source) : source, library]
    }
    case 'Python':
      return ['python3', join(sources, `python/${kind}.py`)]
    case 'Go':
      return [join(outputOf(program, build), 'program')]
    case 'Java': {
      const output = outputOf(program, build)
      return ['java', '--class-path', [output, join(output, '*')].join(delimiter), javaClasses[program.kind]]
    }
  }
}

function outputOf({ kind, language }: Program, { name }: Build): string {
  return join(cache, name, language, kind)
}

export function run(command: string, args: readonly string[], cwd = thisBuild.directory): void {
  execFileSync(command, args, { cwd, stdio: 'inherit' })
}
