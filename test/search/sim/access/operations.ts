// For each operation of the API: how to draw a call, and which permission the manual demands for it. Nothing here reads the
// `requires` of an operation. A new operation does not compile until it has an entry.
import type { Keys } from '../../../../src/service/redis/key-transaction.ts'
import type { ApiRequest, OperationName } from '../machines/api.ts'
import type { Level } from './policy.ts'
import { groupNames, scopes } from './secrets.ts'
import type { Rule } from './secrets.ts'
import type { Targets } from './targets.ts'

/** A request or session is created, changed or ended. `record` is a change of a pause, a job, a group or the identities. */
export type EffectKind = 'create' | 'change' | 'end' | 'record'

export interface DrawnCall extends Omit<ApiRequest, 'operation'> {
  readonly transaction?: (keys: Keys) => unknown
  /** The permission that the call needs. Ownership is checked by its effects. */
  readonly needs: Rule
  /** The call may be denied unless the caller also meets this rule, depending on the state that it finds. */
  readonly mayNeed?: Rule
  readonly acceptsRevokedKey?: boolean
  /** A node responds without a quorum, as it does to a stale read. */
  readonly isLocal?: boolean
  readonly effects?: readonly EffectKind[]
  /** The locks, sessions, scopes and groups that the call may affect. A group ends with a slash. */
  readonly names?: readonly string[]
}

type Draw = (targets: Targets) => DrawnCall

const on =
  (level: Level, ...locks: readonly string[]): Rule =>
  (who) =>
    locks.every((lock) => who.may(level, lock))
const onAny =
  (level: Level, prefix = ''): Rule =>
  (who) =>
    who.mayAny(level, prefix)
const prefixes = ['', '', 'a', 'a/', 'a/b/', 'b:']
const ttlsMs = [1000, 3000, 8000]

function consistency({ random }: Targets): { readonly consistency: string } {
  return { consistency: random.pick(['linearizable', 'stale']) }
}

function acquire(targets: Targets, locks: readonly string[], fields: object): DrawnCall {
  const { random, secrets, identity } = targets
  const session = targets.sometimes(() => targets.session())
  const body = {
    ...fields,
    ...(session === undefined ? { ttlMs: random.pick(ttlsMs) } : { session, pollMs: random.pick([100, 8000]) }),
    waitMs: random.pick([0, 2000, 8000]),
    // A request that an operator adds to a session belongs to that session's identity.
    requestId: secrets.create((who) => who.identity === identity || !targets.areOwn),
    owner: targets.label(...locks),
    metadata: { text: targets.label(...locks) },
  }
  return { body, needs: on('hold', ...locks), effects: ['create'], names: locks }
}

function withToken(
  level: Level,
  effect: EffectKind,
  fields = (_targets: Targets, _lock: string): object => ({}),
): Draw {
  return (targets) => {
    const { lock, token } = targets.grant()
    const body = { token, ...fields(targets, lock) }
    return { params: { lock }, body, needs: on(level, lock), effects: [effect, 'record'], names: [lock] }
  }
}

const optionalToken = ({ random }: Targets): object => (random.chance(0.5) ? { token: undefined } : {})

const readOfLock: Draw = (targets) => {
  const lock = targets.lock()
  return { params: { lock }, query: consistency(targets), needs: on('read', lock) }
}

const list: Draw = (targets) => ({ query: consistency(targets), needs: onAny('read') })

function listByPrefix(targets: Targets, fields: Readonly<Record<string, string>> = {}): DrawnCall {
  const prefix = targets.random.pick(prefixes)
  const limit = targets.sometimes(() => '1')
  return { query: { prefix, limit, ...fields, ...consistency(targets) }, needs: onAny('read', prefix) }
}

function changeOfJob(level: Level, input: Pick<DrawnCall, 'body'> = {}): Draw {
  return (targets) => {
    const lock = targets.job()
    return { ...input, params: { lock }, needs: on(level, lock), effects: ['record'], names: [lock] }
  }
}

/** The inputs leave the members, and the identities of the callers, as they are. */
function administration(input: Partial<DrawnCall> = {}): Draw {
  return () => ({ ...input, needs: (who) => who.mayAdminister, effects: ['record'], names: ['the identities'] })
}

const status: Draw = () => ({ needs: onAny('read'), isLocal: true })
const publicCall = (): DrawnCall => ({ needs: () => true, acceptsRevokedKey: true, isLocal: true })
const guest = { identity: 'guest' }

export const apiCalls: Readonly<Record<OperationName, Draw>> = {
  acquireLock(targets) {
    const lock = targets.lock()
    const run = { once: targets.label(lock), confirm: targets.random.chance(0.5) }
    return {
      params: { lock },
      ...acquire(targets, [lock], targets.random.pick([{}, { mode: 'shared' }, { mode: 'shared' }, run])),
    }
  },
  acquireLocks(targets) {
    const locks = targets.several(() => targets.lock())
    return acquire(targets, locks, { locks })
  },
  renewLock: withToken('hold', 'change', ({ random }) => ({ ttlMs: random.pick(ttlsMs) })),
  downgradeLock: withToken('hold', 'change'),
  confirmRun: withToken('hold', 'change'),
  proclaim: withToken('hold', 'change', (targets, lock) => ({ metadata: { text: targets.label(lock) } })),
  releaseLock(targets) {
    const outcome = (_: Targets, lock: string) =>
      targets.random.pick([{}, { outcome: 'failed', cause: targets.label(lock) }])
    return { ...withToken('hold', 'end', outcome)(targets), acceptsRevokedKey: true }
  },
  releaseLocks(targets) {
    const locks = targets.several(
      () => targets.grant(),
      ({ lock }) => lock,
    )
    const names = locks.map(({ lock }) => lock)
    return { body: { locks }, needs: on('hold', ...names), acceptsRevokedKey: true, effects: ['end', 'record'], names }
  },
  cancelRequest(targets) {
    const { lock, requestId, session } = targets.request()
    const input = { params: { lock, requestId }, query: { session } }
    return { ...input, needs: on('hold', lock), acceptsRevokedKey: true, effects: ['end'], names: [lock] }
  },
  revokeLock: (targets) => ({ ...withToken('operate', 'change', optionalToken)(targets), mayNeed: on('operate', '*') }),
  breakLock: withToken('operate', 'end', optionalToken),

  checkToken: (targets) => ({ ...withToken('read', 'change')(targets), effects: [] }),
  readLock: readOfLock,
  readLastEvents: readOfLock,
  readRequest(targets) {
    const { lock, requestId, session } = targets.request()
    const named = targets.sometimes(() => targets.lock()) ?? lock
    return { params: { lock: named, requestId }, query: { session, ...consistency(targets) }, needs: on('read', named) }
  },
  listLocks: (targets) => listByPrefix(targets, targets.random.pick([{}, { folders: 'true' }, { only: 'contended' }])),
  listDeadlocks: list,
  listen(targets) {
    const lock = targets.sometimes(() => targets.lock())
    const prefix = targets.random.pick(prefixes)
    return lock === undefined
      ? { query: { prefix }, needs: onAny('read', prefix) }
      : { query: { lock }, needs: on('read', lock) }
  },

  openSession(targets) {
    const { random, secrets, identity } = targets
    const name: string = secrets.create(
      (who) => who.identity === identity || who.may('read', '*') || targets.showsLockTo(who, name),
    )
    // All identities use the same few request IDs.
    const requestId = targets.sometimes(() => `a-common-request-${random.whole(1, 3)}`)
    const body = { name, requestId, ttlMs: 8000, supportsRevoke: random.chance(0.5) }
    return { body, needs: onAny('hold'), effects: ['create', 'change'] }
  },
  renewSession(targets) {
    const session = targets.session()
    return { params: { session }, needs: onAny('hold'), effects: ['change'], names: [session] }
  },
  renewSessions(targets) {
    const sessions = targets.several(() => targets.session())
    return { body: { sessions }, needs: onAny('hold'), effects: ['change'], names: sessions }
  },
  closeSession(targets) {
    const session = targets.session()
    const query = targets.random.pick<Record<string, string>>([{}, { revoke: 'true' }, { force: 'true' }])
    return {
      params: { session },
      query,
      needs: onAny('hold'),
      acceptsRevokedKey: true,
      effects: ['change', 'end'],
      names: [session],
    }
  },
  readSession(targets) {
    const params = { session: targets.session() }
    return { ...list(targets), params, mayNeed: (who) => targets.areOwn || who.may('read', '*') }
  },
  readSessionTokens(targets) {
    const params = { session: targets.session() }
    const mayNeed: Rule = (who) => targets.areOwn || who.may('read', '*')
    return { params, query: consistency(targets), needs: onAny('hold'), mayNeed }
  },
  listSessions: list,

  readJob: readOfLock,
  listJobs: listByPrefix,
  forgetRuns: changeOfJob('operate'),
  retryRun: changeOfJob('operate'),
  runNow: changeOfJob('operate'),
  announceSchedule: changeOfJob('hold', { body: { dueAt: '2030-01-02T00:00:00Z' } }),
  nextRun: changeOfJob('hold', { body: { cron: '0 * * * *' } }),

  heartbeat(targets) {
    const group = targets.random.pick(groupNames)
    const session = targets.session()
    const body = { session, count: 2, owner: targets.label(`${group}/`), leaving: targets.random.chance(0.2) }
    const effects = ['create', 'change', 'end', 'record'] as const
    return { params: { group }, body, needs: on('hold', `${group}/`), effects, names: [`${group}/`, session] }
  },
  readGroup(targets) {
    const group = targets.random.pick(groupNames)
    return { params: { group }, query: consistency(targets), needs: on('read', `${group}/`) }
  },
  listGroups: (targets) => ({ ...listByPrefix(targets), needs: onAny('read') }),
  retireGroup({ random }) {
    const group = random.pick(groupNames)
    return { params: { group }, needs: on('hold', `${group}/`), effects: ['record'], names: [`${group}/`] }
  },

  pause({ random, secrets }) {
    const scope = random.pick(scopes)
    const isPrefix = /[/*]$/.test(scope)
    const reason = secrets.create(isPrefix ? onAny('read', scope.replace('*', '')) : on('read', scope))
    return {
      body: { scope, reason, durationMs: 1500 },
      needs: on('operate', scope),
      effects: ['record'],
      names: [scope],
    }
  },
  resume({ random }) {
    const scope = random.pick(scopes)
    return { query: { scope }, needs: on('operate', scope), effects: ['record'], names: [scope] }
  },
  listPauses: list,

  readIdentities: (targets) => administration({ query: consistency(targets) })(targets),
  applyIdentities: administration({ body: { identities: {}, dryRun: true } }),
  setIdentity: administration({ params: guest, body: { read: ['*'] } }),
  addKey: administration({ params: guest, body: { hold: ['*'] } }),
  rotateKey: administration({ params: guest }),
  revokeCredentials: administration({ body: { target: guest.identity } }),
  removeCredentials: administration({ body: { target: guest.identity } }),
  replicateIdentities: administration(),
  backup: (targets) => administration({ query: consistency(targets) })(targets),
  transferLeadership: administration({ body: { to: 'n9' } }),
  addMember: administration({ body: { id: 'n1', address: 'n1.test:7200' } }),
  moveMember: administration({ params: { id: 'n9' }, body: { address: 'n9.test:7200' } }),
  removeMember: administration({ params: { id: 'n9' } }),
  replaceMember: administration({ params: { id: 'n9' }, body: { incarnation: '0'.repeat(32) } }),
  finalizeUpgrade: administration(),
  shortenQuarantine: administration({ body: { remainingMs: 0 } }),

  readCluster: (targets) => ({ ...status(targets), query: { details: 'true' } }),
  readUsage: status,
  streamNotices: status,
  metrics: status,
  readAccess: () => ({ ...publicCall(), mayNeed: (who) => who.identity !== null && !who.isRevoked }),
  health: publicCall,
  readiness: publicCall,
  canStopMember: () => ({ ...publicCall(), params: { id: 'n1' } }),
}

/** A script on Redis keys. A write that changes nothing is only a read, so its effects decide whether it needed `hold`. */
function script(targets: Targets): DrawnCall {
  const { random, secrets, identity } = targets
  const names = random.chance(0.5) ? [targets.grant().lock] : targets.several(() => targets.lock())
  const steps = names.map((lock) => {
    const value = secrets.create((who) => who.mayActFor(identity, lock))
    const step = random.pick<(keys: Keys) => unknown>([
      (keys) => keys.get(lock),
      (keys) => keys.get(lock) ?? keys.set(lock, value, 3000),
      (keys) => keys.set(lock, 'overwritten', 3000),
      (keys) => keys.expire(lock, 3000),
      (keys) => keys.delete(lock),
    ])
    // Any result says something about its lock.
    const label = targets.label(lock)
    return (keys: Keys) => [label, step(keys)]
  })
  return {
    transaction: (keys) => steps.map((step) => step(keys)),
    // A script that fails does not touch its other keys.
    needs: on('read', ...names.slice(0, 1)),
    mayNeed: (who) => !who.isRevoked && on('operate', ...names)(who),
    acceptsRevokedKey: true,
    effects: ['create', 'change', 'end'],
    names,
  }
}

export const calls = { ...apiCalls, script }
export type CallName = keyof typeof calls
