// Checks each start of work and each change of a view when it is reported. Reports of different processes have no
// reliable order, so the judge never compares their times. It asks the earlier holder instead.
import type { ViewedHolder } from '../../../clients/conformance/protocol.ts'
import type { Timeline } from '../timeline.ts'
import type { Work } from './work.ts'

export class Judge {
  /** How often each check had something to judge. */
  readonly cases = new Map<string, number>()
  readonly #timeline: Timeline
  readonly #works: Work[] = []
  /** The works from before a restore, which removes their grants before their deadlines. */
  readonly #restored = new Set<Work>()
  readonly #violations: string[] = []
  /** Removals of members that still passed their check. An unclaimed grant explains one, and returns to its view. */
  readonly #earlyRemovals = new Map<string, string>()

  constructor(timeline: Timeline) {
    this.#timeline = timeline
  }

  get violations(): string[] {
    return [...this.#violations, ...this.#earlyRemovals.values()]
  }

  get runningWorks(): Work[] {
    return this.#works.filter(({ state }) => state !== 'returned')
  }

  count(name: string): void {
    this.cases.set(name, (this.cases.get(name) ?? 0) + 1)
  }

  fail(violation: string): void {
    this.#timeline.note(`VIOLATION: ${violation}`)
    this.#violations.push(violation)
  }

  onStarted(work: Work): void {
    const { lock, process, token } = work.grant
    const rivals = this.#works.filter(({ grant }) => grant.lock === lock)
    this.#works.push(work)
    const previous = rivals.at(-1)
    if (previous?.isRevoked === true && previous.grant.process !== process) this.count(`${lock}: revoked predecessor`)
    for (const rival of rivals.filter(({ state }) => state !== 'returned')) {
      if (rival.grant.process === process || rival.isRevoked)
        this.fail(`${work.title} started before ${rival.title} had returned`)
      // A pause can delay the report of a start until after that of its successor.
      else if (rival.grant.token > token) void this.#judgeOverlap({ earlier: work, later: rival })
      else void this.#judgeOverlap({ earlier: rival, later: work })
    }
  }

  onAdded(viewer: string, { token }: ViewedHolder): void {
    this.#earlyRemovals.delete(`${viewer} ${token}`)
  }

  /** The history neither breaks a lock nor closes a session by force, so only expiry removes running work. */
  async onRemoved(viewer: string, { token }: ViewedHolder): Promise<void> {
    const work = this.runningWorks.find(({ grant }) => grant.token === token)
    if (work === undefined || this.#restored.has(work)) return
    const key = `${viewer} ${token}`
    this.#earlyRemovals.set(key, `${work.title} did not fail its check after the view of ${viewer} had removed it`)
    if (await work.check()) return
    this.#earlyRemovals.delete(key)
    this.count(`${work.grant.process}: check after its removal`)
    this.count(`${viewer}: removal of running work`)
  }

  onRestore(): void {
    for (const work of this.runningWorks) this.#restored.add(work)
  }

  async #judgeOverlap({ earlier, later }: Record<'earlier' | 'later', Work>): Promise<void> {
    if (await earlier.check()) this.fail(`${earlier.title} passed its check after ${later.title} had started`)
    this.count(`${later.grant.lock}: running predecessor`)
  }
}
