// Tests what happens if the keys of a JWT issuer cannot be read: when the issuer is added, and when nodes restart.
import t from 'tap'
import type { Test } from 'tap'
import { generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { IssuerEntry } from '../../../src/access/access-file.ts'
import { startIdentityCluster } from './identity-cluster.ts'

const keySet = JSON.stringify({ keys: [generateKeyPairSync('ed25519').publicKey.export({ format: 'jwk' })] })
const identities = { admin: { administer: true }, ann: { hold: ['a/'] } }

/** Serves discovery and `/keys`. `/empty` has no keys, `/down` fails, and `/hung` never responds. */
async function startIssuer(t: Test): Promise<string> {
  const server = createServer(({ url = '' }, response) => {
    if (url === '/down') response.writeHead(503).end()
    else if (url === '/empty') response.end('{"keys":[]}')
    else if (url === '/keys') response.end(keySet)
    else if (url !== '/hung') response.end(JSON.stringify({ issuer, jwks_uri: `${issuer}/keys` }))
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => server.close().closeAllConnections())
  const issuer: string = `http://127.0.0.1:${Object(server.address()).port}`
  return issuer
}

t.test('the keys of a new or changed issuer are tried before the change is committed', async (t) => {
  const issuer = await startIssuer(t)
  const { administer, leader, admin, ann, time, until } = await startIdentityCluster(t)
  await administer('replicateIdentities')
  const { jwts } = leader.service().authorizer.access ?? (t.fail('the node has an access file') as never)
  const tryKeys = jwts.tryKeys.bind(jwts)
  let trial: ReturnType<typeof tryKeys> = Promise.resolve(null)
  jwts.tryKeys = (entry) => (trial = tryKeys(entry))
  const begin = async (entry: Partial<IssuerEntry>, dryRun = false) => {
    const issuers = { k8s: { issuer, audience: 'holdfast', ...entry } }
    const response = leader.begin(admin.key, 'applyIdentities', { body: { identities, issuers, dryRun } })
    await time.advance(100)
    return { response }
  }
  /** Virtual time stands still during the real download. */
  const apply: (...args: Parameters<typeof begin>) => ReturnType<typeof administer> = async (...args) => {
    const { response } = await begin(...args)
    await trial
    return until(response)
  }
  const mismatch = new RegExp(`issuer k8s: its discovery document names another issuer, "${issuer}"`)
  t.match(await apply({ issuer: `${issuer}/` }), { revision: 2, warnings: [mismatch] }, 'it has no callers yet')
  t.match(await apply({}), { revision: 3, warnings: [] })
  await time.advance(500)
  await jwts.refreshKeys()
  for (const dryRun of [true, false])
    t.match(await apply({ issuer: `${issuer}/` }, dryRun), { code: 'invalid_request', detail: mismatch })
  t.match(await apply({ keys: `${issuer}/empty` }, true), { revision: 3, warnings: [/no public key/] })
  t.match(await apply({ keys: 'copied-later.json' }), { revision: 4, warnings: [/ENOENT/] })
  t.match(await apply({ keys: `${issuer}/down` }), { revision: 5, warnings: [/status 503/] })
  t.match(await apply({ keys: `${issuer}/down` }), { revision: 5, warnings: [] }, 'an unchanged issuer is not tried')

  const { response } = await begin({ keys: `${issuer}/hung` })
  t.has(await administer('revokeCredentials', { target: ann.id }), { revision: 6 }, 'a trial holds up no other change')
  t.match(await until(response), { revision: 7, warnings: [/did not arrive within/] })
  t.has(await leader.acquire(ann.key, 'a/1'), { code: 'unauthenticated' })
})

t.test('a node without the keys of an issuer is unready, unless no node is better off', async (t) => {
  const directory = t.testdir({ good: { 'keys.json': keySet }, broken: {} })
  const { administer, leader, follower, other, admin, time } = await startIdentityCluster(t)
  await administer('replicateIdentities')
  const issuers = { k8s: { issuer: 'k8s', audience: 'holdfast', keys: 'keys.json' } }
  await administer('applyIdentities', { identities, issuers })
  const nodes = [leader, follower, other]
  const readiness = () => nodes.map(({ member }) => member.node?.replica?.fitness.obstacle() === null)
  const readyAfter = async (...configs: readonly ('good' | 'broken' | 'down' | 'same')[]) => {
    for (const [at, node] of nodes.entries()) {
      if (configs[at] !== 'same') await node.stop()
      if (configs[at] === 'good' || configs[at] === 'broken') node.start(`${directory}/${configs[at]}`)
    }
    await time.advance(500)
    for (const node of nodes) await node.service().authorizer.access?.jwts.refreshKeys()
    await time.advance(3000)
    return readiness()
  }
  t.same(await readyAfter('broken', 'broken', 'broken'), [true, true, true], 'the issuer is unavailable')
  const changed = { k8s: { ...issuers.k8s, audience: 'other' } }
  t.has(await follower.call(admin.key, 'applyIdentities', { body: { identities, issuers: changed } }), { code: 'ok' })
  await time.advance(1000)
  t.same(readiness(), [true, true, true], 'its entry has changed, and no new download has failed yet')
  t.same(await readyAfter('same', 'same', 'down'), [true, true, false])
  t.same(await readyAfter('same', 'same', 'good'), [false, false, true], 'one node serves all callers')
  t.same(await readyAfter('good', 'good', 'same'), [true, true, true])
  t.same(await readyAfter('broken', 'same', 'same'), [false, true, true], 'a rollout stops at its first node')
  t.same(await readyAfter('same', 'down', 'down'), [false, false, false])
  t.match(leader.member.node?.replica?.fitness.obstacle(), { reason: /keys of the issuer k8s/ }, 'silence is no outage')
})
