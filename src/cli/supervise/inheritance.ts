// Reconstructs what this process inherited and its command should inherit in turn. At startup, Node.js marks inherited
// file descriptors as close-on-exec and resets ignored signals. This module must be loaded before the CLI opens a file
// or a connection, which would look inherited.
import { constants } from 'node:fs'
import { basename } from 'node:path'
import { isatty } from 'node:tty'
import { ProcFs } from './procfs.ts'
import type { Descriptor } from './procfs.ts'

const processes = ProcFs.ofThisSystem()
const descriptors = processes?.descriptorsOf(process.pid) ?? []

/** The `stdio` option of `spawn` that passes on every inherited descriptor under its own number. */
export const inheritedStdio = stdioOf(descriptors.filter(isInherited).map(({ fd }) => fd))

/**
 * Whether nohup(1) started this process or its script. Bash and zsh put the program that they start into `_`, and GNU
 * nohup replaces a terminal on stdin with a /dev/null that cannot be read.
 */
export const isUnderNohup =
  ![0, 1, 2].some((fd) => isatty(fd)) &&
  (basename(process.env['_'] ?? '') === 'nohup' ||
    descriptors.some(({ fd, target, mode }) => fd === 0 && target === '/dev/null' && (mode & constants.S_IRUSR) === 0))

/** Node.js itself has opened only anonymous inodes, such as epoll instances, and pipes of which it holds both ends. */
function isInherited({ fd, target, mode }: Descriptor): boolean {
  if (isAnonymous(target)) return false
  const hasBothEnds = descriptors.some((other) => other.target === target && other.mode !== mode)
  if (!target.startsWith('pipe:') || !hasBothEnds) return true
  // The job server of make is such a pipe too.
  const jobServer = /.*--jobserver-(?:auth|fds)=(\d+),(\d+)/s.exec(process.env['MAKEFLAGS'] ?? '')
  if (jobServer?.includes(String(fd)) !== true) return false
  // Make closes the pipe for a recipe that is not recursive, and Node.js may have reused its numbers.
  const precedesNode = descriptors.every((other) => other.fd > fd || !isAnonymous(other.target))
  return precedesNode || (processes?.descriptorsOf(process.ppid) ?? []).some((other) => other.target === target)
}

function isAnonymous(target: string): boolean {
  return target.startsWith('anon_inode:')
}

function stdioOf(fds: readonly number[]): (number | 'ignore')[] {
  return Array.from({ length: Math.max(2, ...fds) + 1 }, (_, fd) => (fd <= 2 || fds.includes(fd) ? fd : 'ignore'))
}
