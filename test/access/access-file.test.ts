import t from 'tap'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fc } from '../support/fast-check.ts'
import { AccessFileError, parseAccessFile } from '../../src/access/access-file.ts'
import { ReloadingAccess } from '../../src/access/reloading-access.ts'
import { createKey } from '../../src/access/access-keys.ts'
import { Policy } from '../../src/access/policy.ts'
import { Permissions } from '../../src/access/permissions.ts'
import { exposureWarning, readConfig } from '../../src/server/config.ts'

const { key, ...hashed } = createKey()
const withAnn = (ann: unknown, more = {}): string => JSON.stringify({ identities: { ann }, ...more })

t.test('an error in the access file names the JSON path and never quotes the value', async (t) => {
  const cases: [string, RegExp][] = [
    ['', /^it is empty$/],
    [key, /^it is not JSON$/],
    ['{\n"identities": {},\n}', /^it is not JSON \(line 3\)$/],
    ['{}', /^identities is missing$/],
    [withAnn({ hold: 'team/' }), /^identities.ann.hold must be a list$/],
    [withAnn({ hold: ['team/*'] }), /hold\[0\] is not a valid pattern/],
    [withAnn({ keys: [{ ...hashed, revokd: true }] }), /keys\[0\].revokd is unknown/],
    [withAnn({ keys: [{ ...hashed, sha256: key }] }), /never the key$/],
    [withAnn({ [key]: true }), /ann.hf_\w{12}_\.\. is unknown/],
    [withAnn({ keys: [hashed, hashed] }), /keys\[1\].id is the same as/],
    [withAnn({ subjects: { constructor: ['a'] } }), /not among the issuers/],
    [withAnn({}, { issuers: { a: { issuer: 'http://a.example', audience: 'b' } } }), /https URL/],
    ['{"identities": {"__proto__": {}}}', /is not a valid name/],
  ]
  for (const [text, message] of cases) t.throws(() => parseAccessFile(text), { name: 'AccessFileError', message })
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
  t.doesNotThrow(() => fc.assert(fc.property(field, fc.jsonValue(), isHandled), { seed: 1, numRuns: 1000 }))
})

t.test(
  'permissions are additive: a lock is covered if and only if some scope covers it, and is in exactly one range',
  async (t) => {
    const name = fc.string({ unit: fc.constantFrom('a', 'b', '/'), minLength: 1, maxLength: 4 })
    const agree = (read: string[], hold: string[], lock: string): boolean => {
      const rights = new Permissions({ read, hold })
      const covers = (scope: string) => (scope.endsWith('/') ? lock.startsWith(scope) : lock === scope)
      const ranges = rights.within('read', '').filter((range) => covers('lock' in range ? range.lock : range.prefix))
      return rights.on('hold', lock) === hold.some(covers) && ranges.length === Number([...read, ...hold].some(covers))
    }
    t.doesNotThrow(() =>
      fc.assert(fc.property(fc.array(name), fc.array(name), name, agree), { seed: 1, numRuns: 1000 }),
    )
  },
)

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
  writeFileSync(file, withAnn({ keys: [{ ...hashed, revoked: true }] }))
  t.equal(await standing(), 'revoked')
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

t.test('a node that listens beyond loopback warns in one line about each exposure and its fix', async (t) => {
  const beyond = '--http 0.0.0.0:3 --peer-listen 0.0.0.0:1'
  t.equal(exposureWarning(configOf('')), null)
  t.match(exposureWarning(configOf(beyond)), /^.*holdfast tls ca.*--http-cert.*holdfast key add.*$/)
  const secured = `${beyond} ${peerTls} --http-cert c --http-key k --access-file f`
  t.match(exposureWarning(configOf(`${secured} --access report`)), /can release any lock \(fix: --access require\)/)
  t.equal(exposureWarning(configOf(secured)), null)
})
