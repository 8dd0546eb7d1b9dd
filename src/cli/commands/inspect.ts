// `ls`, `show` and `sessions`: list and inspect the current locks and sessions.
import type { Command } from 'commander'
import { openConnection, readPages } from '../common/connection.ts'
import { limitOption, withConnection, withExamples } from '../common/flags.ts'
import type { ConnectionFlags } from '../common/flags.ts'
import { Output } from '../output/output.ts'
import { cellMax, tableLines } from '../output/table.ts'
import { lockHeader, lockLines, lockRow, sessionHeader, sessionLines, sessionRow } from '../output/lock-tables.ts'

interface ListFlags extends ConnectionFlags {
  readonly limit: number
}

export function addLs(program: Command): void {
  const command = withExamples(program.command('ls'), 'holdfast ls', 'holdfast ls jobs/ --json')
    .summary('list locks that have holders or waiters')
    .description('List the locks that have holders or waiters, sorted by name.')
    .argument('[prefix]', 'list only locks with this prefix', '')
    .addOption(limitOption())
  withConnection(command).action(async (prefix: string, flags: ListFlags) => {
    process.exitCode = await ls(prefix, flags)
  })
}

export function addShow(program: Command): void {
  const command = withExamples(program.command('show'), 'holdfast show nightly-report')
    .summary('show the holders and waiters of a lock')
    .description(
      'Show the holders of a lock and when they last renewed it, and the first 100 waiters and what blocks them. A lock without holders is shown as free.',
    )
    .argument('<name>', 'lock name')
  withConnection(command).action(async (name: string, flags: ConnectionFlags) => {
    await using store = openConnection(flags)
    const lock = await store.operations.lock(name)
    new Output(flags).result(lock, () => lockLines(lock))
  })
}

export function addSessions(program: Command): void {
  const command = withExamples(program.command('sessions'), 'holdfast sessions', 'holdfast sessions s-42')
    .summary('list sessions, or show one session')
    .description('List the open sessions, or show the locks that one session holds and waits for.')
    .argument('[session]', 'session ID')
    .addOption(limitOption())
  withConnection(command).action(async (id: string | undefined, flags: ListFlags) => {
    process.exitCode = id === undefined ? await sessions(flags) : await session(id, flags)
  })
}

async function ls(prefix: string, flags: ListFlags): Promise<number> {
  await using store = openConnection(flags)
  const { items, isCut } = await readPages(flags.limit, async (page) => {
    const { locks, cursor } = await store.operations.locks({ ...page, ...(prefix === '' ? {} : { prefix }) })
    return { items: locks, cursor }
  })
  const output = new Output(flags)
  output.result({ locks: items, isCut }, () => tableLines(lockHeader, items.map(lockRow), { cellMax }))
  if (isCut) output.remark(`showing only the first ${flags.limit}; increase --limit to see more`)
  for (const names of lookalikes(items.map(({ lock }) => lock)))
    output.remark(`these names look alike, but are different locks: ${names.map(escapeName).join(', ')}`)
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
function escapeName(name: string): string {
  return JSON.stringify(name).replaceAll(/[^ -~]/gu, (character) => `\\u{${character.codePointAt(0)?.toString(16)}}`)
}

async function sessions(flags: ListFlags): Promise<number> {
  await using store = openConnection(flags)
  const { items, isCut } = await readPages(flags.limit, async (page) => {
    const { sessions, cursor } = await store.operations.sessions(page)
    return { items: sessions, cursor }
  })
  const output = new Output(flags)
  output.result({ sessions: items, isCut }, () => tableLines(sessionHeader, items.map(sessionRow), { cellMax }))
  if (isCut) output.remark(`showing only the first ${flags.limit}; increase --limit to see more`)
  return 0
}

async function session(id: string, flags: ConnectionFlags): Promise<number> {
  await using store = openConnection(flags)
  const found = await store.operations.session(id)
  new Output(flags).result(found, () => sessionLines(found))
  return 0
}
