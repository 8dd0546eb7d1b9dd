// One process of the group. It keeps a view of the group, joins it, announces that it is ready, and campaigns in its session.
import type { Adapter, Channel } from '../../../clients/conformance/adapter-process.ts'
import type { ChangeReport, Report, Start, ViewedHolder } from '../../../clients/conformance/protocol.ts'
import type { Timeline } from '../timeline.ts'
import type { Judge } from './judge.ts'
import { Work } from './work.ts'

export const groupPrefix = 'cells/workers/'
export const election = 'cells/leader'
export const ttlMs = 20_000
export const readyMetadata = { state: 'ready' }

export type ViewState = Extract<Report, { report: 'viewed' }>

export interface MemberParts {
  /** The name of the process in the timeline. */
  readonly name: string
  readonly lock: string
  readonly adapter: Adapter
  readonly connection: Pick<Start, 'endpoint' | 'endpoints' | 'key'>
  readonly judge: Judge
  readonly timeline: Timeline
}

export class Member {
  readonly name: string
  readonly lock: string
  readonly adapter: Adapter
  /** The latest work of the member, its session, and its latest term as the leader. */
  work: Work | null = null
  session = ''
  term: Work | null = null
  /** The holders by token, according to the calls of the view's listener. */
  readonly mirror = new Map<number, ViewedHolder>()
  /** How many changes of holders that listener has got. */
  changeCount = 0
  readonly #parts: MemberParts
  readonly #view: Channel
  readonly #viewOpened = Promise.withResolvers<void>()
  readonly #openReads: ((state: ViewState) => void)[] = []

  constructor(parts: MemberParts) {
    this.name = parts.name
    this.lock = parts.lock
    this.adapter = parts.adapter
    this.#parts = parts
    const view = { recipe: 'view', lock: groupPrefix, prefix: true } as const
    this.#view = this.#start('view', view, (report) => this.#onViewReport(report))
    const metadata = { state: 'starting' }
    const join = { recipe: 'runInSession', lock: this.lock, member: true, metadata, session: 'member' } as const
    const channel: Channel = this.#start('member', join, (report) => this.#onMemberReport(channel, report))
  }

  /** The work and the term that have not returned. */
  get runningWorks(): Work[] {
    return [this.work, this.term].filter((work) => work !== null).filter(({ state }) => state !== 'returned')
  }

  async readView(): Promise<ViewState> {
    await this.#viewOpened.promise
    this.#view.send({ command: 'check' })
    return new Promise((resolve) => this.#openReads.push(resolve))
  }

  #start(
    cell: string,
    call: Pick<Start, 'recipe' | 'lock'> & Partial<Start>,
    listener: (report: Report) => void,
  ): Channel {
    const channel = this.adapter.channel(cell)
    channel.listen(listener)
    channel.send({ command: 'start', mode: 'exclusive', ttlMs, ...this.#parts.connection, ...call })
    return channel
  }

  #onMemberReport(channel: Channel, report: Report): void {
    if (report.report === 'settled') return this.#parts.judge.fail(`${this.name} has given up with ${report.code}`)
    if (report.report !== 'started') return this.#onWorkReport(this.work, report)
    if (this.term !== null && this.term.state !== 'returned')
      this.#parts.judge.fail(`${this.name} has rejoined before ${this.term.title} had returned`)
    this.work = this.#startWork(channel, this.lock, report.token)
    this.session = report.session ?? ''
    channel.send({ command: 'setMetadata', metadata: readyMetadata })
    const lead = { recipe: 'lead', lock: election, session: 'member' } as const
    const campaign: Channel = this.#start(`campaign in ${this.session} with ${report.token}`, lead, (ofLeader) => {
      if (ofLeader.report === 'started') this.term = this.#startWork(campaign, election, ofLeader.token)
      else this.#onWorkReport(this.term, ofLeader)
    })
  }

  #startWork(channel: Channel, lock: string, token: number): Work {
    const work = new Work(channel, { lock, token, process: this.name })
    this.#parts.timeline.note(`${work.title} starts`)
    this.#parts.judge.onStarted(work)
    return work
  }

  #onWorkReport(work: Work | null, report: Report): void {
    const { timeline } = this.#parts
    if ('held' in report) work?.onChecked(report.held)
    if (report.report === 'stopped') {
      timeline.note(`${work?.title} is told to stop: ${report.code}, ${report.endedBy}`)
      work?.onStopped()
    }
    if ((report.report === 'error' || report.report === 'updated') && report.code !== null)
      timeline.note(`${this.name} reports ${JSON.stringify(report)}`)
  }

  #onViewReport(report: Report): void {
    if (report.report === 'viewing') this.#viewOpened.resolve()
    if (report.report === 'viewed') this.#openReads.shift()?.({ ...report, holders: report.holders.map(holderOf) })
    if (report.report === 'change') this.#onChange(report)
    if (report.report === 'settled') this.#parts.judge.fail(`the view of ${this.name} has ended with ${report.code}`)
  }

  #onChange(change: ChangeReport): void {
    const { judge, timeline } = this.#parts
    if (!('lock' in change)) return timeline.note(`the view of ${this.name} is ${change.type}`)
    this.changeCount++
    if (this.mirror.has(change.token) === (change.type === 'added'))
      judge.fail(`the view of ${this.name} reports ${JSON.stringify(change)}, which contradicts its earlier changes`)
    if (change.type === 'removed') {
      this.mirror.delete(change.token)
      void judge.onRemoved(this.name, change)
    } else {
      this.mirror.set(change.token, holderOf(change))
      judge.onAdded(this.name, change)
    }
  }
}

function holderOf({ lock, token, metadata, revoked }: ViewedHolder): ViewedHolder {
  return { lock, token, metadata, revoked }
}
