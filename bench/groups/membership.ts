// Measures one library in a filled group. One of its processes joins and changes its metadata, and another has the view.
import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Channel } from '../../test/clients/conformance/adapter-process.ts'
import type { Report } from '../../test/clients/conformance/protocol.ts'
import { groupDirectory } from '../peers/system.ts'
import type { Contender, ReplicatedSystem, Session } from '../peers/system.ts'
import { expect, Participant, stageOf } from '../reactions/participant.ts'
import type { Subject } from '../reactions/subjects.ts'
import type { Figures } from '../report.ts'
import { median } from '../statistics.ts'

const prefix = `${groupDirectory}/`
const fillingSessions = 32
/** Without these locks outside the group, only the servers of a large group would be warm. */
const serverWarmUpLocks = 3000
const repetitionsMin = 3
/** A repetition waits as long as the previous one took, within these bounds, so that it meets servers at rest. */
const pauseMs = { min: 10, max: 200 }

export interface Group {
  readonly system: ReplicatedSystem
  readonly size: number
  /** How long each figure is warmed up, and then measured. */
  readonly seconds: number
}

/** Starts a cluster whose group lacks one member: the library that is measured. */
export async function startGroup(contender: Contender<ReplicatedSystem>, size: number): Promise<ReplicatedSystem> {
  await using onFailure = new AsyncDisposableStack()
  const system = onFailure.use(await contender.start())
  const sessions = await system.openSessions(fillingSessions)
  await acquireAll(sessions, { stem: 'bench/warm-up-', count: serverWarmUpLocks })
  await acquireAll(sessions, { stem: `${prefix}idle-`, count: size - 1 })
  for (const session of sessions) session.disconnect()
  onFailure.move()
  return system
}

async function acquireAll(sessions: readonly Session[], { stem, count }: { stem: string; count: number }) {
  let next = 0
  await Promise.all(
    sessions.map(async (session) => {
      while (next < count) await session.acquire(`${stem}${next++}`)
    }),
  )
}

export async function measureMembership(subject: Subject, { system, size, seconds }: Group): Promise<Figures> {
  using cleanup = new DisposableStack()
  const stage = stageOf(system.addresses, { leader: await system.leaderIndex(), cleanup })
  const [joiner, viewer] = await Promise.all([Participant.start(subject, stage), Participant.start(subject, stage)])

  const joinMs = await medianOf(seconds, () => timeJoin(joiner))
  const member = await join(joiner)
  const openMs = await medianOf(seconds, () => timeOpening(viewer, size))
  const view = await openView(viewer, size)
  const changeMs = await medianOf(seconds, () => timeChange({ member, view }))
  await leave(member)
  return { join: [joinMs, 'ms'], 'open view': [openMs, 'ms'], change: [changeMs, 'ms'] }
}

async function medianOf(seconds: number, time: () => Promise<number>): Promise<number> {
  const warmUntil = performance.now() + seconds * 1000
  let latestMs: number
  do latestMs = await time()
  while (performance.now() < warmUntil)

  const timesMs: number[] = []
  const until = performance.now() + seconds * 1000
  while (timesMs.length < repetitionsMin || performance.now() < until) {
    await sleep(Math.min(Math.max(latestMs, pauseMs.min), pauseMs.max))
    latestMs = await time()
    timesMs.push(latestMs)
  }
  return median(timesMs)
}

async function timeJoin(joiner: Participant): Promise<number> {
  const startedAt = performance.now()
  const member = await join(joiner)
  const joinMs = performance.now() - startedAt
  await leave(member)
  return joinMs
}

async function timeOpening(viewer: Participant, size: number): Promise<number> {
  const startedAt = performance.now()
  const view = await openView(viewer, size)
  const openMs = performance.now() - startedAt
  await closeView(view)
  return openMs
}

async function timeChange({ member, view }: { member: Channel; view: View }): Promise<number> {
  const startedAt = performance.now()
  member.send({ command: 'setMetadata', metadata: newMetadata() })
  const seenAt = readUntil(view.channel, (report) => isChange(report, 'changed')).then(() => performance.now())
  const [at] = await Promise.all([seenAt, expect(member, 'updated')])
  return at - startedAt
}

async function join(joiner: Participant): Promise<Channel> {
  const options = { lock: `${prefix}${randomUUID()}`, member: true, metadata: newMetadata() } as const
  const member = joiner.call('runInSession', options)
  await expect(member, 'started')
  return member
}

async function leave(member: Channel): Promise<void> {
  member.send({ command: 'return' })
  await expect(member, 'settled')
}

function newMetadata(): Record<string, string> {
  return { address: 'worker.example.com:8080', version: randomUUID() }
}

interface View {
  readonly channel: Channel
  /** Whether the call has returned the view. Its listener may report `synced` before that. */
  readonly hasReturned: boolean
}

/** Resolves when the view's listener has got all members, and `synced`. */
async function openView(viewer: Participant, size: number): Promise<View> {
  const channel = viewer.call('view', { lock: prefix, prefix: true })
  const reports = await readUntil(channel, (report) => isChange(report, 'synced'))
  const members = reports.filter((report) => isChange(report, 'added')).length
  // The member of a failed attempt stays in the group until its session expires.
  if (members < size) throw new Error(`the view has ${members} of ${size} members`)
  return { channel, hasReturned: reports.some(({ report }) => report === 'viewing') }
}

async function closeView({ channel, hasReturned }: View): Promise<void> {
  if (!hasReturned) await readUntil(channel, ({ report }) => report === 'viewing')
  channel.send({ command: 'stop' })
  await readUntil(channel, ({ report }) => report === 'settled')
}

/** Returns a view's reports up to the awaited one. Throws if the view ends before it. */
async function readUntil(channel: Channel, isAwaited: (report: Report) => boolean): Promise<readonly Report[]> {
  const reports: Report[] = []
  for (;;) {
    const report = await channel.next()
    reports.push(report)
    if (isAwaited(report)) return reports
    if (report.report === 'settled') throw new Error(`the view has ended: ${JSON.stringify(report)}`)
  }
}

function isChange(report: Report, type: 'added' | 'changed' | 'synced'): boolean {
  return report.report === 'change' && report.type === type
}
