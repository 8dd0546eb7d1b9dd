// Checks without a cluster the packaged Helm chart, and its features for particular environments.
import t from 'tap'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ownRelease } from '../../../src/base/version.ts'
import { readConfig } from '../../../src/server/config.ts'
import { testRules } from '../../support/rule-tests.ts'
import { root } from '../../support/checkout.ts'
import { directory, existing, objectsOf, podOf, run, template } from './chart.ts'

t.test('the release command packages the chart', async (t) => {
  await run(`'${process.execPath}' scripts/pack/release.mjs --only chart --into '${directory}/release'`)
  const archive = `charts/holdfast-${ownRelease}.tgz`
  t.equal(await run(`cd '${directory}/release' && sha256sum --check SHA256SUMS`), `${archive}: OK`)
  await run(`helm lint --strict '${directory}/release/${archive}' --set image.repository=holdfast`)
})

t.test('the alerts of a release cover its own cluster, and no other', async (t) => {
  const rulesOf = async (values: string): Promise<string> => {
    const objects = await objectsOf(`${template} --set monitoring.rules=true,${values}`)
    return JSON.stringify(objects['PrometheusRule/holdfast'].spec)
  }
  const text = await rulesOf('monitoring.podMonitor=true')
  const selectors = new Set(text.replaceAll('\\"', '"').match(/(?<=\bup)\{.*?\}|(?<=\bholdfast_\w+)\b\W.*?\}/g))
  t.same(
    [...selectors],
    [
      '{job="holdfast", namespace="holdfast"}',
      '{job="holdfast", namespace="holdfast", limit!~"memory|connections|identity"}',
    ],
  )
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
