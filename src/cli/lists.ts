// `ls`, `show` and `sessions`: list and inspect the current locks and sessions.
import { isatty } from 'node:tty'
import { Option } from 'commander'
import type { Command } from 'commander'
import { openStore } from './connection.ts'
import type { LockNow, LockSummary, SessionNow, SessionSummary } from './connection.ts'
import { durationText } from './durations.ts'
import { count, withConnection, withExamples } from './flags.ts'
import type { ConnectionFlags } from './flags.ts'
import { Output } from './output.ts'
import { readPages } from './pages.ts'
import { holderText, modeText, whoText } from './sharing.ts'
import { tableLines } from './table.ts'
import type { Cell } from './table.ts'
import { givesUpText, holderState, waiterCount, waitsForText } from './waiting.ts'

interface ListFlags extends ConnectionFlags {
  readonly limit: number
}

/** Table cells are truncated on a terminal, because names can be 512 bytes long. Piped output keeps full names. */
export const cellMax = isatty(1) ? 48 : Infinity

export function addLs(program: Command): void {
  const command = withExamples(program.command('ls'), 'holdfast ls', 'holdfast ls jobs/ --json')
    .summary('lists the locks that are held or waited for')
    .description('Lists the locks that are held or waited for, ordered by name.')
    .argument('[prefix]', 'only locks whose names begin with it', '')
    .addOption(limitOption())
  withConnection(command).action(async (prefix: string, flags: ListFlags) => {
    process.exitCode = await ls(prefix, flags)
  })
}

export function addShow(program: Command): void {
  const command = withExamples(program.command('show'), 'holdfast show nightly-report')
    .summary('shows who holds a lock and who waits for it')
    .description(
      'Shows who holds the lock and whether they are alive, who waits for it (the first hundred), and for what. A lock that nobody holds is free.',
    )
    .argument('<name>', 'name of the lock')
  withConnection(command).action(async (name: string, flags: ConnectionFlags) => {
    await using store = openStore(flags)
    const lock = await store.operations.lock(name)
    new Output(flags).result(lock, () => lockLines(lock))
  })
}

export function addSessions(program: Command): void {
  const command = withExamples(program.command('sessions'), 'holdfast sessions', 'holdfast sessions s-42')
    .summary('lists the sessions, or shows one')
    .description('Lists the sessions, or shows which locks one of them holds and waits for.')
    .argument('[session]', 'id of a session')
    .addOption(limitOption())
  withConnection(command).action(async (id: string | undefined, flags: ListFlags) => {
    process.exitCode = id === undefined ? await sessions(flags) : await session(id, flags)
  })
}

export function limitOption(): Option {
  return new Option('--limit <count>', 'how many to list at most').default(1000).argParser(count({ min: 1 }))
}

async function ls(prefix: string, flags: ListFlags): Promise<number> {
  await using store = openStore(flags)
  const { items, isCut } = await readPages(flags.limit, async (page) => {
    const { locks, cursor } = await store.operations.locks({ ...page, ...(prefix === '' ? {} : { prefix }) })
    return { items: locks, cursor }
  })
  const output = new Output(flags)
  output.result({ locks: items, isCut }, () => tableLines(lockHeader, items.map(lockRow), { cellMax }))
  if (isCut) output.remark(`only the first ${flags.limit} are shown: raise --limit to see more`)
  for (const names of lookalikes(items.map(({ lock }) => lock)))
    output.remark(`these names look alike, but are different locks: ${names.map(spelled).join(', ')}`)
  return 0
}

/**
 * Groups lock names that differ only in surrounding whitespace or Unicode normalization, as names read from files may.
 */
export function lookalikes(names: readonly string[]): readonly (readonly string[])[] {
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
function spelled(name: string): string {
  return JSON.stringify(name).replaceAll(/[^ -~]/gu, (character) => `\\u{${character.codePointAt(0)?.toString(16)}}`)
}

export const lockHeader = ['LOCK', 'HOLDER', 'TOKEN', 'HELD', 'EXPIRES', 'IN LINE']

export function lockRow(summary: LockSummary): readonly Cell[] {
  const {
    lock,
    holders: [holder],
  } = summary
  const queueLength = waiterCount(summary)
  if (holder === undefined) return [lock, null, null, null, null, queueLength]
  const { token, heldMs, expiresInMs } = holder
  return [lock, holderText(summary), token, durationText(heldMs), `in ${durationText(expiresInMs)}`, queueLength]
}

/** Renders the table of holders for a lock in shared mode or a semaphore. Returns no lines for an exclusive lock. */
function sharerLines({ holders, holderCount = holders.length }: LockNow): readonly string[] {
  if (holders.every(({ fence, limit }) => fence === undefined && limit === undefined)) return []
  const rows = holders.map((holder) => [
    whoText(holder),
    modeText(holder),
    holder.token,
    durationText(holder.heldMs),
    `in ${durationText(holder.expiresInMs)}`,
    holderState(holder),
  ])
  const rest = holderCount > holders.length ? [`and ${holderCount - holders.length} more`] : []
  return ['', ...tableLines(['HOLDER', 'MODE', 'TOKEN', 'HELD', 'EXPIRES', 'STATE'], rows, { cellMax }), ...rest]
}

/** Renders a lock for `holdfast show`: its holders, then its waiters. */
export function lockLines(now: LockNow): readonly string[] {
  const { holders } = now
  const state = holders[0] === undefined ? null : holderState(holders[0])
  const lines = [...tableLines([...lockHeader, 'STATE'], [[...lockRow(now), state]]), ...sharerLines(now)]
  const metadata = holders[0]?.metadata ?? null
  if (holders.length === 0) lines.push('', 'free')
  if (metadata !== null) lines.push('', ...tableLines(['METADATA'], [[JSON.stringify(metadata)]]))
  return [...lines, ...waiterLines(now)]
}

/** Renders the table of waiters. Multi-lock waiters are not in the lock's queue, so they have no position. */
function waiterLines(now: LockNow): readonly string[] {
  const waiters = [...now.queue, ...(now.waitingForSeveral ?? [])]
  if (waiters.length === 0) return []
  const rows = waiters.map((waiter) => [
    'locks' in waiter ? null : waiter.position,
    whoText(waiter),
    'locks' in waiter ? 'with others' : modeText(waiter),
    waiter.sequence,
    durationText(waiter.waitedMs),
    givesUpText(waiter),
    waitsForText(waiter),
  ])
  const header = ['PLACE', 'WAITER', 'MODE', 'SEQUENCE', 'WAITED', 'GIVES UP', 'WAITS FOR']
  const more = waiterCount(now) - waiters.length
  return ['', ...tableLines(header, rows, { cellMax }), ...(more > 0 ? [`and ${more} more`] : [])]
}

async function sessions(flags: ListFlags): Promise<number> {
  await using store = openStore(flags)
  const { items, isCut } = await readPages(flags.limit, async (page) => {
    const { sessions, cursor } = await store.operations.sessions(page)
    return { items: sessions, cursor }
  })
  const output = new Output(flags)
  output.result({ sessions: items, isCut }, () => tableLines(sessionHeader, items.map(sessionRow), { cellMax }))
  if (isCut) output.remark(`only the first ${flags.limit} are shown: raise --limit to see more`)
  return 0
}

const sessionHeader = ['SESSION', 'NAME', 'TTL', 'EXPIRES', 'REQUESTS']

function sessionRow({
  session,
  name,
  identity,
  ttlMs,
  expiresInMs,
  requests,
  revoked,
}: SessionSummary): readonly Cell[] {
  const who = identity === undefined ? name : whoText({ owner: name, session: null, identity })
  return [
    session,
    who,
    durationText(ttlMs),
    `in ${durationText(expiresInMs)}${revoked === true ? ' (revoked)' : ''}`,
    requests,
  ]
}

async function session(id: string, flags: ConnectionFlags): Promise<number> {
  await using store = openStore(flags)
  const found = await store.operations.session(id)
  new Output(flags).result(found, () => sessionLines(found))
  return 0
}

export function sessionLines({ holds, waits, ...facts }: SessionNow): readonly string[] {
  const lines = [...tableLines(sessionHeader, [sessionRow({ ...facts, requests: holds.length + waits.length })])]
  if (facts.metadata !== null) lines.push('', ...tableLines(['METADATA'], [[JSON.stringify(facts.metadata)]]))
  const held = holds.map(({ lock, token }) => [lock, token])
  if (held.length > 0) lines.push('', ...tableLines(['HOLDS', 'TOKEN'], held, { cellMax }))
  const awaited = waits.map(({ lock, position, sequence }) => [lock, position, sequence])
  if (awaited.length > 0) lines.push('', ...tableLines(['AWAITS', 'PLACE', 'SEQUENCE'], awaited, { cellMax }))
  return lines
}
