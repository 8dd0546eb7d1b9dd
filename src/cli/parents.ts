// npx passes no signals on: whoever ends `npx holdfast ..` would leave the lock and its command behind. So a program
// that npx has started ends together with it.
import { existsSync, readFileSync } from 'node:fs'
import { isFirstProcess } from './first-process.ts'
import { endingSignals } from './signals.ts'

const lookEveryMs = 250

/** Ends this process with SIGTERM when the program that started it is gone. */
export function endWithParent(): void {
  if (isFirstProcess) return
  const parents = parentsNow()
  const timer = setInterval(() => {
    if (parentsNow() === parents) return
    clearInterval(timer)
    process.kill(process.pid, 'SIGTERM')
  }, lookEveryMs).unref()
  // Control-C reaches all of us. A second signal would cut an orderly end short.
  for (const signal of endingSignals) {
    process.on(signal, () => {
      clearInterval(timer)
      if (process.listenerCount(signal) > 1) return
      process.removeAllListeners(signal)
      process.kill(process.pid, signal)
    })
  }
}

/** The same, only if that program is npx. */
export function endWithNpx(): void {
  // npm sets this variable also for what the programs start that it has started, so we look at our own parents.
  if (process.env['npm_command'] === 'exec' && parentsNow().split(' ').some(isNpx)) endWithParent()
}

/** npm starts programs in a shell, which may outlive it. */
function parentsNow(): string {
  const isInShell = process.env['npm_command'] !== undefined && existsSync('/proc/self/stat')
  return `${process.ppid} ${isInShell ? parentOf(process.ppid) : ''}`
}

function parentOf(pid: number | string): string {
  const stat = read(`/proc/${pid}/stat`)
  // The process name, in parentheses, may contain anything.
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ')[1] ?? ''
}

function isNpx(pid: string): boolean {
  return /^npm exec .*\bholdfast\b/.test(read(`/proc/${pid}/cmdline`))
}

function read(file: string): string {
  try {
    return readFileSync(file, 'latin1')
  } catch {
    return ''
  }
}
