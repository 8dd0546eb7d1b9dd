// Makes steps of the file guard's calls to the file system, by wrapping the functions of `node:fs/promises`.
import { promises } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'

/** The functions that the guard calls after it has located the file. */
export const fileOperations = ['link', 'open', 'readdir', 'rename', 'stat', 'unlink'] as const
export type FileOperation = (typeof fileOperations)[number]

/** `path` is the first argument of the operation. */
export type Pause = (operation: FileOperation, path?: string) => Promise<void> | undefined

/** From now on, this process awaits `before` ahead of each operation. */
export function interceptFileOperations(before: Pause): void {
  for (const operation of fileOperations) {
    const original = promises[operation]
    const wrapped = async (...args: unknown[]): Promise<unknown> => {
      await before(operation, String(args[0]))
      return Reflect.apply(original, promises, args)
    }
    Object.assign(promises, { [operation]: wrapped })
  }
  syncBuiltinESMExports()
}
