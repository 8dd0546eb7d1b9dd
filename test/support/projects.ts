// Creates fresh user projects outside the repository, into which the packed package is installed.
import { spawnSync } from 'node:child_process'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, delimiter, join } from 'node:path'
import type { Test } from 'tap'
import { root } from '../support/checkout.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'

export const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
/** The tarballs that the `package` suite packs. */
export const fullTarball = join(root, `build/packages/holdfast-${version}.tgz`)
export const clientTarball = join(root, `build/packages/holdfast-client-${version}.tgz`)

/**
 * The timeout of each command. Installing from git includes dev dependencies, which takes minutes on a busy machine.
 */
const runMs = 540_000

export interface Project {
  readonly directory: string
  /** Runs a program of the project, or one in PATH. Returns what it prints; throws if it fails. */
  run(program: string, ...words: readonly string[]): string
  /** Copies one of programs/ into the project. */
  add(program: string): void
  /** The same project, with a directory of programs before PATH, such as another package manager. */
  using(programs: string): Project
}

export function createProject(t: Test): Project {
  const directory = temporaryDirectory(t)
  writeFileSync(join(directory, 'package.json'), JSON.stringify({ name: 'project', version: '1.0.0', private: true }))
  return projectIn(directory, '')
}

function projectIn(directory: string, programs: string): Project {
  const PATH = [join(directory, 'node_modules/.bin'), programs, process.env['PATH']].filter(Boolean).join(delimiter)
  return {
    directory,
    run: (program, ...words) => run(directory, PATH, [program, ...words]),
    add: (program) => cpSync(join(root, 'test/integrations/package/programs', program), join(directory, program)),
    using: (others) => projectIn(directory, others),
  }
}

function run(cwd: string, PATH: string, [program = '', ...words]: readonly string[]): string {
  // Remove the variables that npm and the test runner set for their child processes.
  const own = Object.entries(process.env).filter(([name]) => !/^(npm_|TAP)/.test(name))
  // Prefer npm's cache. As an environment variable, this also applies to the nested install of a git dependency.
  const env = { ...Object.fromEntries(own), PATH, npm_config_prefer_offline: 'true' }
  const limits = { timeout: runMs, killSignal: 'SIGKILL' } as const
  const { status, stdout, stderr, error } = spawnSync(program, words, { cwd, env, encoding: 'utf8', ...limits })
  if (status === 0) return stdout
  throw new Error(`${basename(program)} ${words.join(' ')} ended with ${status}: ${stdout} ${stderr}`, { cause: error })
}

/** Installs tools such as other package managers from the registry, and returns their bin directory. */
export function installTools(t: Test, ...packages: readonly string[]): string {
  const tools = createProject(t)
  tools.run('npm', 'install', '--no-audit', '--no-fund', ...packages)
  return join(tools.directory, 'node_modules/.bin')
}

/** Asserts that the installed package writes certificates and runs a cluster. */
export function runsCluster(t: Test, project: Project): void {
  project.add('cluster.mjs')
  t.match(
    project.run('holdfast', 'tls', 'ca', '--dir', 'tls'),
    /ca\.pem/,
    'the X.509 library finds its peer dependencies',
  )
  t.equal(project.run('node', 'cluster.mjs'), 'three nodes, two locks\n')
}

/** Compiles a program of a CommonJS project with this repository's compiler. */
export function compile(project: Project, file: string): void {
  const types = ['--types', 'node', '--typeRoots', join(root, 'node_modules/@types')]
  project.run(
    join(root, 'node_modules/.bin/tsc'),
    '--strict',
    '--target',
    'es2022',
    '--module',
    'node16',
    ...types,
    file,
  )
}
