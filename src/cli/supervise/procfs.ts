// Reads process information from Linux's /proc (see proc(5)). Reads are not atomic: processes start and exit meanwhile.
import { closeSync, lstatSync, openSync, readdirSync, readFileSync, readlinkSync, readSync } from 'node:fs'

/** The bits `PF_EXITING` and `PF_KTHREAD` in the flags field of /proc/PID/stat. */
const exitingFlag = 0x00000004
const kernelThreadFlag = 0x00200000
/** The bits of an exit status that hold the signal, as in `WTERMSIG`. */
const signalBits = 0x7f

export interface Process {
  readonly pid: number
  /** The first 15 bytes of the program's name. */
  readonly name: string
  readonly parent: number
  readonly group: number
  /** The session id. It is 0 inside a container if the session started outside it, as with `docker exec`. */
  readonly session: number
  readonly hasTerminal: boolean
  /** Bit n - 1 is set if the process has a handler for signal n. */
  readonly caughtSignals: number
  /** True for a kernel thread, and for a program started with an empty environment. */
  readonly hasNoEnvironment: boolean
  /** The start time in clock ticks since boot. Together with `pid` it identifies a process uniquely. */
  readonly startedAt: number
  /** The process is exiting, and its environment may already be unreadable. */
  readonly isExiting: boolean
  /** The process has exited but has not been reaped yet (a zombie). */
  readonly isDead: boolean
  /** The signal that has ended a zombie. Null if there was none, or if the process belongs to another user. */
  readonly fatalSignal: number | null
  /** The main thread has exited, so /proc shows the process as a zombie although other threads still run. */
  readonly isWithoutMainThread: boolean
  /** The process exists, but /proc does not show it. Its other fields are then estimates. */
  readonly isHidden: boolean
}

export type Placement = Pick<Process, 'pid' | 'parent' | 'group' | 'session' | 'startedAt'>

/** Describes a live process of which nothing can be read. */
export function hiddenProcess(placement: Placement): Process {
  return {
    ...placement,
    name: 'hidden process',
    hasTerminal: false,
    caughtSignals: 0,
    hasNoEnvironment: true,
    isExiting: false,
    isDead: false,
    fatalSignal: null,
    isWithoutMainThread: false,
    isHidden: true,
  }
}

export interface Descriptor {
  readonly fd: number
  /** A path, or a text such as `pipe:[1234]`. */
  readonly target: string
  /** The owner's permission bits tell whether it is open for reading and for writing. */
  readonly mode: number
}

export class ProcFs {
  readonly #directory: string
  #hasHidepid: boolean | undefined

  constructor(directory: string) {
    this.#directory = directory
  }

  /** Returns null on systems without /proc, or if it shows another PID namespace, whose pids mean other processes. */
  static ofThisSystem(): ProcFs | null {
    return orNull(() => readlinkSync('/proc/self')) === String(process.pid) ? new ProcFs('/proc') : null
  }

  /**
   * Whether /proc is mounted with `hidepid`. It then hides the processes of other users, and also the user's own if they
   * are setuid, have file capabilities or forbid core dumps.
   */
  get hasHidepid(): boolean {
    return (this.#hasHidepid ??= /^\S+ \/proc proc \S*\bhidepid=/m.test(this.#text('self/mounts')))
  }

  /** Returns a view that lists and reads the processes only once, for several readers at the same moment. */
  snapshot(): ProcFs {
    return new Snapshot(this.#directory)
  }

  /** Whether a pid, or a negated group id, is in use. It asks the kernel directly, which hides nothing. */
  exists(target: number): boolean {
    try {
      return process.kill(target, 0)
    } catch (error) {
      return error instanceof Error && 'code' in error && error.code === 'EPERM'
    }
  }

  /** Returns the pids of a visible process's children, including the hidden ones. */
  childrenOf(pid: number): readonly number[] {
    const threads = orNull(() => readdirSync(`${this.#directory}/${pid}/task`)) ?? []
    return threads.flatMap((id) => this.#text(`${pid}/task/${id}/children`).match(/\d+/g) ?? []).map(Number)
  }

  /** Returns all pids except our own, highest first: those are usually the newest processes and the first to exit. */
  ids(): readonly number[] {
    const ids = readdirSync(this.#directory).map(Number)
    return ids.filter((pid) => Number.isInteger(pid) && pid !== process.pid).sort((a, b) => b - a)
  }

  /** Returns the id that the kernel assigned last, to a process or a thread, or 0 if it is unknown. */
  newestId(): number {
    return Number(this.#text('loadavg').split(' ')[4]) || 0
  }

  /**
   * Returns the process's environment, which is empty if it has none or belongs to another user. Returns null if it
   * cannot be read right now, because the process is in `exec` or exiting.
   */
  environmentOf({ pid, hasNoEnvironment, isWithoutMainThread }: Process): string | null {
    if (hasNoEnvironment) return ''
    const directory = `${this.#directory}/${pid}`
    try {
      const thread = isWithoutMainThread ? readdirSync(`${directory}/task`).find((id) => id !== String(pid)) : undefined
      return (
        readFileSync(thread === undefined ? `${directory}/environ` : `${directory}/task/${thread}/environ`, 'latin1') ||
        null
      )
    } catch {
      // The /proc files of an exiting process belong to root, so a read error need not mean another user's process.
      return this.read(pid)?.isExiting === false ? '' : null
    }
  }

  /** Returns RLIMIT_LOCKS, where each value is a decimal number or `unlimited`. Returns null if it cannot be read. */
  lockLimitOf(pid: number): { readonly soft: string; readonly hard: string } | null {
    const [, soft, hard] = /^Max file locks +(\w+) +(\w+)/m.exec(this.#text(`${pid}/limits`)) ?? []
    return soft === undefined || hard === undefined ? null : { soft, hard }
  }

  /** Returns the soft limit that `ulimit -v` sets, in bytes. */
  addressSpaceLimitOf(pid: number): number {
    return Number(/^Max address space +(\d+)/m.exec(this.#text(`${pid}/limits`))?.[1] ?? Infinity)
  }

  /** Returns the open file descriptors of a process, or none if it belongs to another user. */
  descriptorsOf(pid: number): readonly Descriptor[] {
    const directory = `${this.#directory}/${pid}/fd`
    return (orNull(() => readdirSync(directory)) ?? []).flatMap((fd) => {
      const link = `${directory}/${fd}`
      return orNull(() => ({ fd: Number(fd), target: readlinkSync(link), mode: lstatSync(link).mode })) ?? []
    })
  }

  /** Returns the targets of stdin, stdout and stderr, with null for a closed one. Returns null if they cannot be read. */
  streamsOf(pid: number): readonly (string | null)[] | null {
    const directory = `${this.#directory}/${pid}/fd`
    return orNull(() => {
      const open = readdirSync(directory)
      return ['0', '1', '2'].map((fd) => (open.includes(fd) ? readlinkSync(`${directory}/${fd}`) : null))
    })
  }

  /** Returns the path of the process's executable, or an empty string if it cannot be read. */
  programOf(pid: number): string {
    return orNull(() => readlinkSync(`${this.#directory}/${pid}/exe`)) ?? ''
  }

  /** Returns a number that stays the same until the process runs again, or null if it is not sleeping. */
  sleepOf(pid: number): number | null {
    const [, sleeps] = /^State:\s+S.*^voluntary_ctxt_switches:\s+(\d+)/ms.exec(this.#text(`${pid}/status`)) ?? []
    return sleeps === undefined ? null : Number(sleeps)
  }

  /** Returns null if the process does not exist, or is hidden. */
  read(pid: number): Process | null {
    try {
      const stat = readStat(`${this.#directory}/${pid}/stat`)
      // Skip the process name, which is in parentheses and may contain any character. The state after it is field 3.
      const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
      const field = (number: number): string => fields[number - 3] ?? ''
      const isZombie = field(3) === 'Z'
      const isWithoutMainThread = isZombie && Number(field(20)) > 1
      const flags = Number(field(9))
      // `exec` sets startcode (field 26) after env_start and env_end (50, 51), so those are valid once it is nonzero.
      const isEmpty = Number(field(26)) > 0 && Number(field(50)) > 0 && field(50) === field(51)
      return {
        pid,
        name: stat.slice(stat.indexOf('(') + 1, stat.lastIndexOf(')')),
        parent: Number(field(4)),
        group: Number(field(5)),
        session: Number(field(6)),
        hasTerminal: Number(field(7)) !== 0,
        caughtSignals: Number(field(34)),
        hasNoEnvironment: (flags & kernelThreadFlag) !== 0 || isEmpty,
        startedAt: Number(field(22)),
        isExiting: (flags & exitingFlag) !== 0 && !isWithoutMainThread,
        isDead: field(3) === 'X' || (isZombie && !isWithoutMainThread),
        fatalSignal: isZombie ? Number(field(52)) & signalBits || null : null,
        isWithoutMainThread,
        isHidden: false,
      }
    } catch {
      return null
    }
  }

  /** Returns the content of a file, or an empty string if it cannot be read. */
  #text(file: string): string {
    return orNull(() => readFileSync(`${this.#directory}/${file}`, 'latin1')) ?? ''
  }
}

class Snapshot extends ProcFs {
  #ids: readonly number[] | undefined
  readonly #processes = new Map<number, Process | null>()
  readonly #environments = new Map<number, string | null>()

  override ids(): readonly number[] {
    return (this.#ids ??= super.ids())
  }

  override read(pid: number): Process | null {
    if (!this.#processes.has(pid)) this.#processes.set(pid, super.read(pid))
    return this.#processes.get(pid) ?? null
  }

  override environmentOf(found: Process): string | null {
    if (!this.#environments.has(found.pid)) this.#environments.set(found.pid, super.environmentOf(found))
    return this.#environments.get(found.pid) ?? null
  }
}

/** /proc/PID/stat has 52 fields of at most 64 bytes, and the kernel returns them in one read. */
const statBuffer = Buffer.allocUnsafe(4096)

/** Takes a quarter of the time of `readFileSync`, which allocates 64 KiB twice for a file of unknown size. */
function readStat(path: string): string {
  const file = openSync(path, 'r')
  try {
    return statBuffer.toString('latin1', 0, readSync(file, statBuffer))
  } finally {
    closeSync(file)
  }
}

function orNull<Value>(read: () => Value): Value | null {
  try {
    return read()
  } catch {
    return null
  }
}
