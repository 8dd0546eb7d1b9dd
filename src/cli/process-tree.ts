// The processes of a command: its process group, and whatever has left that group. One system call signals the whole
// group, and no fork can escape it. But a shell with job control puts its jobs into other groups, and a daemon leaves
// its session. On Linux we find those in /proc (processes.ts), by their session and by a mark in the environment that
// every process inherits. Elsewhere we only know the group. Nobody can find a process that has left the session and
// cleared its environment.
//
// A process may start another and end before we have looked at it, and that one may do the same. But /proc lists by
// rising ids, and a child is there before its parent is gone: as long as anything of the command lives, every listing
// has a process of it. So nothing is left if all that are listed prove to be strangers, or were dead before. One that
// ends before it was judged proves nothing, and we list again.
import { Processes } from './processes.ts'
import type { Process } from './processes.ts'

/** Has the marks of all runs that a process is part of, the outermost first. */
export const markVariable = 'HOLDFAST_RUN'

/** Anything shorter might occur in the environment of an unrelated process. */
const markPattern = /^[0-9a-f]{32}$/

/** One is not enough, because the ids may start again from the bottom while it is made. */
const conclusiveListingsMin = 2
const listingsMax = 10
/** A stranger may hang between two programs for ever. So many scans in a row that found nothing count as conclusive. */
const emptyScansMax = 100
/** Time between two scans. */
export const scanEveryMs = 20

export interface Member {
  /** For `kill`: negative for a whole group. */
  readonly target: number
  readonly group: number
}

interface Scan {
  readonly members: readonly Member[]
  /** If it has found nothing, there is nothing. */
  readonly isConclusive: boolean
}

export function isMark(text: string): boolean {
  return markPattern.test(text)
}

export class ProcessTree {
  readonly #mark: string
  readonly #processes: Processes | null
  /** Id of the command's process, group and session; null before the start, and once it may belong to others. */
  #leader: number | null = null
  /** The same id, for ever. It is the command's group whenever a process of the command is found in it. */
  #group: number | null = null
  #leaderIdentity: string | null = null
  /** The leader may have been reaped. Then only the processes that are left in its session reserve its id. */
  #isLeaderReaped = false
  /** The processes that the last scan found. */
  #known: ReadonlyMap<string, Process> = new Map()
  #emptyScans = 0

  /** `mark`: 32 hexadecimal digits, in `markVariable` in the environment of all its processes. */
  constructor(mark: string, processes: Processes | null = Processes.ofThisSystem()) {
    if (!isMark(mark)) throw new Error(`"${mark}" marks nothing`)
    this.#mark = mark
    this.#processes = processes
  }

  /** Whether the scans, `scanEveryMs` apart, have shown that nothing of the command runs any more. */
  get isGone(): boolean {
    return this.#emptyScans >= emptyScansMax
  }

  started(leader: number): void {
    this.#leader = leader
    this.#group = leader
    this.#leaderIdentity = this.#identityOf(leader)
  }

  /** To be called as soon as the leader was reaped, or may have been. */
  leaderReaped(): void {
    if (this.#isLeaderReaped || this.#leader === null) return
    const now = this.#identityOf(this.#leader)
    if (now !== null && now !== this.#leaderIdentity) this.#leader = null
    // Records the processes in the session. Only they can show later that it is still the same session.
    this.scan()
    this.#isLeaderReaped = true
  }

  /** The living processes of the command. */
  scan(): readonly Member[] {
    const { members, isConclusive } =
      this.#processes === null ? this.#scanGroup() : this.#scanProcesses(this.#processes)
    if (members.length > 0) this.#emptyScans = 0
    else this.#emptyScans = isConclusive ? emptyScansMax : this.#emptyScans + 1
    return members
  }

  /** Sends a signal once to every process that can be found. */
  signal(signal: NodeJS.Signals): void {
    const group = this.signalGroup(signal) ? this.#leader : null
    const others = this.scan().filter((member) => member.group !== group)
    this.signalFound(others, signal)
  }

  /** Signals what a scan has just found, and the command's group as a whole: a process may have handed on since. */
  signalFound(members: readonly Member[], signal: NodeJS.Signals): void {
    const targets = new Set(members.map(({ target, group }) => (group === this.#group ? -group : target)))
    for (const target of targets) send(target, signal)
  }

  /** Signals the command's group, as a terminal does. False if the leader is gone: then the group may be another's. */
  signalGroup(signal: NodeJS.Signals): boolean {
    if (this.#leader === null || this.#isLeaderReaped) return false
    send(-this.#leader, signal)
    return true
  }

  #scanProcesses(processes: Processes): Scan {
    if (!this.#isSessionOurs(processes)) this.#leader = null
    const judged = new Set<number>()
    const ours: Process[] = []
    let conclusive = 0
    for (let listing = 0; listing < listingsMax && conclusive < conclusiveListingsMin; listing++) {
      conclusive++
      for (const pid of processes.ids()) {
        if (judged.has(pid)) continue
        const process = processes.read(pid)
        const isGone = process === null || process.isDead
        const isOurs = process === null ? null : this.#isOurs(process, processes)
        if (isGone || isOurs === null) conclusive = 0
        if (isGone || isOurs !== null) judged.add(pid)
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

  /** Null if that cannot be said at this moment. */
  #isOurs(process: Process, processes: Processes): boolean | null {
    if (process.session === this.#leader || this.#known.has(identityOf(process))) return true
    return process.isDead ? null : (processes.environmentOf(process)?.includes(this.#mark) ?? null)
  }

  /**
   * The system gives the leader's id to another process only when its session is empty. So it is the same session as
   * long as each scan finds a process in it that the scan before had found.
   */
  #isSessionOurs(processes: Processes): boolean {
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
    if (leader !== null && send(-leader, 0))
      return { members: [{ target: -leader, group: leader }], isConclusive: true }
    if (this.#isLeaderReaped) this.#leader = null
    return { members: [], isConclusive: true }
  }
}

/** Two processes may have the same id, but not the same start time as well. */
function identityOf({ pid, startedAt }: Process): string {
  return `${pid} ${startedAt}`
}

/** False if there is no such process, or we may not signal it. */
export function send(target: number, signal: NodeJS.Signals | 0): boolean {
  try {
    process.kill(target, signal)
    return true
  } catch {
    return false
  }
}
