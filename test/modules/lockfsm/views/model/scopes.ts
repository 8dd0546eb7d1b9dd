// The reference for the views of pauses, the quarantine and folders.
import type { LockName } from '../../../../../src/base/ids.ts'
import { listFolders } from '../../../../../src/lockfsm/views/folders.ts'
import { listPauses, scopeText } from '../../../../../src/lockfsm/views/pauses.ts'
import { lockRange, viewQuarantine } from '../../../../../src/lockfsm/views/queries.ts'
import { compare, readPages } from './compare.ts'
import type { Records } from './records.ts'

export function checkScopeViews(records: Records): void {
  checkPauses(records)
  checkQuarantine(records)
  // A lock whose holders have ended takes a place on a page of folders, although it is not listed.
  if (records.requests.every(records.isLive)) for (const prefix of ['', 'a/']) checkFolders(records, prefix)
}

const mayRead = (name: string): boolean => name !== 'b'

function checkPauses({ state }: Records): void {
  const orderOf = ({ name, isPrefix }: { name: string; isPrefix: boolean }): string => `${name} ${!isPrefix}`
  const expected = state.pauses
    .filter(({ name }) => mayRead(name))
    .sort((a, b) => (orderOf(a) < orderOf(b) ? -1 : 1))
    .map((pause) => ({ scope: scopeText(pause), endsInMs: pause.until && pause.until - state.time }))
  compare(
    'the list of pauses',
    listPauses(state, ({ name }) => mayRead(name)),
    expected,
  )
}

function checkQuarantine({ state }: Records): void {
  const { time, quarantineUntil, quarantinedScopes } = state
  const allLocksMs = (quarantineUntil ?? time) - time
  const scopes = quarantinedScopes.map((scope) => ({ scope: scopeText(scope), remainingMs: scope.until - time }))
  const remainingMs = Math.max(allLocksMs, ...scopes.map((scope) => scope.remainingMs))
  if (remainingMs === 0) return compare('the quarantine', viewQuarantine(state), null)
  compare('the quarantine', viewQuarantine(state), { remainingMs, allLocksMs, scopes })
  const readable = scopes.filter(({ scope }) => mayRead(scope.replace('*', '')))
  compare('the readable quarantine', viewQuarantine(state, mayRead), { remainingMs, scopes: readable })
}

function checkFolders({ state, names }: Records, prefix: string): void {
  const below = names.filter((name) => name.startsWith(prefix))
  const entryOf = (name: string): string => {
    const folder = new RegExp(`^${prefix}[^/]*/`).exec(name)?.[0]
    const count = folder === undefined ? 1 : below.filter((other) => other.startsWith(folder)).length
    return count === 1 ? name : `${folder} has ${count}`
  }
  const listed = readPages(2, (after: LockName | null) => {
    const { locks, folders, next } = listFolders(state, { prefix, after, limit: 2 }, (page) => lockRange(state, page))
    const counted = folders.map((each) => `${each.prefix} has ${each.lockCount}${each.hasMore ? ' or more' : ''}`)
    return { items: [...locks.map(({ lock }) => lock), ...counted], next }
  })
  compare('the list of folders', listed.toSorted(), [...new Set(below.map(entryOf))].sort())
}
