// `holdfast` as PID 1, in a container without an init process. Linux gives that process two duties. It must handle every
// signal that is to end it, because the kernel drops the others. And it inherits all orphans, which stay zombies until
// it waits for them. Node.js can only wait for children that it has spawned, so the container image runs tini as PID 1,
// and in other containers we can only report the zombies.
import { Processes } from './processes.ts'
import { endingSignals, signalCode } from './signals.ts'

export const isFirstProcess = process.pid === 1

/** Restores the default action of these signals: without another listener, the process exits. */
export function exitOnSignalsAsFirstProcess(): void {
  if (!isFirstProcess) return
  for (const signal of endingSignals) {
    process.on(signal, () => {
      if (process.listenerCount(signal) === 1) process.exit(signalCode(signal))
    })
  }
}

/** Calls `warn` once, when orphans begin to pile up as zombies. */
export function warnOfZombies(warn: (message: string) => void): Disposable {
  const processes = isFirstProcess ? Processes.ofThisSystem() : null
  let seen = new Set<number>()
  // Our own children are zombies too until Node.js has reaped them, so a zombie counts only if it is seen twice.
  const look = (): void => {
    const zombies = (processes?.ids() ?? []).filter((pid) => {
      const found = processes?.read(pid)
      return found?.isDead === true && found.parent === process.pid
    })
    const isOrphan = zombies.some((pid) => seen.has(pid))
    seen = new Set(zombies)
    if (!isOrphan) return
    process.off('SIGCHLD', look)
    warn(
      'orphans of the command stay zombies, because holdfast is PID 1 and cannot reap them. ' +
        'Start the container with an init process, such as `docker run --init` or tini',
    )
  }
  if (processes !== null) process.on('SIGCHLD', look)
  return { [Symbol.dispose]: () => void process.off('SIGCHLD', look) }
}
