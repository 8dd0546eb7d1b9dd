// Installs the programs that tests and benchmarks need, from Debian and from conda-forge. From a shell,
// `node scripts/system-packages.mjs NAME ...` installs Debian packages.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { accessSync, constants, existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { describeStartFailure } from './programs.mjs'
import { root } from './root.mjs'

/** Holds the conda environments. `npm ci` deletes it. */
export const cache = join(root, 'node_modules/.cache')
export const isRoot = process.getuid?.() === 0
export const canUseApt = isRoot && isInPath('apt-get')

if (import.meta.main && canUseApt) await installDebianPackages(process.argv.slice(2))

/**
 * Installs packages without starting their services, and without PostgreSQL's default database cluster.
 * @param {string[]} names
 */
export async function installDebianPackages(names) {
  const cleanups = [
    // A policy that exits with 101 forbids packages to start services. An existing policy is kept.
    createIfMissing('/usr/sbin/policy-rc.d', '#!/bin/sh\nexit 101\n', 0o755),
    createIfMissing('/etc/postgresql-common/createcluster.d/holdfast.conf', 'create_main_cluster = false\n', 0o644),
  ]
  const install = () => run('apt-get', 'install', '-y', '-qq', '--no-install-recommends', ...names)
  try {
    // The package lists may be missing or outdated.
    await install().catch(() => run('apt-get', 'update').then(install))
  } finally {
    for (const cleanup of cleanups) cleanup()
  }
}

/**
 * @param {string} directory Where to create the environment.
 * @param {string[]} packages
 */
export function installCondaPackages(directory, packages) {
  return run('micromamba', 'create', '-y', '-q', '-p', directory, '-c', 'conda-forge', ...packages)
}

/** @param {string} name A program's name, or its absolute path. */
export function isInPath(name) {
  const directories = name.startsWith('/') ? [''] : (process.env.PATH ?? '').split(delimiter)
  return directories.some((directory) => isExecutable(join(directory, name)))
}

/**
 * Runs a program quietly. Rejects with its output if it fails.
 * @param {string} program
 * @param {...string} args
 */
export async function run(program, ...args) {
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' }
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'], env })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk))
  const [status] = await once(child, 'close').catch((cause) => {
    throw new Error(describeStartFailure(program, cause), { cause })
  })
  if (status !== 0) throw new Error(`${program} ${args.join(' ')} exited with ${status}:\n${output}`)
}

function isExecutable(path) {
  try {
    accessSync(path, constants.X_OK)
    return true
  } catch {
    return false
  }
}

/** Returns a function that undoes the change. */
function createIfMissing(path, text, mode) {
  if (existsSync(path)) return () => {}
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text, { mode })
  return () => rmSync(path, { force: true })
}
