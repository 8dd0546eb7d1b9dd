// Finds and signals all processes of a supervised command. One system call signals its whole process group, and no fork
// can escape that. But a shell with job control puts its jobs into other groups, and a daemon leaves its session. On
// Linux we find those in /proc (procfs.ts), by session id and by a random mark that every process inherits in its
// environment. Elsewhere only the group is known. A process that leaves the session and clears its environment cannot
// be found.
//
// A process may fork and exit before we inspect it, and its child may do the same. But /proc lists pids in ascending
// order, and a child exists before its parent exits, so every listing contains a process of the command while any is
// alive. The command is therefore gone if every listed process is foreign or was already dead. If a process exits
// before we have classified it, the listing is inconclusive and we list again.
import { ProcFs } from './procfs.ts'
import type { Process } from './procfs.ts'

/** The environment variable with the marks of all enclosing `holdfast run` invocations, outermost first. */
export const markVariable = 'HOLDFAST_RUN'

/** A mark has 32 hex digits. A shorter one might occur by chance in the environment of an unrelated process. */
const markPattern = /^[0-9a-f]{32}$/

/** One listing of /proc is not enough, because pids may wrap around while it is read. */
const conclusiveListingsMin = 2
const listingsMax = 10
/**
 * A foreign process may hang in `exec` and stay unclassifiable, so this many empty scans in a row count as conclusive.
 */
const emptyScansMax = 100
/** Time between two scans. */
export const scanEveryMs = 20

export interface TreeProcess {
  /** The argument for `kill`: a pid, or a negated process group id. */
  readonly target: number
  readonly group: number
}

interface Scan {
  readonly members: readonly TreeProcess[]
  /** Whether an empty result proves that no process of the command is left. */
  readonly isConclusive: boolean
}

export function isMark(text: string): boolean {
  return markPattern.test(text)
}

export class ProcessTree {
  readonly #mark: string
  readonly #processes: ProcFs | null
  /** The command's pid, which is also its group and session id. Null before the start and once the id may be reused. */
  #leader: number | null = null
  /**
   * The command's group id, never reset. It is safe to signal whenever a process of the command is found in the group.
   */
  #group: number | null = null
  #leaderIdentity: string | null = null
  /**
   * Whether the session leader may have been reaped. After that, only the rest of its session keeps its pid reserved.
   */
  #isLeaderReaped = false
  /** The processes that the last scan found. */
  #known: ReadonlyMap<string, Process> = new Map()
  #emptyScans = 0

  /** `mark` is the 32 hex digits that all of the command's processes inherit in `markVariable`. */
  constructor(mark: string, processes: ProcFs | null = ProcFs.ofThisSystem()) {
    if (!isMark(mark)) throw new Error(`invalid process mark "${mark}"`)
    this.#mark = mark
    this.#processes = processes
  }

  /** Whether repeated scans, `scanEveryMs` apart, have shown that all processes of the command have exited. */
  get isGone(): boolean {
    return this.#emptyScans >= emptyScansMax
  }

  started(leader: number): void {
    this.#leader = leader
    this.#group = leader
    this.#leaderIdentity = this.#identityOf(leader)
  }

  /** Must be called as soon as the command's main process has been reaped, or may have been. */
  leaderReaped(): void {
    if (this.#isLeaderReaped || this.#leader === null) return
    const now = this.#identityOf(this.#leader)
    if (now !== null && now !== this.#leaderIdentity) this.#leader = null
    // Record the session's processes now. Later scans need them to verify that the session id has not been reused.
    this.scan()
    this.#isLeaderReaped = true
  }

  /** Returns the live processes of the command. */
  scan(): readonly TreeProcess[] {
    const { members, isConclusive } =
      this.#processes === null ? this.#scanGroup() : this.#scanProcesses(this.#processes)
    if (members.length > 0) this.#emptyScans = 0
    else this.#emptyScans = isConclusive ? emptyScansMax : this.#emptyScans + 1
    return members
  }

  /** Sends a signal once to every process of the command that can be found. */
  signal(signal: NodeJS.Signals): void {
    const group = this.signalGroup(signal) ? this.#leader : null
    const others = this.scan().filter((member) => member.group !== group)
    this.signalFound(others, signal)
  }

  /**
   * Signals the processes from a scan. The command's group is signaled as a whole, in case a process has forked since.
   */
  signalFound(members: readonly TreeProcess[], signal: NodeJS.Signals): void {
    const targets = new Set(members.map(({ target, group }) => (group === this.#group ? -group : target)))
    for (const target of targets) sendSignal(target, signal)
  }

  /** Signals the command's process group, as a terminal does. Returns false once the group id may have been reused. */
  signalGroup(signal: NodeJS.Signals): boolean {
    if (this.#leader === null || this.#isLeaderReaped) return false
    sendSignal(-this.#leader, signal)
    return true
  }

  #scanProcesses(processes: ProcFs): Scan {
    if (!this.#isSessionOurs(processes)) this.#leader = null
    const classified = new Set<number>()
    const ours: Process[] = []
    let conclusive = 0
    for (let listing = 0; listing < listingsMax && conclusive < conclusiveListingsMin; listing++) {
      conclusive++
      for (const pid of processes.ids()) {
        if (classified.has(pid)) continue
        const process = processes.read(pid)
        const isGone = process === null || process.isDead
        const isOurs = process === null ? null : this.#isOurs(process, processes)
        if (isGone || isOurs === null) conclusive = 0
        if (isGone || isOurs !== null) classified.add(pid)
        if (process !== null && isOurs === true) ours.push(process)
      }
      if (ours.some(({ isDead }) => !isDead)) break
    }
    this.#known = new Map(ours.map((process) => [identityOf(process), process]))
    return {
      members: ours.flatMap(({ isDead, pid, group }) => (isDead ? [] : [{ target: pid, group }])),
      isConclusive: conclusive >= conclusiveListingsMin,
    }
  }

  /** Whether the process belongs to the command, or null if that cannot be determined right now. */
  #isOurs(process: Process, processes: ProcFs): boolean | null {
    if (process.session === this.#leader || this.#known.has(identityOf(process))) return true
    return process.isDead ? null : (processes.environmentOf(process)?.includes(this.#mark) ?? null)
  }

  /**
   * The kernel reuses the leader's pid only after its session is empty. So the session is still the command's as long
   * as each scan finds a process in it that the previous scan also found.
   */
  #isSessionOurs(processes: ProcFs): boolean {
    if (!this.#isLeaderReaped) return true
    return [...this.#known.values()].some(({ pid }) => {
      const process = processes.read(pid)
      return process !== null && process.session === this.#leader && this.#known.has(identityOf(process))
    })
  }

  #identityOf(pid: number): string | null {
    const found = this.#processes?.read(pid) ?? null
    return found === null ? null : identityOf(found)
  }

  #scanGroup(): Scan {
    const leader = this.#leader
    if (leader !== null && sendSignal(-leader, 0))
      return { members: [{ target: -leader, group: leader }], isConclusive: true }
    if (this.#isLeaderReaped) this.#leader = null
    return { members: [], isConclusive: true }
  }
}

/** Identifies a process by pid and start time, because pids are reused. */
function identityOf({ pid, startedAt }: Process): string {
  return `${pid} ${startedAt}`
}

/** Sends a signal. Returns false if the process does not exist or we lack permission to signal it. */
export function sendSignal(target: number, signal: NodeJS.Signals | 0): boolean {
  try {
    process.kill(target, signal)
    return true
  } catch {
    return false
  }
}

/**
 * Returns the environment for child processes, without the access key: they need no permission to acquire other locks.
 */
export function environmentWithoutKey(): NodeJS.ProcessEnv {
  const { HOLDFAST_KEY: _key, HOLDFAST_KEY_FILE: _file, ...rest } = process.env
  return rest
}
