// Checks without a cluster that the Helm chart renders, rejects wrong values, and agrees with the plain manifests.
import t from 'tap'
import { X509Certificate } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseAccessFile } from '../../src/access/access-file.ts'
import { hashKey } from '../../src/access/access-keys.ts'
import { ownRelease } from '../../src/base/version.ts'
import { testRules } from '../monitoring/rule-tests.ts'
import { readConfig } from '../../src/server/config.ts'
import { root } from '../support/compiled.ts'
import { hostShell, installed } from './shell.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'

t.setTimeout(300_000)

const directory = temporaryDirectory(t)
const run = (commands: string) =>
  hostShell(`export PATH='${installed.helm}/bin':$PATH HOME='${directory}'; ${commands}`)
const template = 'helm template holdfast deploy/helm -n holdfast --set image.repository=registry.example/holdfast'
const existing = '--set tls.source=existing,access.existingSecret=holdfast-access'

/** Returns the objects that a command prints, by kind and name. Lists of named items are sorted. */
async function objectsOf(command: string) {
  const toJson = `kubectl patch --local -f - --type merge -p '{"metadata": {"namespace": null}}' -o json`
  const lines = await run(`${command} | ${toJson} | jq -c 'if .kind == "List" then .items[] else . end'`)
  const sorted = (_key: string, value: unknown): unknown =>
    Array.isArray(value) ? value.toSorted((a, b) => String(a.name).localeCompare(String(b.name))) : value
  const objects = lines.split('\n').map((line) => JSON.parse(line, sorted))
  return Object.fromEntries(objects.map((object) => [`${object.kind}/${object.metadata.name}`, object]))
}

t.test('the chart is valid, and has the version of this release', async (t) => {
  await run('helm lint --strict deploy/helm --set image.repository=holdfast')
  t.match(
    await run('helm show chart deploy/helm'),
    new RegExp(`appVersion: ${ownRelease}\n.*version: ${ownRelease}$`, 's'),
  )
})

t.test('the release command packages the chart', async (t) => {
  await run(`'${process.execPath}' scripts/pack/release.mjs --only chart --into '${directory}/release'`)
  const archive = `charts/holdfast-${ownRelease}.tgz`
  t.equal(await run(`cd '${directory}/release' && sha256sum --check SHA256SUMS`), `${archive}: OK`)
  await run(`helm lint --strict '${directory}/release/${archive}' --set image.repository=holdfast`)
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

t.test('the alerts of a release cover its own cluster, and no other', async (t) => {
  const rulesOf = async (values: string): Promise<string> => {
    const objects = await objectsOf(`${template} --set monitoring.rules=true,${values}`)
    return JSON.stringify(objects['PrometheusRule/holdfast'].spec)
  }
  const text = await rulesOf('monitoring.podMonitor=true')
  const selectors = new Set(text.replaceAll('\\"', '"').match(/(?<=\bup)\{.*?\}|(?<=\bholdfast_\w+)\b\W.*?\}/g))
  t.same([...selectors], ['{job="holdfast", namespace="holdfast"}'])
  const rules = join(directory, 'rules.json')
  writeFileSync(rules, text)
  const { status, output } = testRules({
    rules,
    directory,
    failing: { job: 'holdfast', namespace: 'holdfast' },
    healthy: [
      { job: 'holdfast', namespace: 'staging' },
      { job: 'holdfast-2', namespace: 'holdfast' },
    ],
  })
  t.equal(status, 0, output)
  t.match(
    await rulesOf('monitoring.podMonitor=false'),
    'namespace=~\\"holdfast|\\"',
    'a custom scrape need not set the namespace',
  )
})

t.test('with cert-manager, the pods mount the issued secrets, and the members have a CA of their own', async (t) => {
  const objects = await objectsOf(`${template} --set tls.source=cert-manager,tls.issuerRef.name=company`)
  const [, members, web] = objects['StatefulSet/holdfast'].spec.template.spec.volumes
  t.has(objects['Certificate/holdfast-web'].spec, { ...web.secret, issuerRef: { name: 'company' } })
  t.has(objects['Certificate/holdfast-members'].spec, {
    ...members.secret,
    issuerRef: { name: 'holdfast-members-ca' },
    usages: ['digital signature', 'server auth', 'client auth'],
  })
  t.equal(
    objects['Issuer/holdfast-members-ca'].spec.ca.secretName,
    objects['Certificate/holdfast-members-ca'].spec.secretName,
  )
})

const podOf = async (flags: string) => (await objectsOf(`${template} ${flags}`))['StatefulSet/holdfast'].spec.template
const valuesOf = (pod: { spec: { containers: { env: { name: string; value: string }[] }[] } }, variable: string) =>
  pod.spec.containers[0]?.env.filter(({ name }) => name === variable).map(({ value }) => value)

t.test('the longest release names give distinct member IDs that a node accepts, and short ones are kept', async (t) => {
  const nameOf = async (release: string): Promise<string> => {
    const objects = await objectsOf(`${template.replace('template holdfast', `template ${release}`)} ${existing}`)
    return Object.values(objects).find(({ kind }) => kind === 'StatefulSet').metadata.name
  }
  const names = [await nameOf('a'.repeat(22)), await nameOf('a'.repeat(53)), await nameOf(`${'a'.repeat(52)}b`)]
  t.equal(new Set(names).size, 3)
  for (const name of names) t.doesNotThrow(() => readConfig(['--id', `${name}-4`, '--members', `${name}-4=h:1`], {}))
  t.equal(await nameOf('a'.repeat(21)), `${'a'.repeat(21)}-holdfast`)
})

t.test('a parent chart can enable the chart and choose its name', async (t) => {
  const dependency = '{ name: holdfast, version: "*", condition: holdfast.enabled }'
  await run(`cd '${directory}'; mkdir -p app/charts; cp -r '${root}deploy/helm' app/charts/holdfast
    echo '{ apiVersion: v2, name: app, version: 1.0.0, dependencies: [${dependency}] }' >app/Chart.yaml`)
  const values = 'holdfast.enabled=true,holdfast.image.repository=holdfast,holdfast.fullnameOverride=locks'
  t.ok((await objectsOf(`helm template app '${directory}/app' --set ${values}`))['StatefulSet/locks'])
})

t.test('OpenShift chooses the group, unless a value does', async (t) => {
  const openShift = `${existing} --api-versions security.openshift.io/v1`
  t.equal((await podOf(openShift)).spec.securityContext.fsGroup, undefined)
  const chosen = await podOf(`${openShift} --set podSecurityContext.fsGroup=1000680000`)
  t.has(chosen.spec.securityContext, { fsGroup: 1_000_680_000, runAsNonRoot: true })
})

t.test('the nodes and the backup job opt out of sidecars, unless a value asks for them', async (t) => {
  const backup = `${existing} --set backup.enabled=true,backup.claim=b,backup.keySecret=k,backup.podAnnotations.a=b`
  const { metadata } = (await objectsOf(`${template} ${backup}`))['CronJob/holdfast-backup'].spec.jobTemplate.spec
    .template
  t.has(metadata, {
    labels: { 'sidecar.istio.io/inject': 'false' },
    annotations: { 'linkerd.io/inject': 'disabled', a: 'b' },
  })
  for (const values of ['allowSidecars=true', String.raw`'podAnnotations.linkerd\.io/inject=enabled'`])
    t.notMatch(JSON.stringify((await podOf(`${existing} --set ${values}`)).metadata), /istio|disabled/, values)
})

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
    'redis.enable=true': /redis.*enable/,
    'backup.enabled=true': /needs backup.claim/,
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
