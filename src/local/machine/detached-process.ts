// Starts a Node.js program in a session of its own, which shares no file with the caller of this process.
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { closeSync, existsSync, openSync, readdirSync } from 'node:fs'

interface DetachedOptions {
  /** With `pipe`, the program reads the end of its input when this process has exited. */
  readonly input: 'ignore' | 'pipe'
  /** The descriptor for stdout and stderr. */
  readonly output: number
}

/** At startup, Node.js marks the descriptors up to this one as close-on-exec. It misses higher ones after a gap. */
const lastMarkedDescriptor = 15

export function spawnDetached(args: readonly string[], { input, output }: DetachedOptions): ChildProcess {
  const nothing = openSync('/dev/null', 'r')
  try {
    // `spawn` cannot close a descriptor in the child, but it can replace it.
    const unmarked = openDescriptors().filter((fd) => fd > lastMarkedDescriptor)
    const others = Array.from({ length: Math.max(2, ...unmarked) + 1 }, (_, fd) =>
      unmarked.includes(fd) ? nothing : ('ignore' as const),
    )
    return spawn(process.execPath, args, { detached: true, stdio: [input, output, output, ...others.slice(3)] })
  } finally {
    closeSync(nothing)
  }
}

function openDescriptors(): readonly number[] {
  if (!existsSync('/dev/fd')) return []
  // The listing includes the descriptor that has read it.
  return readdirSync('/dev/fd')
    .filter((name) => existsSync(`/dev/fd/${name}`))
    .map(Number)
}
