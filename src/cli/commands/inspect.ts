// `ls`, `show`, `history` and `sessions`: list and inspect locks and sessions.
import { Option } from 'commander'
import type { Command } from 'commander'
import { isHoldfastError, lacksHolders } from '../../client/internal.ts'
import type { LockPage, WholeLock } from '../../client/internal.ts'
import { readPages, withCluster } from '../common/connection.ts'
import type { Cluster } from '../common/connection.ts'
import { hint, ifAvailable, otherPauseLines, readDeadlocks, readGroup, readHistory } from '../common/diagnostics.ts'
import { Failure, failureOf, withLockName } from '../common/failures.ts'
import { count, limitOption, withExamples } from '../common/flags.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import { durationText } from '../output/durations.ts'
import { cellMax, tableLines } from '../output/table.ts'
import {
  byName,
  deadlockLines,
  lockHeader,
  lockLines,
  lockRow,
  ownerText,
  waiterCount,
  sessionHeader,
  sessionLines,
  sessionRow,
} from '../output/lock-tables.ts'

interface ListFlags extends ConnectionFlags {
  readonly limit: number
}

interface StaleFlags extends ConnectionFlags {
  readonly stale: boolean
}

interface LsFlags extends ListFlags, StaleFlags {
  readonly owner?: string
}

export function addLs(program: Command): void {
  const command = withExamples(
    program.command('ls'),
    'holdfast ls',
    'holdfast ls jobs/ --json',
    'holdfast ls --owner web-1',
  )
    .summary('list locks that have holders or waiters')
    .description('List the locks that have holders or waiters, sorted by name.')
    .argument('[prefix]', 'list only locks with this prefix', '')
    .option('--owner <text>', 'list only locks that have this text in the owner or identity of one of their holders')
    .addOption(limitOption())
    .addOption(staleOption())
  withCluster(command, ls)
}

export function addShow(program: Command): void {
  const command = withExamples(program.command('show'), 'holdfast show nightly-report')
    .summary('show the holders and waiters of a lock')
    .description(
      'Show the holders of a lock and when they last renewed it, and its waiters and what blocks them. A lock without holders is shown as free.',
    )
    .argument('<name>', 'lock name')
    .addOption(staleOption())
  withCluster(command, show)
}

function staleOption(): Option {
  return new Option('--stale', 'read from one node without requiring quorum; the result may be out of date').default(
    false,
  )
}

/** A node without a quorum waits for a leader, so with a short --timeout it looks unreachable. */
async function readOrSuggestStale<Result>(
  { stale }: StaleFlags,
  read: (consistency?: 'stale') => Promise<Result>,
): Promise<Result> {
  if (stale) return read('stale')
  return read().catch((cause: unknown) => {
    if (!isHoldfastError(cause) || (cause.code !== 'no_leader' && cause.code !== 'unreachable')) throw cause
    const { ending, message } = failureOf(cause)
    throw new Failure(
      ending,
      `${message}. If no node with a quorum can be reached, use --stale to read from a single node`,
      {
        cause,
      },
    )
  })
}

function readLock({ operations }: Cluster, name: string, flags: StaleFlags): Promise<WholeLock> {
  return readOrSuggestStale(flags, (consistency) => operations.wholeLock(name, {}, { consistency }))
}

async function show(cluster: Cluster, name: string, flags: StaleFlags): Promise<void> {
  const lock = await readLock(cluster, name, flags)
  const { output } = cluster
  output.result(lock, () => lockLines(lock))
  // The hints need a quorum.
  if (output.isJson || flags.stale) return
  for (const line of await otherPauseLines(cluster, name, lock.pause)) output.remark(line)
  if (waiterCount(lock) > 0) {
    const { deadlocks = [] } = (await ifAvailable(readDeadlocks(cluster, { lock: name, ...hint }))) ?? {}
    for (const deadlock of deadlocks) output.result(deadlock, () => ['', ...deadlockLines(deadlock, { cellMax })])
  } else if (lock.holders.length === 0 && ((await ifAvailable(readGroup(cluster, name, hint)))?.workerCount ?? 0) > 0)
    output.remark(
      `this is the name of a partition group. ${withLockName('Run `holdfast partitions NAME` to show it', name)}`,
    )
}

export function addHistory(program: Command): void {
  const command = withExamples(program.command('history'), 'holdfast history nightly-report')
    .summary('list the recent events of a lock')
    .description(
      'List the recent events of a lock, newest first. A node keeps them in memory, so a busy or restarted node may have none. Their ages are minimums, because a node that was restarted or cut off has learned of them late.',
    )
    .argument('<name>', 'lock name')
    .addOption(
      new Option('--limit <count>', 'maximum number of events').default(100).argParser(count({ min: 1, max: 1000 })),
    )
  withCluster(command, async (cluster, name: string, flags: ListFlags) => {
    const { items: events, isCut } = await readPages(flags.limit, async (request) => {
      const page = await readHistory(cluster, name, request)
      return { items: page.events, cursor: page.cursor ?? null }
    })
    const rows = events.map(({ agoMs, type, holder, waiter = holder, endedBy = type, reason, forced }) => [
      `at least ${durationText(agoMs)} ago`,
      type,
      waiter === undefined ? null : ownerText(waiter),
      holder?.token ?? null,
      forced === true
        ? 'an operator ended the session'
        : (reason ?? (endedBy === type ? null : endedBy.replaceAll('_', ' '))),
    ])
    cluster.output.result({ lock: name, events }, () =>
      tableLines(['WHEN', 'EVENT', 'OWNER', 'TOKEN', 'REASON'], rows, { cellMax }),
    )
    if (isCut) cluster.output.remark(`showing only the latest ${flags.limit} events`)
  })
}

export function addSessions(program: Command): void {
  const command = withExamples(program.command('sessions'), 'holdfast sessions', 'holdfast sessions s-42')
    .summary('list sessions, or show one session')
    .description('List the open sessions, or show the locks that one session holds and waits for.')
    .argument('[session]', 'session ID')
    .addOption(limitOption())
  withCluster(command, (cluster, id: string | undefined, flags: ListFlags) =>
    id === undefined ? sessions(cluster, flags) : session(cluster, id),
  )
}

async function ls(cluster: Cluster, prefix: string, flags: LsFlags): Promise<void> {
  const { owner, limit } = flags
  // With a filter, a small limit must not make the pages small, because most of their locks may not match.
  const filter = { ...(prefix !== '' && { prefix }), ...(owner !== undefined && { limit: 1000 }) }
  // The table shows only the first holder of each lock, and how many there are.
  const allHolders = cluster.output.isJson || owner !== undefined ? true : undefined
  const found = await readPages(limit, async (page) => {
    const { locks, cursor } = await readOrSuggestStale(flags, (consistency) =>
      cluster.operations.locks({ consistency, allHolders, ...page, ...filter }),
    )
    const rows = allHolders ? await withAllHolders(cluster, locks, flags) : locks
    const items = rows.filter(
      ({ holders }) => owner === undefined || holders.some((one) => ownerText(one, '').includes(owner)),
    )
    return { items, cursor }
  })
  const items = found.items.slice(0, limit)
  const isCut = found.isCut || found.items.length > limit
  const { output } = cluster
  output.result({ locks: items, isCut }, () => tableLines(lockHeader, byName(items).map(lockRow), { cellMax }))
  if (isCut) output.remark(`showing only the first ${flags.limit}; increase --limit to see more`)
  for (const names of lookalikes(items.map(({ lock }) => lock)))
    output.remark(`these names look alike, but are different locks: ${names.map(escapeName).join(', ')}`)
}

async function withAllHolders(
  cluster: Cluster,
  locks: LockPage['locks'],
  flags: StaleFlags,
): Promise<LockPage['locks']> {
  const rows: LockPage['locks'][number][] = []
  for (const row of locks) {
    const { holders, holderCount } = lacksHolders(row) ? await readLock(cluster, row.lock, flags) : row
    rows.push({ ...row, holders, holderCount })
  }
  return rows
}

/**
 * Groups lock names that differ only in surrounding whitespace or Unicode normalization, as names read from files may.
 */
function lookalikes(names: readonly string[]): readonly (readonly string[])[] {
  const alike = new Map<string, string[]>()
  for (const name of names) {
    const seen = name.normalize('NFKC').trim()
    const others = alike.get(seen)
    if (others === undefined) alike.set(seen, [name])
    else others.push(name)
  }
  return [...alike.values()].filter(({ length }) => length > 1)
}

/** Quotes a name and escapes its non-ASCII characters, to make invisible differences visible. */
function escapeName(name: string): string {
  return JSON.stringify(name).replaceAll(/[^ -~]/gu, (character) => `\\u{${character.codePointAt(0)?.toString(16)}}`)
}

async function sessions(cluster: Cluster, flags: ListFlags): Promise<void> {
  const { items, isCut } = await readPages(flags.limit, async (page) => {
    const { sessions, cursor } = await cluster.operations.sessions(page)
    return { items: sessions, cursor }
  })
  const { output } = cluster
  output.result({ sessions: items, isCut }, () => tableLines(sessionHeader, items.map(sessionRow), { cellMax }))
  if (isCut) output.remark(`showing only the first ${flags.limit}; increase --limit to see more`)
}

async function session(cluster: Cluster, id: string): Promise<void> {
  const found = await cluster.operations.session(id)
  cluster.output.result(found, () => sessionLines(found))
}
