// Creates the pipe for the output of `holdfast file update`'s command. Node.js can give a child only a socket, which
// Linux cannot open as /dev/stdout. A script that ignored this error would replace the file with empty output.
import { spawnSync } from 'node:child_process'
import { constants, mkdtempSync, openSync, rmSync } from 'node:fs'
import { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Readable } from 'node:stream'

export interface Pipe {
  readonly reader: Readable
  /** A descriptor, which the caller closes once the child has it. */
  readonly writer: number
}

/** Returns null on other systems, where a socket is enough, and without `mkfifo` or a writable temporary directory. */
export function openPipe(): Pipe | null {
  const directory = process.platform === 'linux' ? makeTemporaryDirectory() : null
  if (directory === null) return null
  try {
    const path = join(directory, 'stdout')
    if (spawnSync('mkfifo', ['--', path], { stdio: 'ignore' }).status !== 0) return null
    // Opening one end blocks until the other one is open, except for a non-blocking reader.
    const fd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK)
    const writer = openSync(path, constants.O_WRONLY)
    return { reader: new Socket({ fd, writable: false }), writer }
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

function makeTemporaryDirectory(): string | null {
  try {
    return mkdtempSync(join(tmpdir(), 'holdfast-'))
  } catch {
    return null
  }
}
