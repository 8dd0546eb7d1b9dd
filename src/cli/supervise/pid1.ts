// Handles running as PID 1, in a container without an init process. PID 1 must install a handler for every signal that
// should terminate it, because the kernel drops unhandled ones. It also inherits all orphans, which stay zombies until
// it reaps them. Node.js can only reap children that it spawned, so our container image runs tini as PID 1, and in
// other containers we can only warn about zombies.
import { ProcFs } from './procfs.ts'
import { terminationSignals, signalCode } from './signals.ts'

export const isPid1 = process.pid === 1

/** As PID 1, emulates the default action of termination signals: the process exits unless it has another listener. */
export function exitOnSignalsAsPid1(): void {
  if (!isPid1) return
  for (const signal of terminationSignals) {
    process.on(signal, () => {
      if (process.listenerCount(signal) === 1) process.exit(signalCode(signal))
    })
  }
}

/** Calls `warn` once if this process is PID 1 and has inherited orphans that remain zombies. */
export function warnOfZombies(warn: (message: string) => void): Disposable {
  const processes = isPid1 ? ProcFs.ofThisSystem() : null
  let seen = new Set<number>()
  // Our own children are also zombies until Node.js reaps them, so a zombie counts only if two scans in a row see it.
  const scan = (): void => {
    const zombies = (processes?.ids() ?? []).filter((pid) => {
      const found = processes?.read(pid)
      return found?.isDead === true && found.parent === process.pid
    })
    const isOrphan = zombies.some((pid) => seen.has(pid))
    seen = new Set(zombies)
    if (!isOrphan) return
    process.off('SIGCHLD', scan)
    warn(
      'orphaned child processes remain as zombies, because holdfast is PID 1 and cannot reap them. ' +
        'Start the container with an init process, such as `docker run --init` or tini',
    )
  }
  if (processes !== null) process.on('SIGCHLD', scan)
  return { [Symbol.dispose]: () => void process.off('SIGCHLD', scan) }
}
