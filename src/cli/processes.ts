// What Linux tells of all processes in /proc (see proc(5)). It is no snapshot: processes start and end while we read.
import { existsSync, readdirSync, readFileSync } from 'node:fs'

/** `PF_EXITING` and `PF_KTHREAD` of the flags in /proc/PID/stat. */
const exitingFlag = 0x00000004
const kernelThreadFlag = 0x00200000

export interface Process {
  readonly pid: number
  readonly parent: number
  readonly group: number
  /** 0 in a container, as of `docker exec`, if the session was begun outside. */
  readonly session: number
  /** A thread of the kernel, or a program that was started without any variable. */
  readonly hasNoEnvironment: boolean
  /** In ticks since boot. Together with `pid` it names a process for ever. */
  readonly startedAt: string
  /** It is ending, and may have lost its environment already. */
  readonly isEnding: boolean
  /** It has ended, but nobody has waited for it yet. */
  readonly isDead: boolean
  /** Its first thread has ended. /proc shows it as dead, though others run. */
  readonly isWithoutMainThread: boolean
}

export class Processes {
  readonly #folder: string

  constructor(folder: string) {
    this.#folder = folder
  }

  /** Null on systems without such a folder. */
  static ofThisSystem(): Processes | null {
    return existsSync('/proc/self/stat') ? new Processes('/proc') : null
  }

  /** Of all processes but this one. The highest come first: they are mostly the newest, and the first to end. */
  ids(): readonly number[] {
    const ids = readdirSync(this.#folder).map(Number)
    return ids.filter((pid) => Number.isInteger(pid) && pid !== process.pid).sort((a, b) => b - a)
  }

  /**
   * Empty if it has none, or belongs to another user. Null if that cannot be said at this moment: the process is between
   * two programs, or ends.
   */
  environmentOf({ pid, hasNoEnvironment, isWithoutMainThread }: Process): string | null {
    if (hasNoEnvironment) return ''
    const folder = `${this.#folder}/${pid}`
    try {
      const thread = isWithoutMainThread ? readdirSync(`${folder}/task`).find((id) => id !== String(pid)) : undefined
      return (
        readFileSync(thread === undefined ? `${folder}/environ` : `${folder}/task/${thread}/environ`, 'latin1') || null
      )
    } catch {
      // The files of a process that ends belong to root.
      return this.read(pid)?.isEnding === false ? '' : null
    }
  }

  /** Null if there is no such process. */
  read(pid: number): Process | null {
    try {
      const stat = readFileSync(`${this.#folder}/${pid}/stat`, 'latin1')
      // The process name, in parentheses, may contain anything. The state, which follows, is the third field.
      const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
      const field = (number: number): string => fields[number - 3] ?? ''
      const isZombie = field(3) === 'Z'
      const isWithoutMainThread = isZombie && Number(field(20)) > 1
      const flags = Number(field(9))
      // `exec` says where the code begins only after it has said where the environment begins and ends.
      const isEmpty = Number(field(26)) > 0 && Number(field(50)) > 0 && field(50) === field(51)
      return {
        pid,
        parent: Number(field(4)),
        group: Number(field(5)),
        session: Number(field(6)),
        hasNoEnvironment: (flags & kernelThreadFlag) !== 0 || isEmpty,
        startedAt: field(22),
        isEnding: (flags & exitingFlag) !== 0 && !isWithoutMainThread,
        isDead: field(3) === 'X' || (isZombie && !isWithoutMainThread),
        isWithoutMainThread,
      }
    } catch {
      return null
    }
  }
}
