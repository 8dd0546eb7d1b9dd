// Builds the artifacts of a release into one directory, and lists their checksums in SHA256SUMS. That file is written
// last, so a directory that has it contains every artifact that was requested.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { Command, Option } from 'commander'
import { root } from '../root.mjs'
import { isInPath } from '../system-packages.mjs'
import { findRuntime } from './debian/runtime.mjs'

/**
 * @typedef {object} Artifact
 * @property {string} prefix The start of the names of its files, which includes the version.
 * @property {string[]} build The command that writes it, except for the last argument, which is the directory.
 * @property {() => void} [check] Throws if this machine cannot build it.
 */

const defaultDirectory = join(root, 'build/release')
const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
const names = ['server', 'client', 'wheel', 'sdist', 'jar', 'chart', 'manual', 'debian']
/** pip cannot build a source distribution, so this program calls the build backend's standard hook (PEP 517). */
const buildSdist = `
import os, sys
from flit_core.buildapi import build_sdist
os.chdir("clients/python")
build_sdist(sys.argv[1])`

const command = new Command('npm run pack:release --')
  .addOption(new Option('--only <artifacts...>', 'build only these artifacts').choices(names))
  .option('--into <directory>', 'a new or empty directory (default: build/release, which is emptied first)')
  .option('--node <program>', 'the Node.js runtime of the Debian package', process.execPath)
  .option('--revision <number>', 'the revision of the Debian package')
  .option('--maintainer <contact>', 'the maintainer of the Debian package')
  .parse()

try {
  release(command.opts())
} catch (error) {
  command.error(`The release was not built. ${error.message}`)
}

function release({ only = names, into = defaultDirectory, ...debianOptions }) {
  const requested = Object.entries(describeArtifacts(debianOptions)).filter(([name]) => only.includes(name))
  checkMachine(requested)
  const directory = resolve(into)
  prepareDirectory(directory)
  const lines = requested.flatMap(([name, artifact]) => {
    process.stderr.write(`Building ${name}\n`)
    return buildArtifact(artifact, directory).map((file) => {
      const hash = createHash('sha256').update(readFileSync(join(directory, file)))
      return `${hash.digest('hex')}  ${file}\n`
    })
  })
  writeFileSync(join(directory, 'SHA256SUMS'), lines.join(''))
  process.stdout.write(`${join(directory, 'SHA256SUMS')}:\n${lines.join('')}`)
  const omitted = names.filter((name) => !only.includes(name))
  if (omitted.length > 0) process.stdout.write(`Omitted by --only: ${omitted.join(', ')}\n`)
}

/** @returns {Record<string, Artifact>} */
function describeArtifacts({ node, ...others }) {
  const debianFlags = Object.entries({ node: resolve(node), ...others }).map(([flag, value]) => `--${flag}=${value}`)
  return {
    server: { prefix: `holdfast-${version}.tgz`, build: ['npm', 'pack', '--loglevel=warn', '--pack-destination'] },
    client: {
      prefix: `holdfast-client-${version}.tgz`,
      build: [process.execPath, 'scripts/pack/client.mjs', '--pack-destination'],
    },
    wheel: {
      prefix: `holdfast_client-${version}-`,
      build: ['python3', '-m', 'pip', 'wheel', '--quiet', '--no-deps', './clients/python', '--wheel-dir'],
      check: () => requireProgram('Python 3.15 or later with pip', 'python3', '-m', 'pip', '--version'),
    },
    sdist: {
      prefix: `holdfast_client-${version}.tar.gz`,
      build: ['python3', '-c', buildSdist],
      check: () => requireProgram('the Python package flit-core, 4.2 or later', 'python3', '-c', 'import flit_core'),
    },
    jar: {
      prefix: `java/holdfast-client-${version}`,
      build: [process.execPath, 'scripts/pack/java.mjs'],
      check: () => requireProgram('Maven and a JDK, 25 or later', 'mvn', '--version'),
    },
    // Helm gives the archive the same name as the npm tarball of the server, so it gets a directory of its own.
    chart: {
      prefix: `charts/holdfast-${version}.tgz`,
      build: ['helm', 'package', 'deploy/helm', '--destination'],
      check: () => requireProgram('Helm', 'helm', 'version'),
    },
    manual: {
      prefix: `holdfast-manual-${version}.tar.gz`,
      build: [process.execPath, 'scripts/pack/site.mjs', '--archive'],
      check() {
        if (!isInPath('mdbook')) requireProgram('mdBook 0.5, or micromamba to download it', 'micromamba', '--version')
      },
    },
    debian: {
      prefix: `holdfast_${version}-`,
      build: [process.execPath, 'scripts/pack/debian.mjs', ...debianFlags, '--into'],
      check() {
        requireProgram('dpkg', 'dpkg-deb', '--version')
        findRuntime(node)
      },
    },
  }
}

function requireProgram(description, program, ...args) {
  if (spawnSync(program, args).status !== 0)
    throw new Error(`\`${program} ${args.join(' ')}\` failed. Install ${description}`)
}

/** Reports every artifact that this machine cannot build, before anything is built or deleted. */
function checkMachine(requested) {
  const problems = []
  const possible = []
  for (const [name, { check }] of requested) {
    try {
      check?.()
      possible.push(name)
    } catch (error) {
      problems.push(`  ${name}: ${error.message}.`)
    }
  }
  if (problems.length === 0) return
  const advice = possible.length === 0 ? [] : [`To build the other artifacts, use --only ${possible.join(' ')}`]
  throw new Error(['This machine cannot build:', ...problems, ...advice].join('\n'))
}

function prepareDirectory(directory) {
  if (directory === defaultDirectory) rmSync(directory, { recursive: true, force: true })
  if (existsSync(directory) && readdirSync(directory).length > 0)
    throw new Error(`${directory} is not empty. Give --into a new or empty directory.`)
}

/** Returns the paths of the artifact's files, relative to `directory`. */
function buildArtifact({ prefix, build: [program, ...args] }, directory) {
  const subdirectory = dirname(prefix)
  const destination = join(directory, subdirectory)
  mkdirSync(destination, { recursive: true })
  const line = `\`${[program, ...args, destination].join(' ')}\``
  const { status, error } = spawnSync(program, [...args, destination], { cwd: root, stdio: ['ignore', 'ignore', 2] })
  if (status !== 0) throw new Error(`${line} failed${error === undefined ? '.' : `: ${error.message}`}`)
  const files = readdirSync(destination).map((file) => join(subdirectory, file))
  const built = files.filter((path) => path.startsWith(prefix))
  if (built.length === 0) throw new Error(`${line} did not write ${prefix}*. Check that its version is ${version}.`)
  return built
}
