import t from 'tap'
import type { Test } from 'tap'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { exportJWK, generateKeyPair, SignJWT, UnsecuredJWT } from 'jose'
import type { JWTPayload } from 'jose'
import { Access } from '../../../src/access/access.ts'
import { checkNoLockout } from '../../../src/access/replicated-document.ts'
import { JwtVerifier } from '../../../src/access/jwt.ts'
import { startGuarded } from '../../support/http/guarded.ts'
import { isProblem } from '../../support/http/calling.ts'
import { acquire, LineClient } from '../http/mux/line-client.ts'

const startS = 2_000_000_000
const claims = {
  iss: 'https://cluster.example',
  aud: ['holdfast'],
  sub: 'system:serviceaccount:a:b',
  exp: startS + 3600,
}
const identities = { billing: { hold: ['*'], subjects: { k8s: [claims.sub] } } }

async function signer(kid: string | undefined, alg = 'ES256') {
  const { publicKey, privateKey } = await generateKeyPair(alg)
  return {
    keySet: JSON.stringify({ keys: [{ kid, alg, ...(await exportJWK(publicKey)) }] }),
    sign: (other: object = {}, header: object = {}) =>
      new SignJWT({ ...claims, ...other } as JWTPayload)
        .setProtectedHeader({ alg, ...(kid && { kid }), ...header })
        .sign(privateKey),
  }
}

async function trusting(t: Test, issuer: { issuer: string; keys?: string }) {
  const clock = { s: startS }
  const issuers = { k8s: { audience: 'holdfast', ...issuer } }
  return { clock, ...(await startGuarded(t, identities, { issuers, now: () => clock.s * 1000 })) }
}

t.test(
  'a valid JWT authenticates the identity that lists its subject; an invalid one is rejected with the reason',
  async (t) => {
    const { keySet, sign } = await signer('one', 'RS256')
    const { using } = await trusting(t, { issuer: claims.iss, keys: join(t.testdir({ keySet }), 'keySet') })
    t.has((await using(await sign()).get('/v1/access')).body, { identity: 'billing' })
    const withPublicKeyAsSecret = new SignJWT(claims)
      .setProtectedHeader({ alg: 'HS256', kid: 'one' })
      .sign(Buffer.from(keySet))
    const cases: [string, RegExp][] = [
      [await sign({ exp: startS - 60 }), /has expired/],
      [await sign({ exp: undefined }), /no valid claim "exp"/],
      [await sign({ nbf: startS + 60 }), /not valid yet/],
      [await sign({ aud: 'vault' }), /not meant for the audience holdfast/],
      [await sign({ iss: 'https://other.example' }), /equals none of the trusted issuers/],
      [await sign({ sub: 'billing' }), /no identity has the subject "billing"/],
      [await (await signer('one')).sign(), /not signed by a key of the issuer k8s/],
      [await sign({}, { typ: 'logout+jwt' }), /type logout\+jwt is not a credential/],
      [new UnsecuredJWT(claims).encode(), /not signed/],
      [await withPublicKeyAsSecret, /not signed/],
    ]
    for (const [token, detail] of cases)
      isProblem(t, await using(token).lock('acquire', 'x'), 'unauthenticated', { detail })
  },
)

t.test('on an open connection a JWT stops working when it expires or its issuer removes the signing key', async (t) => {
  const { keySet, sign } = await signer('one')
  const keys = join(t.testdir({ keySet }), 'keySet')
  const { app, clock, access } = await trusting(t, { issuer: claims.iss, keys })
  const short = await LineClient.to(t, app, await sign({ exp: startS + 60 }))
  const long = await LineClient.to(t, app, await sign())
  let id = 0
  const said = async (lines: LineClient) => {
    lines.send(acquire(++id, `x${id}`))
    return (await lines.answer(id)).body?.detail ?? 'granted'
  }
  t.equal(await said(short), 'granted')
  clock.s += 100
  t.match([await said(short), await said(long)], [/has expired/, 'granted'])
  writeFileSync(keys, (await signer('two')).keySet)
  await access.jwts.refreshKeys()
  t.match(await said(long), /no longer trusted/)
})

t.test(
  'issuer keys are discovered, rotated and kept during an outage; unknown key IDs do not flood the issuer',
  async (t) => {
    const one = await signer('one')
    const two = await signer('two')
    let keySet: string | null = null
    let asked = 0
    const server = createServer(({ url }, answer) => {
      asked++
      if (keySet === null) answer.writeHead(500).end()
      else answer.end(url === '/keys' ? keySet : JSON.stringify({ issuer: iss, jwks_uri: `${iss}/keys` }))
    }).listen(0, '127.0.0.1')
    await once(server, 'listening')
    t.teardown(() => server.close().closeAllConnections())
    const iss: string = `http://127.0.0.1:${Object(server.address()).port}`
    const { using, clock, access } = await trusting(t, { issuer: iss })
    const statusWith = async ({ sign }: typeof one) => (await using(await sign({ iss })).get('/v1/locks/x')).status
    t.equal(await statusWith(one), 503, 'another node may know the keys')
    keySet = one.keySet
    clock.s += 10
    t.same(
      [await statusWith(one), await statusWith(two), await statusWith(two), asked],
      [200, 503, 503, 3],
      'the key may be newer than the last download',
    )
    keySet = two.keySet
    clock.s += 10
    t.equal(await statusWith(two), 200)
    clock.s += 10
    t.equal(await statusWith(one), 401, 'a download has just shown that the key is gone')
    keySet = null
    clock.s += 1000
    await access.jwts.refreshKeys()
    t.equal(await statusWith(two), 200)
    t.match(access.jwts.sources, [{ name: 'issuer_keys:k8s', error: /status 500/ }])
  },
)

for (const kid of ['same', undefined]) {
  t.test(
    `a JWT is rejected once its signing key is replaced, even by a key with ${kid ? 'the same' : 'no'} ID`,
    async (t) => {
      const { keySet, sign } = await signer(kid)
      const keys = join(t.testdir({ keySet }), 'keySet')
      const { using, clock, access } = await trusting(t, { issuer: claims.iss, keys })
      const caller = using(await sign())
      t.equal((await caller.get('/v1/locks/x')).status, 200)
      writeFileSync(keys, (await signer(kid)).keySet)
      clock.s += 1
      await access.jwts.refreshKeys()
      t.equal((await caller.get('/v1/locks/x')).status, 401)
    },
  )
}

t.test('on an open connection a JWT survives any change of its issuer entry that leaves it valid', async (t) => {
  const { keySet, sign } = await signer('one')
  const directory = t.testdir({ keySet, moved: keySet })
  const { app, access } = await trusting(t, { issuer: claims.iss, keys: join(directory, 'keySet') })
  const lines = await LineClient.to(t, app, await sign({ aud: ['holdfast', 'locks'] }))
  const statuses = []
  for (const [id, audience] of ['holdfast', 'locks', 'vault'].entries()) {
    access.update({
      identities: { billing: { hold: ['*'], subjects: { renamed: [claims.sub] } } },
      issuers: { renamed: { issuer: claims.iss, audience, keys: join(directory, 'moved') } },
    })
    lines.send(acquire(id, audience))
    statuses.push((await lines.answer(id)).status)
  }
  t.same(statuses, [200, 200, 401])
})

t.test('during a key rotation, a JWT without a key ID is checked against every key', async (t) => {
  const old = await signer(undefined)
  const next = await signer(undefined)
  const foreign = await signer(undefined)
  const both = JSON.stringify({ keys: [old, next].flatMap(({ keySet }) => JSON.parse(keySet).keys) })
  const { using } = await trusting(t, { issuer: claims.iss, keys: join(t.testdir({ both }), 'both') })
  const read = async (token: Promise<string>) => using(await token).get('/v1/locks/x')
  t.match([await read(old.sign()), await read(next.sign())], [{ status: 200 }, { status: 200 }])
  isProblem(t, await read(foreign.sign()), 'unauthenticated', { detail: /not signed/ })
  isProblem(t, await read(next.sign({ aud: 'vault' })), 'unauthenticated', { detail: /not meant for/ })
})

t.test(
  'a JWT whose expiry is in milliseconds is rejected, but one that lasts until the year 9999 is not',
  async (t) => {
    const { keySet, sign } = await signer('one')
    const jwts = new JwtVerifier({ directory: t.testdir({ keySet }), now: () => startS * 1000, report: () => {} })
    jwts.trust({ k8s: { issuer: claims.iss, audience: 'holdfast', keys: 'keySet' } })
    for (const exp of [(startS - 86_400) * 1000, (startS + 600) * 1000, startS * 1e9])
      t.match(await jwts.verifyCached(await sign({ exp })), { kind: 'wrong', why: /must be in seconds/ })
    t.has(await jwts.verifyCached(await sign({ exp: Date.UTC(9999, 11, 31) / 1000 })), { kind: 'token' })
  },
)

t.test('at most 1,000 JWTs wait for their verification', async (t) => {
  const { keySet, sign } = await signer('one')
  const jwts = new JwtVerifier({ directory: t.testdir({ keySet }), now: () => startS * 1000, report: () => {} })
  jwts.trust({ k8s: { issuer: claims.iss, audience: 'holdfast', keys: 'keySet' } })
  const valid = await sign()
  const forged = new UnsecuredJWT(claims).encode()
  await jwts.refreshKeys()
  const flood = Array.from({ length: 1000 }, async () => jwts.verifyCached(forged))
  t.has(await jwts.verifyCached(valid), { kind: 'unchecked' })
  await Promise.all(flood)
  t.has(await jwts.verifyCached(valid), { kind: 'token' })
})

t.test("signing keys that only an old access file names do not verify the JWTs of the cluster's issuer", async (t) => {
  const { keySet, sign } = await signer('one')
  const trusting = (keys: string) => ({
    identities: { ann: { subjects: { k8s: [claims.sub] } } },
    issuers: { k8s: { issuer: claims.iss, audience: 'holdfast', keys } },
  })
  const deps = { directory: t.testdir({ keySet }), now: () => startS * 1000, report: () => {} }
  for (const [keys, kind] of [
    ['keySet', 'proven'],
    ['missing', 'unchecked'],
  ] as const) {
    const access = new Access('require', trusting('keySet'), deps)
    await access.jwts.refreshKeys()
    access.adopt(trusting(keys), 1, 'startup')
    t.has(access.authenticate(await access.parseCredential(`Bearer ${await sign()}`)), { kind })
  }
})

t.test('an administrator with a JWT cannot change the signing keys of its own issuer', async (t) => {
  const trusting = (keys: string) => ({
    identities: { ann: { administer: true, subjects: { k8s: ['ann'] } } },
    issuers: { k8s: { issuer: 'k8s', audience: 'holdfast', keys } },
  })
  const caller = {
    kind: 'token',
    issuer: 'k8s',
    audiences: ['holdfast'],
    fingerprint: '',
    subject: 'ann',
    expiresAt: 1,
  } as const
  const change = (keys: string) => () =>
    checkNoLockout({ before: trusting('a'), after: trusting(keys), caller, now: 0 })
  t.doesNotThrow(change('a'))
  t.throws(change('b'), /other signing keys/)
})
