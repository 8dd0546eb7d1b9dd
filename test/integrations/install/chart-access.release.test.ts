// Checks that the Helm chart rejects or points out an access secret that a cluster would ignore. A mock of the API
// server on loopback answers the chart's lookups.
import t from 'tap'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { createKey } from '../../../src/access/access-keys.ts'
import { directory, run } from './chart.ts'

interface Installation {
  /** The secret that the pods mount. */
  readonly secret: string
  readonly isReplicated: boolean
  /** Whether the chart has generated keys at some time. */
  readonly hasAdminKey: boolean
}

const resourceList = (groupVersion: string, ...kinds: readonly string[]) => ({
  kind: 'APIResourceList',
  groupVersion,
  resources: kinds.map((kind) => ({ name: `${kind.toLowerCase()}s`, kind, namespaced: true, verbs: ['get'] })),
})
const groups = ['apps', 'policy'].map((name) => ({ name, versions: [{ groupVersion: `${name}/v1`, version: 'v1' }] }))
const discovery = {
  '/version': { major: '1', minor: '34', gitVersion: 'v1.34.0' },
  '/api': { kind: 'APIVersions', versions: ['v1'] },
  '/apis': { kind: 'APIGroupList', groups },
  '/api/v1': resourceList('v1', 'Secret', 'Service'),
  '/apis/apps/v1': resourceList('apps/v1', 'StatefulSet'),
  '/apis/policy/v1': resourceList('policy/v1', 'PodDisruptionBudget'),
}

function objectsOf({ secret, isReplicated, hasAdminKey }: Installation): Record<string, object> {
  const annotations = isReplicated ? { 'holdfast/replicated-identities': 'true' } : {}
  const env = isReplicated ? [{ name: 'HOLDFAST_REPLICATE_IDENTITIES', value: 'true' }] : []
  const pod = { containers: [{ name: 'holdfast', env }], volumes: [{ name: 'access', secret: { secretName: secret } }] }
  const adminKey = { metadata: { name: 'holdfast-admin-key', annotations }, data: { key: btoa(createKey().key) } }
  return {
    '/apis/apps/v1/namespaces/holdfast/statefulsets/holdfast': {
      ...{ apiVersion: 'apps/v1', kind: 'StatefulSet', metadata: { name: 'holdfast' } },
      ...{ spec: { replicas: 3, template: { spec: pod } }, status: { readyReplicas: 3 } },
    },
    ...(hasAdminKey && {
      '/api/v1/namespaces/holdfast/secrets/holdfast-admin-key': { apiVersion: 'v1', kind: 'Secret', ...adminKey },
    }),
  }
}

let responses: Record<string, object> = discovery
const server = createServer(({ url = '' }, response) => {
  const found = responses[url.replace(/\?.*/, '')]
  response.writeHead(found === undefined ? 404 : 200, { 'content-type': 'application/json' })
  response.end(
    JSON.stringify(found ?? { apiVersion: 'v1', kind: 'Status', status: 'Failure', reason: 'NotFound', code: 404 }),
  )
}).listen(0, '127.0.0.1')
await once(server, 'listening')
t.teardown(() => server.close().closeAllConnections())
const config = join(directory, 'kubeconfig')
const clusters = [{ name: 'mock', cluster: { server: `http://127.0.0.1:${Object(server.address()).port}` } }]
const contexts = [{ name: 'mock', context: { cluster: 'mock' } }]
writeFileSync(config, JSON.stringify({ clusters, contexts, 'current-context': 'mock' }), { mode: 0o600 })

/** Returns Helm's notes or its error. */
async function render(installation: Installation | null, values: string): Promise<string> {
  responses = { ...discovery, ...(installation && objectsOf(installation)) }
  const output = await run(`helm install holdfast deploy/helm -n holdfast --kubeconfig '${config}' \\
    --dry-run=server --disable-openapi-validation --take-ownership \\
    --set image.repository=holdfast,tls.source=existing,${values} 2>&1 || true`)
  return output.slice(Math.max(0, output.indexOf('NOTES:')))
}

const generated = { secret: 'holdfast-access', isReplicated: true, hasAdminKey: true }
const own = { secret: 'own', isReplicated: true, hasAdminKey: false }
const switched = { ...generated, secret: 'own' }
const useOwn = 'access.existingSecret=own'

t.test('a change of the access secret that would have no effect is rejected', async (t) => {
  t.match(await render(generated, useOwn), /^Error.*access.existingSecret would have no effect/)
  t.match(await render(own, 'access.existingSecret=other'), /^Error.*access.existingSecret would have no effect/)
  t.match(await render(own, 'access.replicated=true'), /^Error.*keys that the chart generates would have no effect/)
  for (const installation of [generated, own, switched])
    t.match(await render(installation, `${useOwn},access.replicated=false`), /^Error.*cannot be turned off/)
  t.match(await render(generated, 'access.replicated=false'), /^Error.*cannot be turned off/)
})

t.test('an installation whose secret is read only once can be upgraded, with a warning', async (t) => {
  const warning = /^NOTES:.*WARNING: .* the secret own at most once/s
  for (const installation of [null, own, generated])
    t.match(await render(installation, `${useOwn},access.replicated=true`), warning)
  t.match(await render(switched, useOwn), warning)
})

t.test('an installation with generated keys can be upgraded without the record of its replication', async (t) => {
  const emergencyFile = join(directory, 'emergency.json')
  writeFileSync(emergencyFile, JSON.stringify({ identities: {} }))
  const lostKey = { ...generated, hasAdminKey: false }
  t.match(await render(lostKey, `join=true --set-file access.file='${emergencyFile}'`), /^NOTES:/)
  t.match(await render(lostKey, 'access.replicated=true'), /^NOTES:/)
})

t.test('other installations get neither an error nor a warning', async (t) => {
  const quiet = /^NOTES:(?!.*WARNING)/s
  t.match(await render(generated, 'join=true'), quiet)
  t.match(await render({ ...own, isReplicated: false }, useOwn), quiet)
  t.match(await render({ ...generated, isReplicated: false }, `${useOwn},access.replicated=false`), quiet)
})
