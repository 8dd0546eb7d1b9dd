// Skips a step of the build if neither its inputs nor its outputs have changed since it last finished.
import { hash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { isWritable } from '../writable.mjs'
import { update } from './update.mjs'

/**
 * @param {object} step
 * @param {string} step.name
 * @param {string[]} step.inputs Files and directories.
 * @param {RegExp} step.outputs Matches the paths of the files in `build/src` and `build/bundled` that the step writes.
 * @param {() => Promise<void> | void} run
 */
export async function unlessUpToDate({ name, inputs, outputs }, run) {
  const file = `build/${name}.stamp`
  // The inputs are read first, so that the next build notices an edit during this one.
  const ofInputs = fingerprintOf(filesIn(inputs))
  const outputFiles = () => filesIn(['build/src', 'build/bundled']).filter((path) => outputs.test(path))
  // The CLI's code caches are valid only for one Node.js and one path.
  const stamp = () => [process.version, process.cwd(), ofInputs, fingerprintOf(outputFiles())].join('\n')
  if (existsSync(file) && readFileSync(file, 'utf8') === stamp()) return
  await run()
  if (isWritable('build')) update(file, stamp())
}

/** @param {string[]} paths */
function filesIn(paths) {
  return paths.filter(existsSync).flatMap((path) => {
    if (!statSync(path).isDirectory()) return path
    const entries = readdirSync(path, { recursive: true, withFileTypes: true })
    return entries.filter((entry) => entry.isFile()).map(({ parentPath, name }) => join(parentPath, name))
  })
}

/** @param {string[]} files */
function fingerprintOf(files) {
  const lines = files.toSorted().map((file) => {
    // An editor's temporary file may be gone by now.
    const status = statSync(file, { throwIfNoEntry: false })
    return `${file} ${status?.size} ${status?.mtimeMs}`
  })
  return hash('sha256', lines.join('\n'))
}
