// Checks that the reported consequences of a change are exactly the difference in what callers may do. A reviewer who
// knows the old identities and reads the report must be able to predict every decision of the new ones.
import t from 'tap'
import type { AccessFile, IdentityEntry } from '../../../src/access/access-file.ts'
import { createKey } from '../../../src/access/access-keys.ts'
import { Access } from '../../../src/access/access.ts'
import { consequencesOf } from '../../../src/access/consequences.ts'
import type { Consequences } from '../../../src/access/consequences.ts'
import { permissionNames } from '../../../src/access/permissions.ts'
import { Policy } from '../../../src/access/policy.ts'
import { fc } from '../../support/fast-check.ts'
import { runCount } from '../../support/run-count.ts'

const now = Date.UTC(2030, 0)
const names = ['ann', 'constructor']
const locks = ['a', 'ab', 'a/', 'a/x', 'a/xy', 'a/x/1', 'a/z', 'b', 'c']
const urls = ['https://i', 'https://i/'] as const
const audiences = ['holdfast', 'other'] as const
const subjects = ['s', 'u'] as const
const first = createKey()
const keys = [first, createKey(), createKey((size) => (size === 6 ? Buffer.from(first.id, 'hex') : Buffer.alloc(size)))]

const scopes = fc.subarray(['*', 'a', 'a*', 'a/', 'a/*', 'a/x', 'a/x/', 'b'], { maxLength: 2 })
const grants = fc.record(
  { read: scopes, hold: scopes, operate: scopes, administer: fc.constantFrom(false, false, true), limit: fc.nat(1) },
  { requiredKeys: [] },
)
const owner = fc.constantFrom(null, ...names)
const keyUse = fc.record({
  owner,
  revoked: fc.boolean(),
  expires: fc.constantFrom(undefined, '2029-01-01', '2031-01-01'),
})
const documents = fc
  .record({
    grants: fc.tuple(fc.option(grants), fc.option(grants)),
    keys: fc.tuple(keyUse, keyUse),
    isRehashed: fc.boolean(),
    subjects: fc.tuple(owner, owner),
    alias: fc.constantFrom('k8s', 'sso'),
    issuer: fc.option(fc.record({ issuer: fc.constantFrom(...urls), audience: fc.constantFrom(...audiences) })),
  })
  .map((drawn): AccessFile => {
    const entryOf = (name: string): IdentityEntry => ({
      keys: drawn.keys.flatMap(({ owner, revoked, expires }, at) => {
        const { id, sha256 } = keys[at === 0 && drawn.isRehashed ? 2 : at] ?? first
        return owner === name ? [{ id, sha256, revoked, ...(expires && { expires }) }] : []
      }),
      ...(drawn.issuer && { subjects: { [drawn.alias]: subjects.filter((_, at) => drawn.subjects[at] === name) } }),
    })
    const identities = names.flatMap((name, at) =>
      drawn.grants[at] ? [[name, { ...drawn.grants[at], ...entryOf(name) }]] : [],
    )
    return { identities: Object.fromEntries(identities), issuers: drawn.issuer ? { [drawn.alias]: drawn.issuer } : {} }
  })
/** Half of the changes leave the identities as they are, and replace only the issuer. */
const changes = fc.tuple(documents, documents, fc.boolean()).map(([before, other, isSmall]) => {
  const [alias] = Object.keys(before.issuers ?? {})
  const [issuer] = Object.values(other.issuers ?? {})
  return { before, after: isSmall && alias && issuer ? { ...before, issuers: { [alias]: issuer } } : other }
})

/** Everything that is allowed, as decided by the code that authorizes calls. */
function factsOf(file: AccessFile): ReadonlySet<string> {
  const policy = new Policy(file)
  const facts = new Set<string>()
  for (const name of names) {
    const identity = policy.findByName(name)
    if (identity === null) continue
    facts.add(`${name} exists`)
    if (identity.limit < 2) facts.add(`${name} has the limit ${identity.limit}`)
    for (const permission of permissionNames)
      for (const lock of locks)
        if (identity.permissions.on(permission, lock)) facts.add(`${name} may ${permission} ${lock}`)
  }
  const access = new Access('require', file, { directory: '.', now: () => now, report: () => {} })
  for (const { id, sha256 } of keys) {
    const result = access.authenticate({ kind: 'key', id, sha256, cached: null })
    if (result.identity === undefined) continue
    const state = result.kind === 'proven' ? 'valid' : /revoked|expired/.exec(result.why)?.[0]
    facts.add(`${result.identity.name} has the ${state} key ${id} ${sha256}`)
  }
  for (const [alias, { issuer, audience }] of Object.entries(file.issuers ?? {}))
    for (const subject of subjects) {
      const identity = policy.findBySubject(alias, subject)
      if (identity !== null) facts.add(`${identity.name} is ${issuer} ${audience} ${subject}`)
    }
  return facts
}

function covers(scope: string, lock: string): boolean {
  return /[/*]$/.test(scope) ? lock.startsWith(scope.replace(/\*$/, '')) : lock === scope
}

function reportedFacts({ identities }: Consequences, direction: 'gained' | 'lost'): readonly string[] {
  const side = direction === 'gained' ? 'after' : 'before'
  return identities.flatMap(({ name, action, permissions, subjects, keys, limit }) => [
    ...(action === (direction === 'gained' ? 'added' : 'deleted') ? [`${name} exists`] : []),
    ...(limit !== null && limit[side] < 2 ? [`${name} has the limit ${limit[side]}`] : []),
    ...permissions[direction].flatMap(({ permission, scope, except }) =>
      locks
        .filter((lock) => covers(scope, lock) && !except.some((each) => covers(each, lock)))
        .map((lock) => `${name} may ${permission} ${lock}`),
    ),
    ...keys.flatMap((key) =>
      key[side] === null || key.before === key.after ? [] : [`${name} has the ${key[side]} key ${key.id}`],
    ),
    ...subjects[direction].map(({ issuer, audience, subject }) => `${name} is ${issuer} ${audience} ${subject}`),
  ])
}

t.test('the reported consequences equal the difference in what callers may do', async (t) => {
  const beyond = (own: ReadonlySet<string>, other: ReadonlySet<string>) =>
    [...own].filter((fact) => !other.has(fact)).map((fact) => fact.replace(/ [0-9a-f]{64}$/, ''))
  const property = fc.property(changes, (change) => {
    const before = factsOf(change.before)
    const after = factsOf(change.after)
    const report = consequencesOf(change, now)
    const real = JSON.stringify([beyond(after, before).toSorted(), beyond(before, after).toSorted()])
    const reported = JSON.stringify([
      reportedFacts(report, 'gained').toSorted(),
      reportedFacts(report, 'lost').toSorted(),
    ])
    if (real !== reported) throw new Error(`reported ${reported}, but the difference is ${real}`)
  })
  await t.resolves(fc.assert(property, { numRuns: runCount(1000) }))
})

t.test('a new expiry of a valid key is a consequence, and a new note is not', async (t) => {
  const { id, sha256 } = first
  const withKey = (fields: object): AccessFile => ({ identities: { ann: { keys: [{ id, sha256, ...fields }] } } })
  const keysAfter = (fields: object) =>
    consequencesOf({ before: withKey({}), after: withKey(fields) }, now).identities[0]?.keys
  t.strictSame(keysAfter({ expires: '2031-01-01' }), [{ id, before: 'valid', after: 'valid', expires: '2031-01-01' }])
  t.strictSame(keysAfter({ note: 'spare' }), [])
})
