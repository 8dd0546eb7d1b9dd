// Checks without a cluster that the Helm chart renders, rejects wrong values, and agrees with the plain manifests.
// chart.release.test.ts has the optional features.
import t from 'tap'
import { X509Certificate } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseAccessFile } from '../../../src/access/access-file.ts'
import { hashKey } from '../../../src/access/access-keys.ts'
import { ownRelease } from '../../../src/base/version.ts'
import { root } from '../../support/checkout.ts'
import { directory, existing, objectsOf, podOf, run, template } from './chart.ts'

t.test('the chart is valid, and has the version of this release', async (t) => {
  await run('helm lint --strict deploy/helm --set image.repository=holdfast')
  t.match(
    await run('helm show chart deploy/helm'),
    new RegExp(`appVersion: ${ownRelease}\n.*version: ${ownRelease}$`, 's'),
  )
})

t.test('with existing secrets, the chart renders the plain manifests and their components', async (t) => {
  const variants = [
    { values: 'members=3', edit: '' },
    { values: 'redis.enabled=true,join=true', edit: 's/^# components/components/; /HOLDFAST_JOIN/,+1s/# //' },
    {
      values: 'maintenance=true,ipv6=true',
      edit: `s/^# components.*/components: [maintenance]/; /'.::.:7[12]00'/s/# //`,
    },
    { values: 'restore=true', edit: 's/^# components.*/components: [restore]/; /HOLDFAST_JOIN/,+1s/# //' },
  ]
  for (const [n, { values, edit }] of variants.entries()) {
    const copy = join(directory, `plain-${n}`)
    await run(`cp -r deploy/kubernetes '${copy}'; sed -i "${edit}" '${copy}'/*.yaml`)
    const plain = await objectsOf(`kubectl kustomize '${copy}'`)
    t.ok(plain['StatefulSet/holdfast'])
    t.strictSame(await objectsOf(`${template} ${existing} --set ${values}`), plain, values)
  }
})

t.test('the generated certificates and keys fit the nodes, the backup job and Prometheus', async (t) => {
  const file = join(directory, 'access.json')
  writeFileSync(file, JSON.stringify({ identities: { billing: { hold: ['billing/'], limit: 2_000_000 } } }))
  const objects =
    await objectsOf(`${template.replace('template holdfast', 'template locks')} --set-file access.file='${file}' \\
    --set members=5,backup.enabled=true,backup.claim=backups,monitoring.podMonitor=true,monitoring.rules=true`)
  const entry = (secret: string, name: string): string =>
    Buffer.from(objects[`Secret/locks-holdfast-${secret}`].data[name], 'base64').toString()

  const { identities } = parseAccessFile(entry('access', 'access.json'))
  t.same(identities['billing'], { hold: ['billing/'], limit: 2_000_000 })
  for (const role of ['admin', 'backup', 'prometheus'])
    t.same(identities[`helm-${role}`]?.keys, [hashKey(entry(`${role}-key`, 'key'))], role)

  t.ok(new X509Certificate(entry('members-generated', 'tls.crt')).checkHost('locks-holdfast-4'))
  const web = new X509Certificate(entry('web-generated', 'tls.crt'))
  t.ok(web.checkHost('locks-holdfast-4.locks-holdfast-nodes.holdfast.svc'))
  t.ok(web.checkHost(objects['PodMonitor/locks-holdfast'].spec.podMetricsEndpoints[0].tlsConfig.serverName))
  t.not(entry('web-generated', 'ca.crt'), entry('members-generated', 'ca.crt'))

  const { rules } = objects['PrometheusRule/locks-holdfast'].spec.groups[0]
  t.equal(rules.length, readFileSync(join(root, 'docs/monitoring/alerts.yml'), 'utf8').match(/- alert: /g)?.length)
  t.equal(rules[0].expr, 'up{job="locks-holdfast", namespace="holdfast"} == 0')
})

const valuesOf = (pod: { spec: { containers: { env: { name: string; value: string }[] }[] } }, variable: string) =>
  pod.spec.containers[0]?.env.filter(({ name }) => name === variable).map(({ value }) => value)

t.test("a variable in env replaces the chart's own", async (t) => {
  const pod = await podOf(`${existing} --set env.HOLDFAST_SAFE_STOP=false --set-json env.HOLDFAST_MEMORY_BYTES=2e8`)
  t.same(valuesOf(pod, 'HOLDFAST_SAFE_STOP'), ['false'])
  t.same(valuesOf(pod, 'HOLDFAST_MEMORY_BYTES'), ['200000000'])
})

t.test("a variable that replaces the chart's own can refer to an earlier one in env", async (t) => {
  const values = 'env.A_ZONE=example,env.DOMAIN=nodes,env.HOLDFAST_HTTP_URL=https://$(HOLDFAST_ID).$(A_ZONE)'
  const flags = `${existing} --set '${values}'`
  // Kubernetes expands only the variables that come earlier in the list.
  const rendered = await run(`${template} ${flags} --show-only templates/stateful-set.yaml`)
  for (const name of new Set(Array.from(rendered.matchAll(/\$\((\w+)\)/g), ([, used]) => used)))
    t.ok(rendered.split(`$(${name})`)[0]?.includes(`name: ${name}\n`), `${name} is set before it is used`)
  const endpoints = valuesOf(await podOf(flags), 'HOLDFAST_ENDPOINTS')
  t.same(endpoints, ['https://$(HOLDFAST_ID).$(DOMAIN):7100'], "the CLI in a pod still calls the pod's own node")
})

t.test("a variable in env can extend the chart's own value", async (t) => {
  const pod = await podOf(`${existing} --set 'env.HOLDFAST_HTTP_URL=$(HOLDFAST_HTTP_URL)/'`)
  t.same(valuesOf(pod, 'HOLDFAST_HTTP_URL'), ['https://$(HOLDFAST_ID).$(DOMAIN):7100/'])
})

t.test('the preferred leaders are passed to the nodes', async (t) => {
  const pod = await podOf(`${existing} --set 'preferredLeaders={holdfast-2,holdfast-0}'`)
  t.same(valuesOf(pod, 'HOLDFAST_PREFERRED_LEADERS'), ['holdfast-2,holdfast-0'])
})

t.test('identities are replicated by default, unless the values provide the access file', async (t) => {
  const cases = {
    'members=3': ['true'],
    'access.replicated=false': [],
    'access.existingSecret=own': [],
    'access.existingSecret=own,access.replicated=true': ['true'],
  }
  for (const [values, expected] of Object.entries(cases))
    t.same(
      valuesOf(await podOf(`--set tls.source=existing,${values}`), 'HOLDFAST_REPLICATE_IDENTITIES'),
      expected,
      values,
    )
})

t.test('wrong values are rejected with their name', async (t) => {
  const cases = {
    'image.repository=': /image.repository/,
    'image.repository=registry.example:5000/holdfast:1': /Set image.tag instead/,
    'members=4': /members.*3, 5/,
    'preferredLeaders={n1}': /preferredLeaders names "n1".*holdfast-0, holdfast-1, holdfast-2/,
    'redis.enable=true': /redis.*enable/,
    'backup.enabled=true': /needs backup.claim/,
    'backup.enabled=true,backup.claim=backups,backup.keep=null': /backup.keep is blank/,
    'monitoring.podMonitor=true': /needs monitoring.keySecret/,
    'tls.alsoTrust=2': /needs tls.source=generated/,
    'restore=true,join=true': /Set join=false/,
    'access.existingSecret=,access.file=access.json': /access.file is not JSON/,
  }
  for (const [values, expected] of Object.entries(cases)) {
    const output = await run(`! ${template} ${existing} --set ${values} 2>&1`)
    t.match(output, expected, values)
  }
})
