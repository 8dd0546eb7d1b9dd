// Reads and atomically replaces the access file and the TLS files, so that a running node never reads a partial file. It
// also finds the file behind a symbolic link, for every command that writes by renaming.
import * as fs from 'node:fs'
import { dirname, isAbsolute } from 'node:path'
import { whyNotPemText, withoutEmptyLines } from '../../base/pem-text.ts'
import { decodeUtf8, notUtf8 } from '../../base/utf8.ts'
import { Failure } from './failures.ts'

/** Returns null if the file does not exist. */
export function readText(file: string): string | null {
  const bytes = readBytes(file)
  if (bytes === null) return null
  const text = decodeUtf8(bytes)
  if (text === null) throw new Failure('usage', `${file} ${notUtf8}`)
  return text
}

/** Returns null if the file does not exist. */
export function readPem(file: string): string | null {
  const bytes = readBytes(file)
  if (bytes === null) return null
  const text = decodeUtf8(bytes)
  if (text === null) throw new Failure('usage', `${file} ${whyNotPemText(bytes)}`)
  return withoutEmptyLines(text)
}

/** Returns null if the file does not exist. */
export function readBytes(file: string): Buffer | null {
  try {
    return fs.readFileSync(file)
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
    const file = renameTargetOf(path)
    if (file === null) throw new Failure('usage', `cannot write ${path}, because it is not a regular file`)
    replace(file, mode, make)
  } catch (error) {
    if (error instanceof Failure) throw error
    const why =
      codeOf(error) === 'EEXIST' ? `another command is changing it; if not, delete ${path}.new` : codeOf(error)
    throw new Failure('usage', `cannot write ${path} (${why})`, { cause: error })
  }
}

/**
 * Follows symbolic links to a file that may not exist yet, because a rename would replace the link itself. Returns null if
 * a rename cannot write there: to a device, a pipe, or a file descriptor such as /dev/stdout. Throws system errors.
 */
export function renameTargetOf(path: string): string | null {
  // This also throws for a loop of links, and for a link that the kernel forbids this user to follow.
  if (fs.statSync(path, { throwIfNoEntry: false })?.isFile() === false) return null
  const directory = fs.realpathSync.native(dirname(path))
  if (/^\/(?:dev|proc\/.+)\/fd$/.test(directory)) return null
  if (fs.lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() !== true) return path
  const target = fs.readlinkSync(path)
  // `join` would resolve a `..` in the target without following the link before it.
  return renameTargetOf(isAbsolute(target) ? target : `${directory}/${target}`)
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
