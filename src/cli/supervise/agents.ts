// Recognizes the processes that have given up their standard streams, as gpg-agent and ssh-agent do. Such a process can
// no longer add to the input or output of the command that started it.
import { constants } from 'node:fs'
import type { Process, ProcFs } from './procfs.ts'

const shells = /\/(?:[a-z]{0,2}sh|ksh93|busybox)$/
/** POSIX leaves the descriptors below this one to scripts, so a shell keeps its own from here on. */
const firstShellDescriptor = 10

/** Returns false if the descriptors of the process cannot be read. */
export function hasGivenUpStreams(processes: ProcFs, found: Process): boolean {
  const { pid } = found
  const isShell = shells.test(processes.programOf(pid))
  const sleep = isShell ? processes.sleepOf(pid) : null
  const streams = processes.streamsOf(pid)
  if (streams === null || !(streams.every(isDiscarded) || isCoprocess(found, streams))) return false
  if (isShell) {
    if (hasSavedOutput(processes, pid)) return false
    // A shell that ran meanwhile may have been seen halfway through a redirection.
    if (sleep === null || processes.sleepOf(pid) !== sleep) return false
  }
  // /proc also shows no descriptors for a process that is exiting, or whose main thread has exited.
  const now = processes.read(pid)
  return now?.startedAt === found.startedAt && !now.isExiting && !now.isDead && !now.isWithoutMainThread
}

function isDiscarded(target: string | null): boolean {
  return target === null || target === '/dev/null'
}

/** Whether the process serves a daemon through a pair of pipes, as scdaemon serves gpg-agent. */
function isCoprocess({ parent, session }: Process, streams: readonly (string | null)[]): boolean {
  const [stdin, stdout, stderr = null] = streams
  return parent === session && [stdin, stdout].every((target) => target?.startsWith('pipe:')) && isDiscarded(stderr)
}

/** During a step such as `make >/dev/null 2>&1`, a shell redirects its own streams, and keeps copies to restore them. */
function hasSavedOutput(processes: ProcFs, pid: number): boolean {
  return processes
    .descriptorsOf(pid)
    .some(
      ({ fd, target, mode }) => fd >= firstShellDescriptor && (mode & constants.S_IWUSR) !== 0 && !isDiscarded(target),
    )
}
