// The builds under test: the current one, and every release. A release is compiled from the git history when its files
// are first needed, unless it is cached.
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type * as Client from '../../../src/client/index.ts'
import { newestClusterVersion, oldestServedVersion } from '../../../src/lockfsm/state/version.ts'
import { build as compileCurrent, root } from '../checkout.ts'
import { spawnForTest } from '../processes/end-with-test.ts'

const history = [
  { version: '0.1.0', commit: '7b9e235775d518da55b79c45fddd72e7ea9e5eb4', clusterVersion: 1 },
  { version: '0.2.0', commit: '6fd39095830e83d23c729d039d229e39225edf65', clusterVersion: 4 },
  { version: '0.3.0', commit: 'ccb39533e7a816823a68901636cacb1ecd2e319e', clusterVersion: 5 },
  { version: '0.4.0', commit: '1054e690b2ae2f10aa5058ccb0e3c99c29112b81', clusterVersion: 6 },
  { version: '0.5.0', commit: 'dd3ec4e1d751251d21d7be1070cd3186a22fbc90', clusterVersion: 7 },
  { version: '0.6.0', commit: 'da8b8a6bf6bed2a096fefafb9abb8ee87d6b993b', clusterVersion: 7 },
  { version: '0.7.0', commit: 'd1606ec7f2c1e49cab24387225966e075edb9aa6', clusterVersion: 8 },
  { version: '0.8.0', commit: 'fa99ed183058cc9d77f7826e0d8758f7214f610f', clusterVersion: 9 },
  { version: '0.9.0', commit: '14ca570fb44c00a26dfcac67558faaadbcc83b7b', clusterVersion: 9 },
  { version: '1.0.0', commit: 'e6337fb3dea0cdd173c760fd9556a94edd8564e5', clusterVersion: 9 },
  { version: '1.1.0', commit: '8bfe05710118ab468e81f95cf9d0c47d5c210a1b', clusterVersion: 10 },
  { version: '1.2.0', commit: '0a39147df898c4ee6ec44eadaed0e6254832d9fd', clusterVersion: 10 },
  { version: '1.3.0', commit: '0b38893c8bb0f44c43f590693b974e523917cf8c', clusterVersion: 10 },
  { version: '2.0.0', commit: '7e89cc49165c80a72d20dff3cdcef24f3276c85a', clusterVersion: 11 },
]

/** The development dependencies that a release needs in order to be bundled and to run. */
const productPackages = [
  ...['esbuild', 'htm', 'preact', 'swagger-ui-dist', 'typebox', 'wasmoon-lua5.1'],
  // Release 0.2.0 also lists the packages of its server there.
  ...[
    'fastify',
    'find-my-way',
    '@fastify/swagger',
    '@fastify/swagger-ui',
    'jose',
    '@peculiar/x509',
    'reflect-metadata',
  ],
]

/** Child processes do not need the loader that the test runner adds. */
const { NODE_OPTIONS: _loader, ...environment } = process.env

export interface Build {
  readonly version: string
  /** The newest cluster version that it supports. */
  readonly clusterVersion: number
  /** A checkout, compiled into `build/src`. */
  readonly directory: string
}

compileCurrent()

export const current: Build = {
  version: readJson(root, 'package.json').version,
  clusterVersion: newestClusterVersion,
  directory: root,
}

/** Oldest first. */
export const releases: readonly Build[] = history.map(({ commit, ...release }) => ({
  ...release,
  get directory() {
    const directory = join(root, 'node_modules/.cache/holdfast-releases', release.version)
    if (!existsSync(directory)) compile(commit, directory)
    return directory
  },
}))

/** The only release that CI compiles. */
export const latestRelease = releaseOf(history.at(-1)?.version ?? '')

export function releaseOf(version: string): Build {
  const release = releases.find((build) => build.version === version)
  if (release === undefined) throw new Error(`${version} is not a release`)
  return release
}

export function isAtLeast(build: Build, version: string): boolean {
  return build.version.localeCompare(version, 'en', { numeric: true }) >= 0
}

/** The cluster version at which the current build serves the data of a release, until the upgrade is finalized. */
export function versionAfterOpening(release: Build): number {
  return Math.max(release.clusterVersion, oldestServedVersion)
}

export const recordCommand = 'node test/system/released/record.ts'

/** The path of a file that record.ts writes for a release. */
export function recordingOf({ version }: Build, file: string): string {
  return join(root, 'test/system/released/recordings', version, file)
}

/** The path of a compiled file, such as `main.js`. */
export function fileOf({ directory }: Build, path: string): string {
  return join(directory, 'build/src', path)
}

/** Returns the PYTHONPATH of the build's Python client. That of a release is extracted into `scratch`. */
export function pythonPathOf(build: Build, scratch: string): string {
  return sourcesOf(build, { path: 'clients/python/src', scratch })
}

/** Returns the location of a directory of the build's repository. That of a release is extracted into `scratch`. */
export function sourcesOf(build: Build, { path, scratch }: { path: string; scratch: string }): string {
  if (build === current) return join(root, path)
  const commit = history.find(({ version }) => version === build.version)?.commit
  run('sh', ['-c', `git archive ${commit} ${path} | tar -x -C "$0"`, scratch], root)
  return join(scratch, path)
}

/** The build's `holdfast/client`. A release may lack some of what its type declares. */
export function importClient(build: Build): Promise<typeof Client> {
  return import(fileOf(build, 'client/index.js'))
}

export interface Exit {
  readonly code: number | null
  readonly out: string
  readonly err: string
}

/** Starts a Node.js script. `output` grows while it runs. */
export function startScript(args: readonly string[], variables: Readonly<Record<string, string>> = {}, cwd?: string) {
  const child = spawnForTest(process.execPath, args, {
    cwd,
    env: { ...environment, ...variables },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const output = { out: '', err: '' }
  child.stdout.on('data', (text: Buffer) => (output.out += text.toString()))
  child.stderr.on('data', (text: Buffer) => (output.err += text.toString()))
  const exit = new Promise<Exit>((resolve) => child.once('close', (code) => resolve({ code, ...output })))
  return { child, output, exit }
}

export function readJson(directory: string, file: string) {
  return JSON.parse(readFileSync(join(directory, file), 'utf8'))
}

/** Compiles into a temporary directory and renames it, so that an interrupted build is never taken from the cache. */
function compile(commit: string, directory: string): void {
  if (spawnSync('git', ['cat-file', '-e', commit], { cwd: root }).status !== 0)
    throw new Error(`Release commit ${commit} is missing. Use a git clone; in a shallow one, run git fetch --unshallow`)
  process.stderr.write(`compiling the release at ${commit.slice(0, 8)} (only the first time)\n`)
  const temporary = `${directory}.${process.pid}`
  try {
    mkdirSync(temporary, { recursive: true })
    const extract = `git archive ${commit} src scripts package.json package-lock.json tsconfig.json | tar -x -C "$0"`
    run('sh', ['-c', extract, temporary], root)
    // A release may import types from packages that are no longer installed.
    run(join(root, 'node_modules/.bin/tsc'), ['-p', '.', '--noCheck'], temporary)
    // Only after compiling, because tsc cannot emit declarations that refer to a node_modules inside another.
    installPackages(temporary)
    // From 0.3.0 on, the node and the CLI run from bundles.
    const bundler = './scripts/pack/program-bundles.mjs'
    if (existsSync(join(temporary, bundler)))
      run(process.execPath, ['-e', `import('${bundler}').then(({ bundlePrograms }) => bundlePrograms())`], temporary)
    renameSync(temporary, directory)
  } catch (error) {
    // Another process, such as a second job of the hunt, may have compiled the release in the meantime.
    if (!existsSync(directory)) throw error
  } finally {
    rmSync(temporary, { recursive: true, force: true })
  }
}

/** Installs the packages of a release at the versions in its own lock file, except those that only its tests need. */
function installPackages(checkout: string): void {
  const manifest = readJson(checkout, 'package.json')
  const needed = Object.entries(manifest.devDependencies).filter(([name]) => productPackages.includes(name))
  manifest.devDependencies = Object.fromEntries(needed)
  writeFileSync(join(checkout, 'package.json'), JSON.stringify(manifest, null, 2))
  const everything = ['--include=dev', '--include=optional']
  run('npm', ['ci', ...everything, '--ignore-scripts', '--no-audit', '--no-fund', '--loglevel=error'], checkout)
}

function run(command: string, args: readonly string[], cwd: string): void {
  // Output goes to stderr, because stdout carries the test results.
  const { status, error } = spawnSync(command, args, { cwd, stdio: ['ignore', 2, 2], env: environment })
  if (status !== 0) throw new Error(`${command} exited with ${status}`, { cause: error })
}
