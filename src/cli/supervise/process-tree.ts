// Finds and signals all processes of a supervised command. Without /proc, only its process group is known. On Linux, a
// process belongs to the command if any of these holds:
//
// - Its environment has the command's random mark.
// - Its parent belongs to the command. This finds a job under `su -`, which has a new session and a clean environment.
// - A process of the command created its session. A session contains only descendants of its creator.
// - It is in the session that the command shares with a terminal, and has the command's mark as a limit (launch.ts).
//
// A process may fork and exit before we inspect it, and its child may do the same. But /proc lists pids in ascending
// order, and a child exists before its parent exits, so every listing contains a process of the command while any is
// alive. The command is therefore gone if every listed process is foreign or was already dead. If a process exits
// before we have classified it, the listing is inconclusive and we list again.
//
// With `hidepid`, /proc omits live processes, so absence from it proves nothing. A process that is known to belong to the
// command remains a member until the kernel says that its pid is unused, and so does the command's own process group.
// The main process is known from the start, and other hidden processes are found as the children of visible ones.
import { switchOf } from '../../base/switches.ts'
import { hasGivenUpStreams } from './agents.ts'
import { hiddenProcess, ProcFs } from './procfs.ts'
import type { Placement, Process } from './procfs.ts'

/** The environment variable with the marks of all enclosing `holdfast run` invocations, outermost first. */
export const markVariable = 'HOLDFAST_RUN'
export const watchdogTitle = 'holdfast watchdog'

/** A mark has 32 hex digits. A shorter one might occur by chance in the environment of an unrelated process. */
const markPattern = /^[0-9a-f]{32}$/

/** One listing of /proc is not enough, because pids may wrap around while it is read. */
const conclusiveListingsMin = 2
const listingsMax = 10
/**
 * A foreign process may hang in `exec` and stay unclassifiable, so this many empty scans in a row count as conclusive.
 */
const emptyScansMax = 100
/** The limits of `#newestMembers`: how far it looks back from the newest pid, and how many pids it inspects in all. */
const lookBackMax = 32
const inspectionsMax = 1000
/** Time between two scans. */
export const scanEveryMs = 20
/** Time between two calls of `track`. */
export const trackEveryMs = 500

/** The command's main process. */
export interface Leader {
  readonly pid: number
  /** As in `Process`, or 0 if /proc is missing or hides the process. */
  readonly startedAt: number
  /** The session that it shares with `run` and foreign processes, or null if it leads its own session and group. */
  readonly sharedSession: number | null
}

/**
 * A process of the command. Without /proc, one member stands for its whole process group. A negative pid stands for the
 * hidden rest of that group.
 */
export type Member = Placement & Pick<Process, 'name' | 'caughtSignals' | 'isHidden'>

/** What one tree tells another about a process that it has tracked. */
export type TrackedProcess = Placement & Pick<Process, 'isHidden'>

export function isMark(text: string): boolean {
  return markPattern.test(text)
}

/** Returns 52 bits of the mark as a value for a resource limit. */
export function markAsLimit(mark: string): string {
  return BigInt(`0x1${mark.slice(0, 13)}`).toString()
}

export class ProcessTree {
  readonly #mark: string
  readonly #processes: ProcFs | null
  #leader: Leader | null = null
  /** Whether the leader may have been reaped. After that, only the rest of its session keeps its pid reserved. */
  #isLeaderReaped = false
  /** The sessions that processes of the command have created. */
  readonly #sessions = new Set<number>()
  /** The processes of the command that the last scan found, by pid. */
  #known = new Map<number, Process>()
  /** The other pids of the last scan. */
  #foreign = new Set<number>()
  /** The processes that no longer belong to the command, although they may have its mark, by pid. */
  readonly #disowned = new Map<number, TrackedProcess>()
  #emptyScans = 0
  #isKilled = false
  #hasSeenHidden = false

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

  /** Whether descendants may have been missed: those of a hidden process can be found only in the command's own group. */
  get mayBeIncomplete(): boolean {
    return this.#hasSeenHidden && this.#leader?.sharedSession !== null
  }

  /** The agents that have been disowned. Some may have exited. */
  get disowned(): readonly TrackedProcess[] {
    return [...this.#disowned.values()]
  }

  started(leader: Leader): void {
    const { pid, startedAt, sharedSession } = leader
    this.#leader = leader
    this.#foreign.clear()
    if (sharedSession === null) this.#sessions.add(pid)
    if (this.#processes === null) return
    const group = sharedSession === null ? pid : (this.#processes.read(process.pid)?.group ?? 0)
    const unread = hiddenProcess({ pid, parent: 0, group, session: sharedSession ?? pid, startedAt })
    this.#known.set(pid, { ...unread, isHidden: startedAt === 0 })
  }

  /** Must be called as soon as the command's main process has been reaped, or may have been. */
  leaderReaped(): void {
    if (this.#isLeaderReaped || this.#leader === null) return
    // Record the session's processes now. Later scans need them to verify that the session id has not been reused.
    this.scan()
    this.#isLeaderReaped = true
  }

  /** Returns the live processes of the command. */
  scan(): readonly Member[] {
    if (this.#processes === null) return this.#scanGroup(this.#leader?.pid ?? 0)
    const isConclusive = this.#classifyAll(this.#processes, new Set())
    if (!isConclusive && this.#members().length === 0) {
      const [newest] = this.#newestMembers()
      if (newest !== undefined) this.#add(newest)
    }
    const members = this.#members()
    if (members.length > 0) this.#emptyScans = 0
    else this.#emptyScans = isConclusive ? emptyScansMax : this.#emptyScans + 1
    return members
  }

  /**
   * Records new descendants while their parents are alive. It is much cheaper than `scan`, because it skips the pids
   * that were foreign last time, but for that reason it can miss a process. Returns all recorded processes.
   */
  track(processes = this.#processes): readonly TrackedProcess[] {
    if (processes !== null) this.#classifyAll(processes, this.#foreign)
    return [...this.#known.values()]
  }

  /** Returns the live processes of the command at the cost of `track`. It can miss one, so a `scan` must follow later. */
  quickScan(): readonly Member[] {
    if (this.#processes === null) return this.scan()
    this.track()
    return this.#members()
  }

  /** Records the processes that another tree of the same command has tracked, without listing /proc. */
  adopt(tracked: readonly TrackedProcess[]): void {
    this.#forgetEndedSessions()
    const candidates = [...this.#known.values(), ...tracked]
    this.#known = new Map()
    // Without regular listings, the reuse of a foreign pid would go unnoticed.
    this.#foreign.clear()
    for (const candidate of candidates) {
      const found = this.#known.has(candidate.pid) ? null : this.#reread(candidate)
      if (found !== null) this.#add(found)
    }
  }

  /**
   * Forgets and returns the daemons: processes that have left the command's session, its environment and their parent,
   * and are known only because `track` saw them in time.
   */
  disownDaemons(): readonly Member[] {
    const before = this.#members()
    const home = this.#homeSession
    if (before.every(({ session }) => session === home)) return []
    for (const { pid, session } of this.#known.values()) if (session !== home) this.#known.delete(pid)
    this.scan()
    return before.filter((member) => !this.#known.has(member.pid) && this.#reread(member)?.isDead === false)
  }

  /**
   * Disowns and returns the agents among the members of the last scan: processes that have left the command's session,
   * have no ancestor in the command, and have given up their standard streams. Each of their children is judged by itself.
   */
  disownAgents(): readonly Member[] {
    const agents: Member[] = []
    // Parents come first, so they are disowned before their children are judged.
    for (const found of this.#liveProcesses()) {
      if (found.session === this.#homeSession || this.#known.has(found.parent)) continue
      if (this.#processes === null || !hasGivenUpStreams(this.#processes, found)) continue
      this.disown([found])
      agents.push(found)
    }
    return agents
  }

  /** Excludes processes from all later scans and signals. */
  disown(processes: readonly TrackedProcess[]): void {
    for (const disowned of processes) {
      this.#disowned.set(disowned.pid, disowned)
      if (isSameProcess(disowned, this.#known.get(disowned.pid))) this.#known.delete(disowned.pid)
    }
  }

  isDisowned(member: Member): boolean {
    return isSameProcess(member, this.#disowned.get(member.pid))
  }

  /** Whether the member runs under a nested `holdfast run`, which forwards signals to it. */
  isNested({ pid }: Member): boolean {
    const found = this.#known.get(pid)
    if (found === undefined) return false
    if (this.#processes?.environmentOf(found)?.includes(`${this.#mark}:`) === true) return true
    const parent = this.#known.get(found.parent)
    if (parent === undefined) return false
    return (
      [...this.#known.values()].some((one) => isWatchdog(one) && one.parent === parent.pid) || this.isNested(parent)
    )
  }

  /**
   * Signals members that a scan has just returned. A group in one of the command's own sessions is signaled as a whole,
   * so that no fork escapes. Any other group may contain foreign or disowned processes.
   */
  signal(members: readonly Member[], signal: NodeJS.Signals): void {
    const withAgents = new Set(this.disowned.map(({ session }) => session))
    const isOwn = (session: number): boolean =>
      (this.#sessions.has(session) && !withAgents.has(session)) || session === this.#leader?.pid
    const targets = new Set(members.map(({ pid, group, session }) => (isOwn(session) ? -group : pid)))
    for (const target of targets) sendSignal(target, signal)
  }

  /** Sends SIGKILL to the command's own group and to the processes that `track` finds, and returns the latter. */
  quickKill(): readonly Member[] {
    // Children must be found before their parents die. A scan takes time, so halt the command's own group meanwhile.
    const group = this.#reservedGroup()
    if (group !== null) sendSignal(-group, 'SIGSTOP')
    this.track()
    if (group !== null) sendSignal(-group, 'SIGKILL')
    const tracked = this.#members()
    this.signal(tracked, 'SIGKILL')
    // A hidden process may have left the group that it is assumed to be in.
    for (const { pid, isHidden } of tracked) if (isHidden) sendSignal(pid, 'SIGKILL')
    this.#isKilled = true
    return tracked
  }

  /** Sends SIGKILL to every process of the command that can be found, and returns them. */
  kill(): readonly Member[] {
    const tracked = this.quickKill()
    const missed = this.scan().filter((member) => !tracked.some((other) => isSameProcess(member, other)))
    this.signal(missed, 'SIGKILL')
    for (const { pid } of this.#newestMembers()) if (!this.#known.has(pid)) sendSignal(pid, 'SIGKILL')
    return [...tracked, ...missed]
  }

  /**
   * Yields the command's processes in a shared session as they are created, until no new pid appears. A fork chain can
   * outrun a listing of /proc, but inspecting one pid takes less time than a fork. Freezing the shared group instead
   * would make the user's shell treat the whole job as suspended.
   */
  *#newestMembers(): Generator<Process, void> {
    const processes = this.#processes
    const session = this.#leader?.sharedSession ?? null
    if (processes === null || session === null) return
    for (let previous = 0, inspections = 0; inspections < inspectionsMax;) {
      const newest = processes.newestId()
      if (newest === previous) return
      for (let pid = newest; pid !== previous && pid > newest - lookBackMax; pid--, inspections++) {
        const found = processes.read(pid)
        if (found?.session === session && !found.isDead && this.#isOurs(found, processes) === true) yield found
      }
      previous = newest
    }
  }

  /** The session in which the command was started. */
  get #homeSession(): number | undefined {
    return this.#leader?.sharedSession ?? this.#leader?.pid
  }

  /** The id of the command's own session and group, as long as its leader keeps that id from being reused. */
  #reservedGroup(): number | null {
    const leader = this.#leader
    if (leader === null || this.#isLeaderReaped || leader.sharedSession !== null) return null
    const now = this.#processes?.read(leader.pid) ?? leader
    return leader.startedAt === 0 || isSameProcess(now, leader) ? leader.pid : null
  }

  /** The id of the command's own session and group, as long as that group may contain hidden processes. */
  #opaqueGroup(): number | null {
    const group = this.#leader?.pid
    if (group === undefined || this.#leader?.sharedSession !== null || !this.#sessions.has(group)) return null
    return this.#processes?.hasHidepid === true && this.#processes.exists(-group) ? group : null
  }

  /**
   * Returns a member for the command's own group if no known process explains why that group still exists. A zombie
   * explains it only after SIGKILL, which has also reached any hidden process beside it.
   */
  #hiddenRestOfGroup(): readonly Member[] {
    const group = this.#opaqueGroup()
    if (group === null) return []
    if ([...this.#known.values()].some((one) => one.group === group && (!one.isDead || this.#isKilled))) return []
    return [hiddenProcess({ pid: -group, parent: group, group, session: group, startedAt: 0 })]
  }

  #members(): readonly Member[] {
    return [...this.#liveProcesses(), ...this.#hiddenRestOfGroup()]
  }

  /**
   * Parents come first, because a shell whose child is signaled before it would start its next step. The watchdog of a
   * nested `run` is spared: it exits by itself once it has killed its own command.
   */
  #liveProcesses(): readonly Process[] {
    const alive = [...this.#known.values()].filter((found) => !found.isDead && !isWatchdog(found))
    return alive.sort((a, b) => a.startedAt - b.startedAt || a.pid - b.pid)
  }

  /** Replaces `#known` and `#foreign`. Returns whether the listings were conclusive. */
  #classifyAll(processes: ProcFs, skipped: ReadonlySet<number>): boolean {
    this.#forgetEndedSessions()
    const before = this.#known
    const others = new Map<number, Process>()
    this.#known = new Map()
    this.#foreign = new Set()
    let conclusive = 0
    for (let listing = 0; listing < listingsMax && conclusive < conclusiveListingsMin; listing++) {
      conclusive++
      for (const pid of processes.ids()) {
        if (skipped.has(pid)) this.#foreign.add(pid)
        if (this.#known.has(pid) || this.#foreign.has(pid)) continue
        const found = processes.read(pid)
        if (found !== null && this.isDisowned(found)) continue
        const isGone = found === null || found.isDead
        const isOurs = found && (isSameProcess(found, before.get(pid)) || this.#isOurs(found, processes))
        if (isGone || isOurs === null) conclusive = 0
        if (isGone || isOurs === false) this.#foreign.add(pid)
        if (found !== null && isOurs === true) this.#add(found)
        else if (found !== null) others.set(pid, found)
      }
      for (const earlier of before.values()) {
        const unlisted = this.#known.has(earlier.pid) ? null : this.#reread(earlier)
        if (unlisted !== null) this.#add(unlisted)
      }
      this.#addRelatives([...others.values()])
      if (this.#members().length > 0) break
    }
    return conclusive >= conclusiveListingsMin
  }

  /** Whether the process belongs to the command, or null if that cannot be determined right now. */
  #isOurs(found: Process, processes: ProcFs): boolean | null {
    const leader = this.#leader
    if (found.startedAt < (leader?.startedAt ?? 0)) return false
    if (this.#sessions.has(found.session)) return true
    if (found.isDead) return null
    if (found.session === leader?.sharedSession && processes.lockLimitOf(found.pid)?.soft === markAsLimit(this.#mark))
      return true
    return processes.environmentOf(found)?.includes(this.#mark) ?? null
  }

  /** Adds the candidates whose parent or session belongs to the command, and then theirs. */
  #addRelatives(candidates: readonly Process[]): void {
    const relatives = candidates.filter(({ pid, parent, session, startedAt }) => {
      // A parent that is younger than its child is another process, which has reused the pid.
      const isChild = (this.#known.get(parent)?.startedAt ?? Infinity) <= startedAt
      return !this.#known.has(pid) && (isChild || this.#sessions.has(session))
    })
    relatives.push(...this.#newHiddenChildren())
    for (const relative of relatives) this.#add(relative)
    if (relatives.length > 0) this.#addRelatives(candidates)
  }

  #newHiddenChildren(): readonly Process[] {
    const processes = this.#processes
    if (processes?.hasHidepid !== true) return []
    return [...this.#known.values()].flatMap((parent) =>
      processes
        .childrenOf(parent.pid)
        .filter((pid) => !this.#known.has(pid) && processes.read(pid) === null)
        .flatMap((pid) => this.#inspectHidden({ ...parent, pid, parent: parent.pid }) ?? []),
    )
  }

  /** Returns null if the pid is unused. The process is assumed to be where it started, unless it leads a group. */
  #inspectHidden({ pid, parent, group, session, startedAt }: Placement): Process | null {
    if (this.#processes?.exists(pid) !== true) return null
    return hiddenProcess({ pid, parent, group: this.#processes.exists(-pid) ? pid : group, session, startedAt })
  }

  #add(found: Process): void {
    this.#hasSeenHidden ||= found.isHidden
    this.#known.set(found.pid, found)
    this.#foreign.delete(found.pid)
    if (found.session === found.pid) this.#sessions.add(found.session)
  }

  /**
   * The kernel reuses the id of a session only after it is empty. So a session is still the command's as long as each
   * scan finds a process in it that the previous scan also found.
   */
  #forgetEndedSessions(): void {
    const alive = new Set([this.#reservedGroup() ?? this.#opaqueGroup()])
    for (const known of this.#known.values())
      if (!alive.has(known.session) && this.#reread(known)?.session === known.session) alive.add(known.session)
    for (const session of this.#sessions) if (!alive.has(session)) this.#sessions.delete(session)
  }

  #reread(member: TrackedProcess): Process | null {
    const now = this.#processes?.read(member.pid) ?? null
    if (now === null) return this.#inspectHidden(member)
    return isSameProcess(now, member) ? now : null
  }

  #scanGroup(pid: number): readonly Member[] {
    const isAlive = this.#sessions.has(pid) && sendSignal(-pid, 0)
    if (!isAlive) this.#sessions.clear()
    this.#emptyScans = isAlive ? 0 : emptyScansMax
    const group = { pid, parent: 0, group: pid, session: pid, startedAt: 0 }
    return isAlive ? [{ ...group, name: 'process group', caughtSignals: 0, isHidden: false }] : []
  }
}

type Identity = Pick<Process, 'pid' | 'startedAt'> & Partial<Pick<Process, 'isHidden'>>

/** Compares the start times too, because pids are reused. That of a process which was hidden may be unknown. */
function isSameProcess(one: Identity, earlier: Identity | undefined): boolean {
  return one.pid === earlier?.pid && (one.startedAt === earlier.startedAt || earlier.isHidden === true)
}

function isWatchdog({ name }: Process): boolean {
  return name === watchdogTitle.slice(0, 15)
}

/** Signals a pid, or a negated group id. Returns false if it does not exist or we lack permission to signal it. */
export function sendSignal(target: number, signal: NodeJS.Signals | 0): boolean {
  // These would mean init, our own group, and every process.
  if (Math.abs(target) <= 1) return false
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
  const secrets = ['HOLDFAST_KEY', 'HOLDFAST_KEY_FILE', 'HOLDFAST_HEADERS', 'HOLDFAST_HEADERS_FILE']
  // Without the opt-in, these variables may be the command's own.
  if (switchOf(process.env['HOLDFAST_PRESENT_CLIENT_CERT']) === true)
    secrets.push('HOLDFAST_CLIENT_CERT_FILE', 'HOLDFAST_CLIENT_KEY_FILE')
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !secrets.includes(name)))
}
