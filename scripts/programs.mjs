// Runs the programs of a build, and explains the failures that a program cannot report itself.
import { spawnSync } from 'node:child_process'

/**
 * @param {string} program
 * @param {NodeJS.ErrnoException} error The error of `spawn`.
 */
export function describeStartFailure(program, error) {
  if (error.code !== 'ENOENT') return `cannot run ${program}: ${error.message}`
  return `cannot run ${program}: ${program.includes('/') ? 'it does not exist' : 'it is not installed, or not in PATH'}`
}

/**
 * Returns the exit code of a program that has ended. Prints the cause if it could not start or was killed.
 * @param {string} program
 * @param {{ status: number | null, signal?: string | null, error?: Error }} result As `spawnSync` returns it.
 */
export function exitCodeOf(program, { status, signal, error }) {
  if (error !== undefined) console.error(describeStartFailure(program, error))
  else if (status === null) console.error(`${program} was killed by ${signal}`)
  return status ?? 1
}

/**
 * Runs a program, and exits if it fails.
 * @param {string} program
 * @param {string[]} args
 * @param {string} name The program's name in messages.
 */
export function runOrExit(program, args, name = program) {
  // Output goes to stderr, so that a script reading our stdout sees only its own results.
  const exitCode = exitCodeOf(name, spawnSync(program, args, { stdio: ['ignore', 2, 2] }))
  if (exitCode !== 0) process.exit(exitCode)
}
