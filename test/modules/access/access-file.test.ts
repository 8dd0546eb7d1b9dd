import t from 'tap'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fc } from '../../support/fast-check.ts'
import { AccessFileError, parseAccessFile, parseExpiry } from '../../../src/access/access-file.ts'
import { policyWarnings } from '../../../src/access/policy-warnings.ts'
import { JsonSyntaxError, outlineJson } from '../../../src/access/json-outline.ts'
import { ReloadingAccess } from '../../../src/access/reloading-access.ts'
import { createKey } from '../../../src/access/access-keys.ts'
import { Policy } from '../../../src/access/policy.ts'
import { Permissions } from '../../../src/access/permissions.ts'
import { readConfig } from '../../../src/server/config.ts'

const { key, ...hashed } = createKey()
const withAnn = (ann: unknown, more = {}): string => JSON.stringify({ identities: { ann }, ...more })

t.test('an error in the access file names the JSON path and line, and never quotes the value', async (t) => {
  const cases: [string, RegExp][] = [
    ['', /^it is empty$/],
    [key, /^it is not JSON \(line 1: invalid symbol\)$/],
    ['{\n"identities": {},\n}', /^it is not JSON \(line 3: remove the comma before }\)$/],
    ['{"a":\r\n[1,\r\n]}', /line 3: remove the comma before ]/],
    ['// keys\n{}', /line 1: comments are not allowed/],
    ['{\n\n"a": True}', /line 3: write true and false in lower case/],
    ['{\n\u201cidentities\u201d: {}}', /line 2: use straight double quotes/],
    ['{\n<<<<<<< HEAD\n', /line 2: a merge conflict is unresolved/],
    ['{"a": 1\n"b": 2}', /line 2: comma expected/],
    ['{\n\u00a0"a": 1}', /line 2: replace the invisible character/],
    ['{"identities": {', /line 1: the text ends too early/],
    ['['.repeat(100_000), /nested too deeply/],
    ['{"identities": {\n"ann": {},\n"\\u0061nn": {}}}', /^identities.ann appears twice \(lines 2 and 3\)$/],
    [withAnn({ keys: [{ revoked: true }] }).replace('true', 'true,"revoked":false'), /keys\[0\].revoked appears twice/],
    ['{"identities": {"ann": {\n"keys": [\n{}]}}}', /^identities.ann.keys\[0\].id is missing \(line 3\)$/],
    ['{}', /^identities is missing \(line 1\)$/],
    [withAnn({ hold: 'team/' }), /^identities.ann.hold must be a list \(line 1\)$/],
    [withAnn({ hold: ['team/*/x'] }), /hold\[0\] is not a valid pattern/],
    [withAnn({ keys: [{ ...hashed, revokd: true }] }), /keys\[0\].revokd is unknown/],
    [withAnn({ keys: [{ ...hashed, sha256: key }] }), /never the key /],
    [withAnn({ keys: [{ ...hashed, expires: '2030-02-30' }] }), /expires must be a date such as/],
    [withAnn({ keys: [{ ...hashed, expires: '2030-01-01T12:00' }] }), /or a time with its zone/],
    [withAnn({ [key]: true }), /ann.hf_\w{12}_\.\. is unknown/],
    [withAnn({ keys: [hashed, hashed] }), /keys\[1\].id is the same as/],
    [withAnn({ subjects: { constructor: ['a'] } }), /not among the issuers/],
    [withAnn({}, { issuers: { a: { issuer: 'http://a.example', audience: 'b' } } }), /https URL/],
    ['{"identities": {"__proto__": {}}}', /is not a valid name/],
  ]
  for (const [text, message] of cases) t.throws(() => parseAccessFile(text), { name: 'AccessFileError', message })
})

t.test('a name with a dot is not a duplicate of a field with the same path', async (t) => {
  const identities = { ann: { keys: [] }, 'ann.keys': {} }
  t.same(parseAccessFile(JSON.stringify({ identities })), { identities })
})

t.test('the syntax check accepts exactly the texts that JSON.parse accepts', async (t) => {
  const accepts = (parse: (text: string) => unknown, expected: new () => Error, text: string): boolean => {
    try {
      parse(text)
      return true
    } catch (error) {
      if (error instanceof expected) return false
      throw error
    }
  }
  const insertion = fc.constantFrom('', ...'{}[],:"\\/-+.0eu \n\t\0\u00a0'.split(''))
  const agree = (json: string, at: number, removed: number, inserted: string): boolean => {
    const text = json.slice(0, at % json.length) + inserted + json.slice((at % json.length) + removed)
    return accepts(outlineJson, JsonSyntaxError, text) === accepts(JSON.parse, SyntaxError, text)
  }
  await t.resolves(
    fc.assert(fc.property(fc.json({ maxDepth: 4 }), fc.nat(), fc.nat(2), insertion, agree), { numRuns: 3000 }),
  )
})

t.test('a scope that probably matches nothing is accepted with a warning', async (t) => {
  const file = parseAccessFile(withAnn({ read: ['a b/', 'billing/ '], hold: ['a/,b/', 'b\ufffdro/'] }))
  t.match(policyWarnings(file), [
    /ann.read\[1\] starts or ends with white space/,
    /hold\[0\] contains a comma/,
    /UTF-8/,
  ])
})

t.test('any field value either is rejected with AccessFileError or yields a policy', async (t) => {
  const field = fc.constantFrom('read', 'hold', 'administer', 'limit', 'keys', 'subjects')
  const isHandled = (name: string, value: unknown): boolean => {
    try {
      return new Policy(parseAccessFile(withAnn({ [name]: value }))).digest.length === 12
    } catch (error) {
      return error instanceof AccessFileError
    }
  }
  await t.resolves(fc.assert(fc.property(field, fc.jsonValue(), isHandled), { numRuns: 1000 }))
})

t.test(
  'permissions are additive: a lock is covered if and only if some scope covers it, and is in exactly one range',
  async (t) => {
    const name = fc.string({ unit: fc.constantFrom('a', ':', '/'), minLength: 1, maxLength: 3 })
    const scopes = fc.array(fc.tuple(name, fc.constantFrom('', '*')).map((parts) => parts.join('')))
    const agree = (read: string[], hold: string[], lock: string, listed: string): boolean => {
      const permissions = new Permissions({ read, hold })
      const covers = (scope: string) => (/[/*]$/.test(scope) ? lock.startsWith(scope.replace('*', '')) : lock === scope)
      const prefix = listed.slice(1)
      const all = permissions.within('read', prefix)
      const starts = all.map((range) => ('lock' in range ? range.lock : range.prefix))
      const ranges = all.filter((range) => ('lock' in range ? range.lock === lock : lock.startsWith(range.prefix)))
      return (
        permissions.on('hold', lock) === hold.some(covers) &&
        permissions.scopes('hold').some(covers) === hold.some(covers) &&
        ranges.length === Number(lock.startsWith(prefix) && [...read, ...hold].some(covers)) &&
        starts.join() === starts.toSorted().join()
      )
    }
    await t.resolves(fc.assert(fc.property(scopes, scopes, name, name, agree), { numRuns: 2000 }))
  },
)

t.test('an identity loses access when a prefix becomes the lock of the same name, but not the reverse', async (t) => {
  const policy = (scope: string) => new Policy({ identities: { ann: { hold: [scope] } } })
  t.same([...policy('a:*').identitiesReducedBy(policy('a:'))], ['ann'])
  t.same([...policy('a:').identitiesReducedBy(policy('a:*'))], [])
  t.same([...policy('a/').identitiesReducedBy(policy('a/*'))], [])
})

t.test('a duplicate name keeps a node from starting', async (t) => {
  const file = join(t.testdir({ file: '{"identities": {"ann": {}, "ann": {}}}' }), 'file')
  await t.rejects(ReloadingAccess.open({ file, mode: 'require', now: Date.now, report: () => {} }), /ann appears twice/)
})

t.test('an access file that is not UTF-8 is rejected by its name, because its lock names would change', async (t) => {
  const text = withAnn({ hold: ['büro/'] })
  const directory = t.testdir({ wide: Buffer.from(`\ufeff${text}`, 'utf16le'), latin: Buffer.from(text, 'latin1') })
  for (const file of [join(directory, 'wide'), join(directory, 'latin')]) {
    const opening = ReloadingAccess.open({ file, mode: 'require', now: Date.now, report: () => {} })
    await t.rejects(opening, { message: `the access file ${file} cannot be used: it is not valid UTF-8` })
  }
})

t.test('a missing or half-written access file keeps the old policy and is logged once', async (t) => {
  const file = join(t.testdir({ file: `\ufeff${withAnn({ keys: [hashed] })}\r\n` }), 'file')
  const reports: string[] = []
  const setup = {
    file,
    mode: 'require',
    now: Date.now,
    report: (_: string, text: string) => void reports.push(text),
  } as const
  const kept = await ReloadingAccess.open(setup)
  const credential = await kept.access.parseCredential(`bearer ${key}`)
  const standing = async () => {
    await kept.reload()
    await kept.reload()
    return kept.access.authenticate(credential).kind
  }
  rmSync(file)
  t.equal(await standing(), 'proven')
  await t.rejects(ReloadingAccess.open(setup), /cannot be read \(ENOENT\)/, 'but no node starts with it')
  writeFileSync(file, '{"identi')
  t.equal(await standing(), 'proven')
  t.match(kept.sources, [{ name: 'access_file', error: /not JSON/ }])
  writeFileSync(file, withAnn({ keys: [{ ...hashed, revoked: true }] }))
  t.equal(await standing(), 'revoked')
  t.equal(kept.sources[0]?.error, null)
  t.match(reports, [/stays in effect.*ENOENT/, /stays in effect.*not JSON/, /is in use/])
})

const configOf = (flags: string) =>
  readConfig(`--id n1 --members n1=127.0.0.1:1,n2=127.0.0.1:2 ${flags}`.trim().split(' '), {})
const peerTls = '--peer-cert c --peer-key k --peer-ca a'

t.test('access control can be enforced only if peers require TLS', async (t) => {
  t.throws(() => configOf('--access-file f'), /enforcing permissions requires peer TLS/)
  t.throws(() => configOf(`--access-file f ${peerTls} --peer-tls accept`), /enforcing permissions requires peer TLS/)
  t.throws(() => configOf('--access require'), /--access-file is missing/)
  t.equal(configOf('--access-file f --access report').access?.mode, 'report')
  t.equal(configOf(`--access-file f ${peerTls}`).access?.mode, 'require')
})

t.test('an expiry may be written as date, git and PostgreSQL print it, but needs its zone', async (t) => {
  for (const time of ['T12:00Z', ' 12:00:00+00:00', 'T12:00:00+0000', ' 17:30:00 +0530', ' 07:00:00.000-05'])
    t.equal(parseExpiry(`2030-01-31${time}`), Date.UTC(2030, 0, 31, 12), time)
  for (const time of [' 12:00:00', ' 12:00+000', ' 25:00Z', ' 12:00+9900', ' '])
    t.equal(parseExpiry(`2030-01-31${time}`), null, time)
})

t.test('an edit of the file is reported as ineffective once the identities are replicated', async (t) => {
  const file = `${t.testdir()}/access.json`
  const write = (identities: object) => writeFileSync(file, JSON.stringify({ identities }))
  write({ ann: { hold: ['a/'] } })
  const reloading = await ReloadingAccess.open({ file, mode: 'require', now: Date.now, report: () => {} })
  const { access } = reloading
  const [source] = reloading.sources
  access.adopt({ identities: { bob: { limit: 5 } } }, 1, 'cluster')
  t.has(source?.sharedSettings[0], { setting: 'access_file', value: 'replicated' })
  for (const [identities, isReported] of [
    [{ ann: { hold: ['b/'] } }, true],
    [{ ann: { hold: ['a/'] } }, false],
    [{ bob: { limit: 5 } }, false],
    [{}, false],
  ] as const) {
    write(identities)
    await reloading.reload()
    t.equal(/has no effect/.test(source?.error ?? ''), isReported, JSON.stringify(identities))
    t.same([access.limitOf('ann'), access.limitOf('bob')], [null, 5])
  }
})

t.test('a node that starts with a file that revokes a key reports this until the cluster revokes it too', async (t) => {
  const { id, sha256 } = createKey()
  const withKey = (revoked: boolean) => ({ identities: { ann: { keys: [{ id, sha256, revoked }] } } })
  const file = join(t.testdir({ 'access.json': JSON.stringify(withKey(true)) }), 'access.json')
  const { access, sources } = await ReloadingAccess.open({ file, mode: 'require', now: Date.now, report: () => {} })
  access.adopt(withKey(false), 1, 'startup')
  t.match(sources[0]?.error, `the key ${id} is revoked, but only at this node`)
  access.adopt(withKey(true), 2, 'cluster')
  t.equal(sources[0]?.error, null)
})

t.test('a key that the file revokes stops working at that node, although the identities are replicated', async (t) => {
  const leaked = createKey()
  const other = createKey()
  const withKeys = (revoked: boolean) => ({
    identities: {
      ann: {
        keys: [
          { id: leaked.id, sha256: leaked.sha256, revoked },
          { id: other.id, sha256: other.sha256 },
        ],
      },
    },
  })
  const file = join(t.testdir({ 'access.json': JSON.stringify(withKeys(false)) }), 'access.json')
  const reloading = await ReloadingAccess.open({ file, mode: 'require', now: Date.now, report: () => {} })
  const { access } = reloading
  const credentials = await Promise.all([leaked, other].map(async ({ key }) => access.parseCredential(`Bearer ${key}`)))
  const results = () => credentials.map((credential) => access.authenticate(credential).kind)
  const rewrite = (revoked: boolean): Promise<void> => {
    writeFileSync(file, JSON.stringify(withKeys(revoked)))
    return reloading.reload()
  }
  access.adopt(withKeys(false), 1, 'cluster')
  t.same(results(), ['proven', 'proven'])
  await rewrite(true)
  t.same(results(), ['revoked', 'proven'])
  access.adopt(withKeys(false), 2, 'cluster')
  t.same(results(), ['revoked', 'proven'], 'a later revision does not revive it')
  t.same(access.document, withKeys(false), "the cluster's document is unchanged")
  access.adopt(withKeys(true), 3, 'cluster')
  await rewrite(false)
  t.same(results(), ['revoked', 'proven'], 'an old copy of the file does not revive it')
})
