// Tests `holdfast key` and `holdfast tls`, which need no cluster, and the access control warnings of `status`.
import t from 'tap'
import { spawnSync } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { chmodSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { accessSettings } from '../../../src/base/config-source.ts'
import { differenceRemarks, isAccessMigration } from '../../../src/cli/common/member-configs.ts'
import { openCredentials } from '../../support/tls/test-certificates.ts'
import { holdfast, program } from '../../support/processes/command-line.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

t.test(
  'a key is printed only once, permissions accumulate, and an error leaves the access file unchanged',
  async (t) => {
    const file = join(temporaryDirectory(t), 'access.json')
    const key = (words: string) => holdfast(t, ['key', ...words.split(' ')], { HOLDFAST_ACCESS_FILE: file })
    const first = await key('add --hold a/ ann')
    t.match(first.out, /^hf_[0-9a-f]{12}_[0-9a-f]{64}\n$/)
    chmodSync(file, 0o640)
    await key('add ann --hold b --limit 7')
    const revoked = await key(`revoke ${first.out}`)
    const written = readFileSync(file, 'utf8')
    t.notMatch(written + first.err + revoked.out, first.out.slice(16, 40))
    t.equal(statSync(file).mode & 0o777, 0o640)
    t.match((await key('ls')).out, /\nann +\w{12} \(revoked\) .* 7 +hold a\/ b +- +-\nann +\w{12} +\d{4}-/)
    t.match(await key('add anne'), { code: 112, err: /this identity is not in .* yet/ })
    t.match(await key('add ann --hold c*/'), { code: 112, out: /^$/, err: /is not a valid pattern/ })
    t.match(await key(`add ann --hold c/ --file ${file}"`), { code: 112, err: /Remove the quotes/ })
    writeFileSync(`${file}.new`, '')
    t.match(await key('remove ann'), { code: 112, err: /another command is changing it/ })
    t.equal(readFileSync(file, 'utf8'), written)
  },
)

t.test('`key add` warns when it starts a file, and when a permanent key follows one that expires', async (t) => {
  const file = join(temporaryDirectory(t), 'access.json')
  const key = (words: string) => holdfast(t, ['key', ...words.split(' ')], { HOLDFAST_ACCESS_FILE: file })
  t.match(await key('add ann --hold a/ --expires 90d'), { code: 0, err: /access.json is a new access file/ })
  t.match(await key('add ann'), { code: 0, err: /^(?!.*new access file).*the new key never expires/s })
  t.notMatch((await key('add ann')).err, /warning/)
  t.match(await key('emergency'), { code: 0, out: /^hf_\w+\n$/, err: /an administrator until/ })
  t.match(JSON.parse(readFileSync(file, 'utf8')), {
    identities: { ann: { keys: { length: 3 } } },
    emergencyKey: { expires: /Z$/ },
  })
  t.match(await key('emergency --expires 2d'), { code: 112, err: /at most a day/ })
  await key(`revoke ${/\(emergency\) +(\w+)/.exec((await key('ls')).out)?.[1]}`)
  t.notMatch(readFileSync(file, 'utf8'), /emergencyKey/)
})

t.test('a key can have an expiry and a note, and revoking an identity covers its tokens', async (t) => {
  const file = join(temporaryDirectory(t), 'access.json')
  const key = (words: string) => holdfast(t, ['key', ...words.split(' ')], { HOLDFAST_ACCESS_FILE: file })
  const identities = { ann: { subjects: { k8s: ['a'] } }, bob: { subjects: { k8s: ['ann', 'b'] } } }
  writeFileSync(file, JSON.stringify({ identities, issuers: { k8s: { issuer: 'https://k.example', audience: 'h' } } }))
  t.match(await key('add ann --expires 2001-01-01'), { code: 112, err: /must be in the future/ })
  t.match(await key('add ann --hold a/,b/ --expires 90d --note laptop'), { code: 0, err: /contains a comma/ })
  t.match((await key('ls')).out, /\nann .* \d{4}-\S+Z +laptop\n/)
  t.match((await key('revoke ann')).out, /^revoked key \w+ of ann\nremoved subject a \(issuer k8s\) of ann;.*\n$/)
  await key('remove b')
  const { ann, bob } = JSON.parse(readFileSync(file, 'utf8')).identities
  t.same([ann.subjects, bob.subjects], [{ k8s: [] }, { k8s: ['ann'] }])
})

t.test(
  'a node certificate is valid for its member and keeps its hosts on renewal; an existing CA is never overwritten',
  async (t) => {
    const dir = temporaryDirectory(t)
    const tls = (words: string) => holdfast(t, ['tls', ...words.split(' '), '--dir', dir])
    await tls('ca')
    t.match(await tls('ca'), { code: 112, err: /already/ })
    await tls('cert n1 --host locks.example,[::1]')
    t.match(await tls('cert n1'), { code: 0 })
    const files = { certificate: join(dir, 'n1.pem'), key: join(dir, 'n1.key'), authorities: join(dir, 'ca.pem') }
    await t.resolves(openCredentials(files, 'n1'))
    t.equal(
      new X509Certificate(readFileSync(files.certificate)).subjectAltName,
      'DNS:n1, DNS:locks.example, IP Address:0:0:0:0:0:0:0:1',
    )
    t.equal(statSync(files.key).mode & 0o777, 0o600)
  },
)

t.test('status names the nodes whose access files differ', async (t) => {
  const node = (id: string, digest: string | null, mode = 'require') => ({
    id,
    sharedSettings: accessSettings({ mode, digest }),
  })
  t.same(differenceRemarks([node('n1', 'aa'), node('n2', 'aa'), { id: 'down' }]), [])
  t.same(differenceRemarks([node('n1', 'aa'), node('n2', null, 'open'), node('n3', 'aa')]), [
    'the access files differ (n1, n3: aa; n2: none)',
    'the --access modes differ (n1, n3: require; n2: open)',
  ])
})

t.test('only the two rolling restarts that enable access control count as a migration', async (t) => {
  const isMigration = (nodes: string): boolean => {
    const configs = nodes.split(' ').map((id) => {
      const [mode = '', digest = null, keys] = id.split(':')
      const issuers = keys === undefined ? [] : [{ setting: 'issuer_keys:k8s', value: keys }]
      return { id, sharedSettings: [...accessSettings({ mode, digest }), ...issuers] }
    })
    return isAccessMigration([...configs, { id: 'down' }])
  }
  for (const nodes of ['report:a open open', 'report:a:k report:a:k open', 'require:a report:a report:a'])
    t.ok(isMigration(nodes), nodes)
  for (const nodes of [
    'require:a open',
    'require:a report:a open',
    'require:a report:b',
    'report:a report:b open',
    'require:a:k report:a:other',
  ])
    t.notOk(isMigration(nodes), nodes)
})

t.test('a key that is redirected to a file is private, and the access file is not', async (t) => {
  const cwd = temporaryDirectory(t)
  for (const [index, command] of ['add ann --hold a/', 'add ann --json', 'emergency'].entries()) {
    const script = `umask 002; "$0" "$1" key ${command} >${index}.key`
    t.equal(spawnSync('sh', ['-c', script, process.execPath, program], { cwd }).status, 0)
    t.match(readFileSync(join(cwd, `${index}.key`), 'utf8'), /hf_/)
    t.equal(statSync(join(cwd, `${index}.key`)).mode & 0o777, 0o600, command)
  }
  t.equal(statSync(join(cwd, 'access.json')).mode & 0o777, 0o644)
})
