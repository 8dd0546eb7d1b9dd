// The reference for the views of locks, holders and waiters.
import { asLockName, asToken } from '../../../../../src/base/ids.ts'
import type { LockName } from '../../../../../src/base/ids.ts'
import { grantEndReason } from '../../../../../src/lockfsm/state/deadlines.ts'
import { clientRequestId } from '../../../../../src/lockfsm/state/request-ids.ts'
import type { Request } from '../../../../../src/lockfsm/state/state.ts'
import { currentStateEvents } from '../../../../../src/lockfsm/views/current-state-events.ts'
import { heldForMs, readKey } from '../../../../../src/lockfsm/views/keys.ts'
import { ownerlessGrant, ownerlessKey } from '../../../../../src/lockfsm/views/ownerless.ts'
import { checkToken, listLocks, viewLock, viewRequest } from '../../../../../src/lockfsm/views/queries.ts'
import { compare, readPages } from './compare.ts'
import { endOf, isCooldown, locksOf } from './records.ts'
import type { Records } from './records.ts'

export function checkLockViews(records: Records): void {
  for (const name of [...records.names, asLockName('a/unused')]) {
    checkLock(records, name)
    checkTokens(records, name)
    checkKey(records, name)
  }
  for (const request of records.requests.filter(records.isLive)) checkRequest(records, request)
  for (const prefix of ['', 'a/']) checkListings(records, prefix)
}

function checkLock(records: Records, name: LockName): void {
  const multiLock = records.waiters(name).filter(({ options }) => options.others !== null)
  const waitingForSeveral = multiLock.map((wait) => ({
    locks: locksOf(wait),
    busy: busyLocksOf(records, wait),
    ...waiterOf(records, name, wait),
  }))
  compare(`lock ${name}`, viewLock(records.state, name), {
    ...summaryOf(records, name),
    holders: records.shownHolders(name).map((grant) => holderOf(records, grant)),
    queue: records.queue(name).map((wait) => waiterOf(records, name, wait)),
    waitingForSeveral: multiLock.length === 0 ? undefined : waitingForSeveral,
  })
}

function summaryOf(records: Records, name: LockName) {
  const queueLength = records.queue(name).length
  const withheldBy = records.withheldBy(name)
  return {
    lock: name,
    queueLength,
    holderCount: records.shownHolders(name).filter(({ options }) => options.mode !== 'exclusive').length || undefined,
    unclaimedCount: records.holders(name).filter(records.isUnclaimed).length || undefined,
    severalCount: records.waiters(name).length - queueLength || undefined,
    withheldBy,
    pause: withheldBy === 'pause' ? {} : undefined,
  }
}

function holderOf({ state: { time } }: Records, grant: Request) {
  const { token, since, session, options } = grant
  const lease = session ?? grant
  const lastAt = options.maxHoldMs > 0 ? since + options.maxHoldMs : undefined
  const isRevoked = (options.revocation ?? session?.revocation ?? null) !== null
  const isFinal = isRevoked || isCooldown(grant) || (session === null && grant.deadline === lastAt)
  if (isFinal) return { token, endsInMs: endOf(grant) - time, silentMs: undefined, alive: undefined }
  if (options.key !== undefined) return { token, endsInMs: undefined, silentMs: undefined, alive: undefined }
  const renewedAt = Math.min(time, Number(lease.deadline) - Number(lease.ttlMs))
  const silentMs = time - renewedAt
  return { token, endsInMs: lastAt && lastAt - time, silentMs, alive: 2 * silentMs <= Number(lease.ttlMs) }
}

function waiterOf(records: Records, name: LockName, wait: Request) {
  const { time } = records.state
  return {
    sequence: wait.sequence,
    session: wait.session?.id ?? null,
    position: records.ahead(name, wait).length + 1,
    waitedMs: time - wait.since,
    waitEndsInMs: Math.max(0, Number(wait.deadline) - time),
    attended: wait.attempts.length > 0,
    waitsFor: reasonToWait(records, name, wait),
    withheldBy: records.withheldBy(name, wait.options),
    identity: wait.options.identity ?? undefined,
  }
}

function reasonToWait(records: Records, name: LockName, wait: Request): string {
  const [grant] = records.grants(name)
  if (records.withheldBy(name, wait.options) !== undefined) return 'rest'
  const isNext = grant === undefined && records.ahead(name, wait).length === 0
  if (isNext && wait.options.others !== null) return 'other_lock'
  if (records.fits(name, wait.options)) return 'queue'
  return wait.options.mode === 'permits' && grant?.options.mode === 'permits' ? 'permits' : 'holder'
}

function busyLocksOf(records: Records, wait: Request): readonly LockName[] {
  return locksOf(wait).filter((name) => reasonToWait(records, name, wait) !== 'other_lock')
}

function checkRequest(records: Records, request: Request): void {
  const { lock, sequence, token, options } = request
  const session = request.session?.id ?? null
  const address = { lock: lock.name, session, requestId: clientRequestId(request.id) }
  // Without a session, an id may also name the request of another identity, which the rules of request-scope.ts decide.
  if (session === null && (options.identity === null || address.requestId === request.id)) return
  const view = viewRequest(records.state, address, options.identity)
  const elsewhere = viewRequest(records.state, { ...address, lock: asLockName('elsewhere') }, options.identity)
  compare('a request under another lock', elsewhere, null)
  if (records.isUnclaimed(request))
    return compare('an unclaimed request', view, { state: 'unclaimed', session, sequence, token: undefined })
  if (token !== null) return compare('a granted request', view, { state: 'granted', session, sequence, token })

  const blockedBy = busyLocksOf(records, request).map((name) => ({
    lock: name,
    waitsFor: reasonToWait(records, name, request),
    withheldBy: records.withheldBy(name, options),
    holders: firstHoldersOf(records, name),
    aheadCount: records.ahead(name, request).length,
    ahead: records
      .ahead(name, request)
      .slice(0, 10)
      .map((wait) => ({ sequence: wait.sequence })),
  }))
  const { position, waitedMs, waitEndsInMs } = waiterOf(records, lock.name, request)
  const queueLength = records.queue(lock.name).length
  const expected = { state: 'waiting', session, sequence, position, queueLength, waitedMs, waitEndsInMs, blockedBy }
  compare('a waiting request', view, expected)
}

function firstHoldersOf(records: Records, name: LockName): readonly { token: number | null }[] {
  return records
    .shownHolders(name)
    .slice(0, 10)
    .map(({ token }) => ({ token }))
}

function checkTokens(records: Records, name: LockName): void {
  const { state } = records
  const first = firstHoldersOf(records, name)
  for (const grant of records.grants(name)) {
    const named = { lock: name, token: asToken(Number(grant.token)) }
    const valid = records.isLive(grant) && !records.isUnclaimed(grant)
    const isAdded = valid && !first.some(({ token }) => token === named.token)
    const holders = isAdded ? [...first, { token: named.token }] : first
    compare(`token ${named.token}`, checkToken(state, named), { valid, holders, ...endingOf(records, grant) })
    compare('whether a grant has no owner', ownerlessGrant(state, named) === grant, grant.options.identity === null)
  }
  const unused = { lock: name, token: asToken(state.nextToken) }
  compare('an unused token', checkToken(state, unused), { valid: false, endedBy: 'unknown', holders: first })
  compare('the grant of an unused token', ownerlessGrant(state, unused), null)
}

/** A grant that has ended but is not removed yet has the reason of the operator who ended it. */
function endingOf(records: Records, grant: Request) {
  if (records.isLive(grant)) return { endedBy: records.isUnclaimed(grant) ? 'unclaimed' : undefined, reason: undefined }
  const endedBy = grantEndReason(grant, records.state.time)
  const reasons: Partial<Record<string, string | null | undefined>> = {
    broken: records.state.breaks.find(({ lock }) => lock === grant.lock.name)?.reason,
    revoked: (grant.options.revocation ?? grant.session?.revocation)?.reason,
  }
  return { endedBy, reason: reasons[endedBy] ?? undefined }
}

function checkKey(records: Records, name: LockName): void {
  const { state } = records
  const holders = records.holders(name)
  const key = holders.find(({ options }) => options.key !== undefined)
  const { key: value, ...view } = readKey(state, name)
  compare(`the value of ${name}`, value?.value, key?.options.key?.value)
  compare(`key ${name}`, view, { identity: key?.options.identity ?? null, isRevoked: Boolean(key?.options.revocation) })
  compare('whether a key has no owner', ownerlessKey(state, name) !== null, key?.options.identity === null)
  const leftMs = Math.max(0, ...holders.map((grant) => endOf(grant) - state.time))
  compare(
    `the time for which ${name} is held`,
    heldForMs(state, name),
    Math.max(0, Math.floor((leftMs * 399) / 400) - 1),
  )
}

function checkListings(records: Records, prefix: string): void {
  const { state } = records
  const names = records.names.filter((name) => name.startsWith(prefix))
  const isCandidate = (request: Request | undefined): boolean =>
    request !== undefined &&
    records.isLive(request) &&
    !records.isUnclaimed(request) &&
    'value' in (JSON.parse(request.metadata ?? 'null') ?? {})
  const isElection = (name: LockName): boolean =>
    records.grants(name).some((grant) => grant.options.mode === 'exclusive' && isCandidate(grant))
  const filters = [
    { only: undefined, accepts: (name: LockName) => records.holders(name).length + records.waiters(name).length > 0 },
    { only: 'contended', accepts: (name: LockName) => records.waiters(name).length > 0 },
    { only: 'elections', accepts: isElection },
    { only: 'campaigns', accepts: (name: LockName) => isElection(name) || isCandidate(records.queue(name)[0]) },
  ] as const
  for (const { only, accepts } of filters) {
    const listed = readPages(2, (after: LockName | null) => {
      const { locks, next } = listLocks(state, { prefix, after, limit: 2, only })
      return { items: locks, next }
    })
    const expected = names.filter(accepts).map((name) => {
      const [oldest] = records.waiters(name)
      const waitedMs = oldest && state.time - oldest.since
      return { holders: firstHoldersOf(records, name), waitedMs, ...summaryOf(records, name) }
    })
    compare(`the list of locks (${only ?? 'all'})`, listed, expected)
  }

  const eventsOf = (lock: LockName) => [
    ...records
      .grants(lock)
      .filter((grant) => !records.isUnclaimed(grant))
      .map((grant) => ({ type: isCooldown(grant) ? 'resting' : 'held', token: grant.token })),
    ...records.queue(lock).map(({ sequence }) => ({ type: 'waiting', sequence })),
  ]
  compare('the state of a prefix', [...currentStateEvents(state, { prefix })], names.flatMap(eventsOf))
  for (const lock of names) compare('the state of a lock', [...currentStateEvents(state, { lock })], eventsOf(lock))
}
