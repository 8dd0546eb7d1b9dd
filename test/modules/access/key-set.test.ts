// Tests what a node says about the keys of an issuer that it cannot use.
import t from 'tap'
import type { Test } from 'tap'
import { generateKeyPairSync, sign } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { JwtVerifier } from '../../../src/access/jwt.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

const entry = { issuer: 'https://issuer.example', audience: 'holdfast', keys: 'keys.json' }
const claims = { iss: entry.issuer, aud: entry.audience, sub: 'ann', exp: 3600 }
const encode = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url')

function rsaKey(modulusLength: number) {
  const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength })
  const signed = `${encode({ alg: 'RS256' })}.${encode(claims)}`
  return {
    jwk: publicKey.export({ format: 'jwk' }),
    privateJwk: privateKey.export({ format: 'jwk' }),
    pem: publicKey.export({ format: 'pem', type: 'spki' }).toString(),
    jwt: `${signed}.${sign('sha256', Buffer.from(signed), privateKey).toString('base64url')}`,
  }
}

const good = rsaKey(2048)
const short = rsaKey(1024)
const other = generateKeyPairSync('ed25519').publicKey.export({ format: 'jwk' })
const keySet = (...keys: readonly object[]): string => JSON.stringify({ keys })

async function trusting(t: Test, text: string) {
  const directory = temporaryDirectory(t)
  const warnings: string[] = []
  let nowMs = 0
  const jwts = new JwtVerifier({ directory, now: () => nowMs, report: (_, message) => void warnings.push(message) })
  jwts.trust({ ci: entry })
  async function load(content: string): Promise<void> {
    writeFileSync(join(directory, entry.keys), content)
    nowMs += 1000
    await jwts.refreshKeys()
  }
  await load(text)
  return { jwts, warnings, load }
}

t.test('an unusable key is reported once with its reason, and its JWTs are not blamed', async (t) => {
  const cases: readonly (readonly [jwk: object, jwt: string, reason: RegExp])[] = [
    [{ ...good.jwk, key_ops: ['sign', 'verify'] }, good.jwt, /"key_ops":\["sign","verify"\]/],
    [{ ...good.jwk, key_ops: [] }, good.jwt, /"key_ops":\[\].*no supported signature algorithm/],
    [{ ...good.jwk, alg: null }, good.jwt, /"alg":null.*no supported signature algorithm/],
    [good.privateJwk, good.jwt, /must be public keys/],
    [short.jwk, short.jwt, /2048 bits/],
  ]
  for (const [jwk, jwt, reason] of cases) {
    for (const others of [[], [other]]) {
      const text = keySet({ kid: 'a', ...jwk }, ...others)
      const { jwts, warnings, load } = await trusting(t, text)
      await load(text)
      t.match(warnings, [reason])
      t.match(warnings, [/issuer ci.*key 1 {"kid":"a"/])
      t.notMatch(warnings.join(), String(good.privateJwk.d))
      t.match(await jwts.verifyCached(jwt), { kind: 'wrong', why: /usable key of the issuer ci: see the warning/ })
      t.match(await jwts.tryKeys(entry), others.length === 0 ? { why: reason } : null)
    }
  }
})

t.test('an unusable key does not keep the next key from verifying a JWT without a key ID', async (t) => {
  const { jwts } = await trusting(t, keySet(short.jwk, good.jwk))
  t.has(await jwts.verifyCached(good.jwt), { kind: 'token' })
})

t.test('a key for encryption is reported only if the issuer has no other', async (t) => {
  const encrypting = { ...short.jwk, use: 'enc', alg: 'RSA-OAEP' }
  const { jwts, warnings, load } = await trusting(t, keySet(encrypting, { ...good.jwk, key_ops: ['verify'] }, other))
  t.has(await jwts.verifyCached(good.jwt), { kind: 'token' })
  t.has(await jwts.verifyCached(short.jwt), { why: 'the JWT is not signed by a key of the issuer ci' })
  t.same(warnings, [])
  await load(keySet(encrypting))
  t.match(warnings, [/no public key.*"use":"enc"/])
  t.has(await jwts.verifyCached(good.jwt), { kind: 'wrong' }, 'the removed key is no longer trusted')
})

t.test('the error for a file that is no key set names the mistake and the format, and quotes nothing', async (t) => {
  const cases: readonly (readonly [text: string, mistake: RegExp])[] = [
    ['{\n"keys": [],\n}', /not JSON \(line 3: remove the comma before }\)/],
    ['{\n// secret\n"keys": []}', /not JSON \(line 2: comments are not allowed\)/],
    [good.pem, /in PEM format/],
    ['', /not JSON \(line 1: the text ends too early\)/],
    [JSON.stringify(good.jwk), /no list of keys/],
    ['{"keys":["secret"]}', /no list of keys/],
    ['null', /no list of keys/],
  ]
  for (const [text, mistake] of cases) {
    const { warnings } = await trusting(t, text)
    t.match(warnings, [mistake])
    t.match(warnings, [/JSON Web Key Set.*{"keys": \[/])
    t.notMatch(warnings.join(), /secret|MII/)
  }
})
