// Files that nodes read while commands write them. They are replaced whole, so no node reads half of one.
import * as fs from 'node:fs'
import { dirname } from 'node:path'
import { Failure } from '../failures.ts'

/** Null if there is no such file. */
export function readText(file: string): string | null {
  try {
    return fs.readFileSync(file, 'utf8')
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return null
    throw new Failure('usage', `${file} cannot be read (${codeOf(error)})`, { cause: error })
  }
}

/**
 * Gives the file what `make` returns. Nobody else replaces it meanwhile, so a key that is added cannot undo a revocation.
 * `mode` is for a new file; an old one keeps its own, and its owner, or the node could not read it any more.
 */
export function replaceFile(named: string, mode: number, make: () => string): void {
  try {
    fs.mkdirSync(dirname(named), { recursive: true })
    replace(fs.existsSync(named) ? fs.realpathSync(named) : named, mode, make)
  } catch (error) {
    if (error instanceof Failure) throw error
    const why =
      codeOf(error) === 'EEXIST' ? `another command is changing it; if not, delete ${named}.new` : codeOf(error)
    throw new Failure('usage', `${named} cannot be written (${why})`, { cause: error })
  }
}

function replace(file: string, mode: number, make: () => string): void {
  const draft = `${file}.new`
  const handle = fs.openSync(draft, 'wx', mode)
  try {
    const old = fs.statSync(file, { throwIfNoEntry: false })
    if (old !== undefined) {
      fs.fchownSync(handle, old.uid, old.gid)
      fs.fchmodSync(handle, old.mode)
    }
    fs.writeFileSync(handle, make())
    fs.fsyncSync(handle)
    fs.renameSync(draft, file)
  } catch (error) {
    fs.rmSync(draft, { force: true })
    throw error
  } finally {
    fs.closeSync(handle)
  }
}

/** Anything but an error of the system is thrown again. */
function codeOf(error: unknown): string {
  if (error instanceof Error && 'code' in error) return String(error.code)
  throw error
}
