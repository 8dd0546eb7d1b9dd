// Tests `holdfast identity` against a node.
import t from 'tap'
import { execFile } from 'node:child_process'
import { statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { startGuarded } from '../../support/http/guarded.ts'
import { holdfast, program } from '../../support/processes/command-line.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

t.test('an administrator replicates the identities, changes them, and applies an exported policy', async (t) => {
  const issuers = { k8s: { issuer: 'https://k8s.example', audience: 'holdfast', keys: 'keys.json' } }
  const { app, keys, using } = await startGuarded(t, { admin: { administer: true } }, { issuers })
  const variables = { HOLDFAST_ENDPOINTS: await app.listen({ host: '127.0.0.1', port: 0 }), HOLDFAST_KEY: keys.admin }
  const identity = (words: string) => holdfast(t, ['identity', ...words.split(' ')], variables)
  t.match(await identity('add ann --hold a/'), { code: 117, out: /^$/, err: /holdfast identity replicate/ })
  t.match(await identity('replicate'), { code: 0, out: /now replicated, at revision 1/ })
  const ann = using((await identity('add ann --hold a/ --read b/ --limit 7')).out.trim())
  t.has(await identity('set ann --hold c/ --no-read --subject k8s=system:a=b'), { code: 0 })
  t.has((await ann.get('/v1/access')).body, { identity: 'ann', limit: 7, rights: { read: ['c/'], hold: ['c/'] } })
  t.match(
    (await identity('ls')).out,
    /LAST USED.*\nadmin .*\nann +\w{12} +\S+ +\d{4}-\S+Z +7 +hold c\/ .*\nann +k8s: system:a=b/,
  )

  const policy = join(temporaryDirectory(t), 'policy.json')
  const { out: exported } = await identity('export')
  t.notMatch(exported, /sha256/)
  writeFileSync(policy, exported.replace('"c/"', '"d/"'))
  t.equal(
    (await identity(`apply ${policy}`)).out,
    'changed the identity ann\n  gains read, hold on d/\n  loses read, hold on c/\nthe revision is 4\n',
  )
  writeFileSync(policy, exported.replace('"ann"', '"anna"').replace('"holdfast"', '"locks"').replace('"c/"', '"c/+/"'))
  const { out, err } = await identity(`apply ${policy} --prune --dry-run`)
  t.same(out.replace(/key \w{12}/, 'key ID').split('\n'), [
    'would delete the identity ann',
    '  loses read, hold on d/',
    '  loses the subject system:a=b (issuer https://k8s.example, audience holdfast)',
    '  loses the valid key ID permanently',
    'would add the identity anna',
    '  gains read, hold on c/+/',
    '  gains the subject system:a=b (issuer https://k8s.example, audience locks)',
    '  limit: 100000 -> 7',
    'would change the issuer k8s',
    '  audience: holdfast -> locks',
    'the revision is 4',
    '',
  ])
  t.match(err, /warning: identities.anna.hold\[0\] looks like a pattern/)
  t.has(await ann.lock('acquire', 'd/1', {}), { status: 200 })
  t.match(await identity('revoke admin'), { code: 112, err: /no administrator would have a valid key/ })
  t.match(
    (await identity('remove ann')).out,
    /^removed key \w+ of ann\nremoved subject .*\nremoved the identity ann\n$/,
  )
})

t.test('a new key that is redirected to a file is private', async (t) => {
  const { app, keys } = await startGuarded(t, { admin: { administer: true } })
  const variables = { HOLDFAST_ENDPOINTS: await app.listen({ host: '127.0.0.1', port: 0 }), HOLDFAST_KEY: keys.admin }
  await holdfast(t, ['identity', 'replicate'], variables)
  for (const command of ['add ann --hold a/', 'rotate ann']) {
    const file = join(temporaryDirectory(t), 'ann.key')
    const script = `umask 022; "$0" "$1" identity ${command} >"$2"`
    const env = { ...process.env, ...variables }
    await promisify(execFile)('sh', ['-c', script, process.execPath, program, file], { env })
    t.equal(statSync(file).mode & 0o777, 0o600, command)
  }
})

t.test('a policy that is not UTF-8 is rejected, because its lock names would change', async (t) => {
  const { app, keys } = await startGuarded(t, { admin: { administer: true } })
  const variables = { HOLDFAST_ENDPOINTS: await app.listen({ host: '127.0.0.1', port: 0 }), HOLDFAST_KEY: keys.admin }
  const policy = join(temporaryDirectory(t), 'policy.json')
  writeFileSync(policy, JSON.stringify({ identities: { ann: { hold: ['café/'] } } }), 'latin1')
  t.match(await holdfast(t, ['identity', 'apply', policy], variables), { code: 112, err: /not valid UTF-8/ })
})
