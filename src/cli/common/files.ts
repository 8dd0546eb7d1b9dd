// Reads and atomically replaces the access file and the TLS files, so that a running node never reads a partial file.
import * as fs from 'node:fs'
import { dirname } from 'node:path'
import { Failure } from './failures.ts'

/** Returns null if the file does not exist. */
export function readText(file: string): string | null {
  try {
    return fs.readFileSync(file, 'utf8')
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return null
    throw new Failure('usage', `cannot read ${file} (${codeOf(error)})`, { cause: error })
  }
}

/**
 * Replaces the file with the text that `make` returns. Concurrent replacements are rejected, so adding a key cannot
 * undo a revocation. `mode` applies to a new file only: an existing file keeps its mode and owner, so that the node can
 * still read it.
 */
export function replaceFile(path: string, mode: number, make: () => string): void {
  try {
    fs.mkdirSync(dirname(path), { recursive: true })
    replace(fs.existsSync(path) ? fs.realpathSync(path) : path, mode, make)
  } catch (error) {
    if (error instanceof Failure) throw error
    const why =
      codeOf(error) === 'EEXIST' ? `another command is changing it; if not, delete ${path}.new` : codeOf(error)
    throw new Failure('usage', `cannot write ${path} (${why})`, { cause: error })
  }
}

function replace(file: string, mode: number, make: () => string): void {
  const temporaryFile = `${file}.new`
  const handle = fs.openSync(temporaryFile, 'wx', mode)
  try {
    const old = fs.statSync(file, { throwIfNoEntry: false })
    if (old !== undefined) {
      fs.fchownSync(handle, old.uid, old.gid)
      fs.fchmodSync(handle, old.mode)
    }
    fs.writeFileSync(handle, make())
    fs.fsyncSync(handle)
    fs.renameSync(temporaryFile, file)
  } catch (error) {
    fs.rmSync(temporaryFile, { force: true })
    throw error
  } finally {
    fs.closeSync(handle)
  }
}

/** Returns the code of a system error, and rethrows any other error. */
function codeOf(error: unknown): string {
  if (error instanceof Error && 'code' in error) return String(error.code)
  throw error
}
