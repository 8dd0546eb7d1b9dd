// Support for the commands that work on a stopped node's data directory or on a backup file, without a cluster.
import { printable } from '../output/table.ts'
import { Failure } from './failures.ts'

/** Awaits the import of a server module. Returns null in the package `holdfast-client`, which omits the server. */
export async function ifInstalled<Module>(imported: Promise<Module>): Promise<Module | null> {
  return imported.catch((error: unknown) => {
    if (codeOf(error) === 'ERR_MODULE_NOT_FOUND') return null
    throw error
  })
}

export function failWithoutServer(): never {
  throw new Failure('usage', 'only the client is installed. To read a data directory, install the package holdfast')
}

/** Reports errors of the file system, the databases, the backup format and the access file as failures. Any other error is a bug. */
export function rethrowAsFileFailure(error: unknown): never {
  if (!(error instanceof Error)) throw error
  const code = String(codeOf(error))
  const fail = (message: string): Failure => new Failure('bad_file', printable(message), { cause: error })
  // The advice in the message is for a cluster that still has a quorum.
  if ('finding' in error) throw fail(`${String(error.finding)}. Use another surviving node, or restore a backup`)
  // A database that fails to open names the reason, such as a full disk, only in its cause.
  if (code.startsWith('LEVEL_'))
    throw fail(error.cause instanceof Error ? `${error.message} (${error.cause.message})` : error.message)
  const isAboutFiles = /^(backup_damaged|data_directory|locked|newer_format|older_format)$/.test(code)
  // The CLI is bundled apart from the server's modules, so `instanceof` would not recognize their errors.
  throw isAboutFiles || 'syscall' in error || error.name === 'AccessFileError' ? fail(error.message) : error
}

export function codeOf(error: unknown): unknown {
  return error instanceof Error && 'code' in error ? error.code : null
}
