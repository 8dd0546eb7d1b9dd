// The programs that suites need besides Node.js: how to detect each one, and how to install it.
import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { basename, delimiter, dirname, extname, join } from 'node:path'
import { stripVTControlCharacters } from 'node:util'
import {
  cache,
  canUseApt,
  installCondaPackages,
  installDebianPackages,
  isInPath,
  isRoot,
  run,
} from '../system-packages.mjs'

/**
 * @typedef {object} Need
 * @property {() => string | null} obstacle Why this machine cannot provide it; null if it can.
 * @property {() => Promise<void>} install Does nothing if it is installed.
 */

// Debian installs servers in directories that are not in a user's PATH.
const postgres = '/usr/lib/postgresql'
const postgresVersions = () => (existsSync(postgres) ? readdirSync(postgres) : [])
process.env.PATH += `${delimiter}/usr/sbin`

/**
 * A Debian package, detected by one of its programs.
 * @returns {Need}
 */
export function debian(name, program = name, isInstalled = () => isInPath(program)) {
  return {
    obstacle: () => (isInstalled() || canUseApt ? null : `${program} is missing (on Debian: apt-get install ${name})`),
    install: async () => (isInstalled() ? undefined : installDebianPackages([name])),
  }
}

/**
 * Debian packages that have no program to detect them by.
 * @param {string[]} names
 * @returns {Need}
 */
export function debianLibraries(names) {
  const isInstalled = (/** @type {string} */ name) =>
    String(spawnSync('dpkg-query', ['--show', '--showformat=${db:Status-Status}', name]).stdout) === 'installed'
  const areInstalled = () => names.every(isInstalled)
  return {
    obstacle: () => (canUseApt || areInstalled() ? null : `it needs Debian's packages ${names.join(' ')}`),
    install: async () => (areInstalled() ? undefined : installDebianPackages(names)),
  }
}

/**
 * Debian packages and the libraries that this machine lacks for them, unpacked in a directory of the cache. This needs no
 * root, and starts no service.
 * @param {string} name
 * @param {string[]} packages
 * @returns {Need}
 */
export function unpackedDebian(name, packages) {
  const directory = join(cache, name)
  async function install() {
    if (existsSync(directory)) return
    const unfinished = `${directory}.${process.pid}`
    mkdirSync(unfinished, { recursive: true })
    async function download() {
      const plan = spawnSync('apt-get', ['--simulate', 'install', '--no-install-recommends', ...packages])
      const libraries = String(plan.stdout).match(/(?<=^Inst )lib\S+/gm) ?? []
      await run('env', '--chdir', unfinished, 'apt-get', 'download', ...new Set([...packages, ...libraries]))
    }
    // The package lists may be missing or outdated.
    await download().catch((error) => (canUseApt ? run('apt-get', 'update').then(download) : Promise.reject(error)))
    for (const archive of readdirSync(unfinished).map((file) => join(unfinished, file))) {
      await run('dpkg-deb', '--extract', archive, unfinished)
      rmSync(archive)
    }
    renameSync(unfinished, directory)
  }
  const isDebian = existsSync('/etc/debian_version') && process.arch === 'x64'
  return { obstacle: () => (isDebian ? null : 'it needs Debian on x86-64'), install }
}

export const postgresql = debian(
  'postgresql',
  'initdb',
  () => isInPath('initdb') || postgresVersions().some((version) => isInPath(join(postgres, version, 'bin/initdb'))),
)

/**
 * An environment of conda-forge packages in the cache, detected by one of its programs.
 * @returns {Need & { path: string }}
 */
export function conda(directory, program, packages) {
  const path = join(cache, directory, 'bin', program)
  return {
    path,
    obstacle: () => (existsSync(path) || isInPath('micromamba') ? null : `micromamba is needed to install ${program}`),
    install: async () => (existsSync(path) ? undefined : installCondaPackages(join(cache, directory), packages)),
  }
}

/**
 * A program in PATH, in the given version or a later one. The fallback provides it if the machine has none, or an older one.
 * @param {string} minimum
 * @param {Need & { path: string }} fallback
 * @param {string} versionArgument Makes the program print its version, before any other number.
 * @returns {Need}
 */
function atLeast(minimum, fallback, versionArgument) {
  process.env.PATH = `${dirname(fallback.path)}${delimiter}${process.env.PATH}`
  function checkVersion() {
    const output = String(spawnSync(basename(fallback.path), [versionArgument]).stdout)
    const [version = '0'] = /\d+(\.\d+)*/.exec(stripVTControlCharacters(output)) ?? []
    return version.localeCompare(minimum, 'en', { numeric: true }) >= 0
  }
  // Many suites ask, and each check of Java or Maven starts a JVM.
  let wasFound = false
  const isInstalled = () => (wasFound ||= checkVersion())
  return {
    obstacle: () => (isInstalled() ? null : fallback.obstacle()),
    install: async () => (isInstalled() ? undefined : fallback.install()),
  }
}

export const go = atLeast('1.27', conda('holdfast-go/1.27', 'go', ['go=1.27']), 'version')

/** The examples and several tests run the client with this Python. */
export const pythonInPath = atLeast('3.15', conda('holdfast-python/in-path', 'python3', ['python=3.15']), '--version')

const jdk = atLeast('25', conda('holdfast-jdk/25', 'javac', ['openjdk=25']), '--version')
const dependencyPlugin = 'org.apache.maven.plugins:maven-dependency-plugin:3.11.0'
const maven = atLeast('3.10', mavenDistribution('3.10.3'), '--version')
// Maven would prefer this JDK, which may be older, to the one in PATH.
delete process.env.JAVA_HOME

/**
 * Maven's own distribution, in the cache. conda-forge only has an older Maven, which downloads it.
 * @param {string} version
 * @returns {Need & { path: string }}
 */
function mavenDistribution(version) {
  const older = conda('holdfast-maven/conda', 'mvn', ['maven', 'openjdk=25'])
  const parent = join(cache, 'holdfast-maven')
  async function install() {
    await older.install()
    const artifact = `-Dartifact=org.apache.maven:apache-maven:${version}:tar.gz:bin`
    await run(
      older.path,
      '--batch-mode',
      '--quiet',
      `${dependencyPlugin}:copy`,
      artifact,
      `-DoutputDirectory=${parent}`,
    )
    await run('tar', '--extract', '--file', join(parent, `apache-maven-${version}-bin.tar.gz`), '--directory', parent)
  }
  return { path: join(parent, `apache-maven-${version}`, 'bin/mvn'), obstacle: older.obstacle, install }
}

/** @type {Need} A JDK and Maven. */
const java = {
  obstacle: () => jdk.obstacle() ?? maven.obstacle(),
  async install() {
    await jdk.install()
    await maven.install()
  },
}

/** @type {Need} The jar and the conformance adapter of the Java client, built from this checkout. */
export const javaClient = {
  obstacle: java.obstacle,
  async install() {
    await java.install()
    await run('mvn', '--batch-mode', '--quiet', '--file', 'clients/java', '-P-lint', '-DskipTests', 'package')
  },
}

/** @returns {Need} The same need, for a suite that does less without it. */
export function optional({ obstacle, install }) {
  return { obstacle: () => null, install: async () => (obstacle() === null ? install() : undefined) }
}

/** @type {Need} */
export const root = { obstacle: () => (isRoot ? null : 'it must run as root'), install: async () => {} }

/** @type {Need} */
export const linux = {
  obstacle: () => (process.platform === 'linux' ? null : 'it needs Linux'),
  install: async () => {},
}

/** @type {Need} The earlier releases, compiled from the git history. */
export const releases = {
  obstacle: () => (existsSync('.git') && !existsSync('.git/shallow') ? null : 'it needs the full git history'),
  install: () => run(process.execPath, 'test/system/released/compile.ts'),
}

/**
 * @param {string} version A version, or `--latest`.
 * @returns {Need}
 */
export function release(version) {
  return {
    obstacle: releases.obstacle,
    install: () => run(process.execPath, 'test/system/released/compile.ts', version),
  }
}

export const latestRelease = release('--latest')

/**
 * The npm packages of a manifest, in a directory of the cache. They are too large to install for every contributor.
 * @returns {Need}
 */
export function npmPackages(name, manifest) {
  const flags = [
    '--include=dev',
    '--include=optional',
    '--ignore-scripts',
    '--prefer-offline',
    '--no-audit',
    '--no-fund',
  ]
  const install = () =>
    installManifest(name, manifest, async (directory) => {
      cpSync(manifest, join(directory, 'package.json'))
      await run('npm', 'install', '--prefix', directory, ...flags)
    })
  return { obstacle: () => null, install }
}

/**
 * A virtual environment in the cache, with the packages of a requirements file from PyPI.
 * @param {Need & { path: string }} python
 * @param {{ name: string, manifest: string }} environment
 * @returns {Need}
 */
export function pythonPackages(python, { name, manifest }) {
  async function install() {
    await python.install()
    await installManifest(name, manifest, async (directory) => {
      await run(python.path, '-m', 'venv', '--without-pip', directory)
      await run(python.path, '-m', 'pip', '--python', directory, 'install', '--no-compile', 'pip', '-r', manifest)
    })
  }
  return { obstacle: python.obstacle, install }
}

/**
 * A JDK, and the dependencies of a pom.xml as jar files in a directory of the cache.
 * @returns {Need}
 */
export function mavenPackages(name, manifest) {
  const goal = `${dependencyPlugin}:copy-dependencies`
  async function install() {
    await java.install()
    await installManifest(name, manifest, async (directory) => {
      const pom = join(directory, 'pom.xml')
      cpSync(manifest, pom)
      await run('mvn', '--batch-mode', '--quiet', '--file', pom, goal, `-DoutputDirectory=${directory}`)
    })
  }
  return { obstacle: java.obstacle, install }
}

/**
 * Go, and the modules that the go.mod in a directory requires, in Go's own module cache.
 * @param {string} directory
 * @param {{ tools?: string[] }} options The tools of the go.mod to compile before any test starts, because that takes minutes.
 * @returns {Need}
 */
export function goModules(directory, { tools = [] } = {}) {
  async function install() {
    await go.install()
    await run('go', '-C', directory, 'mod', 'download')
    // Go's build cache has the tool only for these settings, which are those of test/support/toolchains/go.ts without the race detector.
    const settings = ['GOFLAGS=-trimpath -buildvcs=false', 'CGO_ENABLED=1', 'CC=gcc']
    for (const tool of tools) await run('env', ...settings, 'go', '-C', directory, 'tool', '-n', tool)
  }
  return { obstacle: go.obstacle, install }
}

/**
 * Fills a directory of the cache anew, unless it was filled from the same manifest.
 * @param {string} name
 * @param {string} manifest
 * @param {(directory: string) => Promise<void>} fill
 */
async function installManifest(name, manifest, fill) {
  const directory = join(cache, name)
  const installed = join(directory, `installed${extname(manifest)}`)
  if (existsSync(installed) && readFileSync(installed).equals(readFileSync(manifest))) return
  rmSync(directory, { recursive: true, force: true })
  await fill(directory)
  cpSync(manifest, installed)
}

/** @type {Need} A minimal Debian system in the cache, on which apt can install Prometheus without a network. */
export const cleanDebian = {
  obstacle: () => null,
  async install() {
    const directory = join(cache, 'holdfast-bookworm')
    const archives = join(directory, 'var/cache/apt/archives')
    if (existsSync(archives) && readdirSync(archives).some((name) => name.startsWith('prometheus_'))) return
    const unfinished = `${directory}.${process.pid}`
    const include =
      '--include=systemd,systemd-sysv,dbus,man-db,bash-completion,curl,needrestart,openssh-server,libatomic1'
    // A mount namespace, so that no mount outlives debootstrap.
    await run('unshare', '--mount', 'debootstrap', '--variant=minbase', include, 'bookworm', unfinished)
    const apt = ['apt-get', '-o', `Dir=${unfinished}`, '-o', `Dir::State::status=${unfinished}/var/lib/dpkg/status`]
    await run(...apt, 'install', '-y', '--download-only', '--no-install-recommends', 'prometheus')
    rmSync(directory, { recursive: true, force: true })
    renameSync(unfinished, directory)
  },
}
