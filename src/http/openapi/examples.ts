// Example values for the OpenAPI document. "Try it out" at /docs sends them as they are; without them it would fill in
// every field, including those that exclude each other.

const token = 1
const member = { address: 'n4.invalid:7200' }

/** Request bodies by operation id, each under the name that the list of examples shows. */
export const bodyExamples: Readonly<Record<string, Readonly<Record<string, object>>>> = {
  acquireLock: {
    exclusive: { ttlMs: 30_000, owner: 'worker-1' },
    waiting: { ttlMs: 30_000, waitMs: 10_000, requestId: '0d7e3f52-8a41-4c6b-9f10-2b5c7e94a6d3' },
    session: { session: 's-1' },
    shared: { mode: 'shared' },
    semaphore: { mode: 'permits', limit: 3 },
    job: { once: '2027-01-31' },
  },
  acquireLocks: { default: { locks: ['accounts/1', 'accounts/2'], ttlMs: 30_000 } },
  renewLock: { default: { token } },
  releaseLock: { default: { token } },
  releaseLocks: { default: { locks: [{ lock: 'accounts/1', token }] } },
  downgradeLock: { default: { token } },
  revokeLock: { default: { token, reason: 'the holder hangs' } },
  breakLock: { default: { token, reason: 'the holder hangs' } },
  checkToken: { default: { token } },
  confirmRun: { default: { token } },
  retryRun: { default: { run: '2027-01-31' } },
  announceSchedule: { default: { dueAt: '2027-01-31T02:30:00Z' } },
  nextRun: { default: { cron: '30 2 * * *', timeZone: 'Europe/Berlin' } },
  heartbeat: { default: { session: 's-1', count: 12, owner: 'worker-1' } },
  proclaim: { default: { token, metadata: { value: 'http://10.0.0.7:8080' } } },
  pause: { default: { scope: 'deploy/', reason: 'release freeze', durationMs: 172_800_000 } },
  openSession: { default: { ttlMs: 30_000, name: 'worker-1' } },
  renewSession: { default: {} },
  renewSessions: { default: { sessions: ['s-1'] } },
  applyIdentities: {
    default: { identities: { admin: { administer: true }, billing: { hold: ['billing/'] } }, dryRun: true },
  },
  setIdentity: { default: { hold: ['billing/'] } },
  addKey: { default: { hold: ['billing/'], note: 'invoice workers' } },
  rotateKey: { default: {} },
  revokeCredentials: { default: { target: '3f9c1a7be042' } },
  removeCredentials: { default: { target: '3f9c1a7be042' } },
  transferLeadership: { default: { to: 'n1' } },
  finalizeUpgrade: { default: {} },
  shortenQuarantine: { default: { remainingMs: 60_000 } },
  addMember: { default: { id: 'n4', ...member } },
  moveMember: { default: member },
  removeMember: { default: {} },
  replaceMember: { default: { incarnation: '019b52c1f3a07d4e8c2b6f10a9e35d77' } },
}

const pasteToken = 'Replace `token` with the fencing token from the response to your acquire.'

/** What a reader must change in an example, by operation id and name of the example. */
export const exampleHints: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  acquireLock: {
    waiting:
      'Change `requestId` for each new acquire. A request with the same id is a retry, and gets no second grant.',
    session: 'Replace `session` with the id from the response that opened your session.',
  },
  renewLock: { default: pasteToken },
  releaseLock: { default: pasteToken },
  releaseLocks: { default: pasteToken },
  downgradeLock: { default: pasteToken },
  revokeLock: { default: pasteToken },
  breakLock: { default: pasteToken },
  checkToken: { default: pasteToken },
  confirmRun: { default: pasteToken },
  proclaim: { default: pasteToken },
}

/** Path parameters by name. */
export const parameterExamples: Readonly<Record<string, string>> = {
  lock: 'report',
  session: 's-1',
  requestId: '0d7e3f52-8a41-4c6b-9f10-2b5c7e94a6d3',
  id: 'n4',
  identity: 'billing',
}
