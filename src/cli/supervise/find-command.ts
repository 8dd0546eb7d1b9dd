// Checks that a command is executable before a lock is acquired for it. The lookup follows execvp(3): a name with a
// slash is a path, and other names are searched for in PATH. A non-executable match is reported only if no executable
// one follows.
import { accessSync, closeSync, constants, openSync, readSync, statSync } from 'node:fs'
import { delimiter, join } from 'node:path'

export type CommandLookup =
  | { readonly kind: 'found'; readonly path: string }
  | { readonly kind: 'no_such_command' }
  | { readonly kind: 'cannot_run' }

/** Linux reads at most this many bytes of a shebang line. */
const interpreterBytesMax = 256
const defaultPath = '/usr/local/bin:/usr/bin:/bin'

export function findCommand(name: string, path = process.env['PATH'] ?? defaultPath): CommandLookup {
  if (name === '') return { kind: 'no_such_command' }
  // An empty PATH entry means the current directory.
  const candidates = name.includes('/')
    ? [name]
    : path.split(delimiter).map((directory) => join(directory || '.', name))
  let found: CommandLookup = { kind: 'no_such_command' }
  for (const candidate of candidates) {
    const here = check(candidate)
    if (here.kind === 'found') return here
    if (here.kind === 'cannot_run') found = here
  }
  return found
}

/** Returns the interpreter in the file's shebang line, or null if the file has none or cannot be read. */
export function interpreterOf(path: string): string | null {
  const start = Buffer.alloc(interpreterBytesMax)
  try {
    const file = openSync(path, 'r')
    const length = readSync(file, start)
    closeSync(file)
    return /^#![ \t]*([^ \t\n]+)/.exec(start.toString('utf8', 0, length))?.[1] ?? null
  } catch {
    return null
  }
}

function check(candidate: string): CommandLookup {
  try {
    if (!statSync(candidate).isFile()) return { kind: 'cannot_run' }
  } catch {
    return { kind: 'no_such_command' }
  }
  try {
    accessSync(candidate, constants.X_OK)
    return { kind: 'found', path: candidate }
  } catch {
    return { kind: 'cannot_run' }
  }
}
