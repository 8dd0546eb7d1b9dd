// Explains the failures of a program that cannot report them itself.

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
