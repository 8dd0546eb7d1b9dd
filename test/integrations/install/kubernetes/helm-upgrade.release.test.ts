// Upgrades an installation of the chart of 0.4.0 in place, and rotates its secrets with the documented commands. The
// pods run the current build throughout, because test/system/released covers the upgrade of the nodes themselves. Each test
// depends on the state that the previous one left.
import t from 'tap'
import { commandsBelow } from '../../../support/docs/pages.ts'
import { root } from '../../../support/checkout.ts'
import { KubernetesCluster } from './cluster.ts'
import { eventually } from './eventually.ts'
import { holdLock } from './holder.ts'
import { holdfastImage } from './images.ts'

t.setTimeout(1_800_000)

const cluster = await KubernetesCluster.start(t, { aliases: [holdfastImage('0.4.0')] })
const run = cluster.shell
const endpoints = [0, 1, 2].map((n) => `https://holdfast-${n}.nodes.holdfast.svc:7100`).join()
const as = (key: string): string =>
  `export HOLDFAST_KEY_FILE=${key}.key HOLDFAST_CA_FILE=ca.pem HOLDFAST_ENDPOINTS=${endpoints}`
const follow = (heading: string): Promise<string> =>
  run(`${as('admin')}\n${commandsBelow('docs/reference/kubernetes.md', heading)}`)
const upgrade = (flags: string): Promise<string> =>
  run(`helm upgrade holdfast deploy/helm -n holdfast --reuse-values ${flags} --wait`)
const addKey = (name: string): Promise<string> =>
  run(`holdfast key add ${name} --file access.json --hold '*' >${name}.key`)

await run(`git -C '${root}' archive --prefix=former/ 1054e690:deploy/helm | tar -x`)
await addKey('billing')
await run(
  commandsBelow('docs/operations/install/helm.md', 'Install').replace(
    'deploy/helm',
    'former --set-file access.file=access.json',
  ),
)
const releaseLock = await holdLock(run, as('billing'))

t.test('an upgrade keeps the access file in force', async (t) => {
  await addKey('search')
  const notes = await upgrade('--set-file access.file=access.json --set join=true,tls.extraHosts={locks.example}')
  t.match(notes, 'the certificate in use does not name locks.example')
  t.notMatch(await run('kubectl -n holdfast get statefulset holdfast -o yaml'), /REPLICATE/)
  t.match(await run(`${as('search')}; holdfast whoami`), 'search')
})

t.test('after opting in, the cluster has the identities, and the chart rejects a changed file', async (t) => {
  await follow('Identities')
  await eventually('the identities are replicated', () =>
    run(`${as('admin')}; holdfast identity add reports --hold r/`),
  )
  await addKey('late')
  await t.rejects(upgrade('--set-file access.file=access.json'), /would have no effect/)
  await t.rejects(upgrade('--set access.replicated=false'), /cannot be turned off/)
  await upgrade('--set access.file=')
  await eventually('the pods have the current file', () =>
    run(`for pod in holdfast-{0,1,2}; do
      [ "$(kubectl -n holdfast exec $pod -- cat /etc/holdfast/access/access.json | base64 -w0)" = \\
        "$(kubectl -n holdfast get secret holdfast-access -o 'jsonpath={.data.access\\.json}')" ]
    done`),
  )
  t.match(await run(`${as('search')}; holdfast whoami`), 'search')
  await t.resolves(run(`${as('admin')}; holdfast status`))
})

t.test('the keys can be rotated', async (t) => {
  await run('cp admin.key old.key')
  await follow('Rotate the generated keys')
  await t.rejects(run(`${as('old')}; holdfast ls`), /was revoked/)
  await t.resolves(run(`${as('backup')}; holdfast backup rotated.backup`))
})

t.test('a rotation replaces both CAs, and adds the new host name', async (t) => {
  await run('cp ca.pem old.pem')
  const output = await follow('Rotate the generated certificates')
  t.notMatch(output.split('has been upgraded').at(-1), 'WARNING')
  await t.resolves(run(`${as('admin')}; holdfast status`))
  await t.rejects(run(`${as('admin')} HOLDFAST_CA_FILE=old.pem; holdfast ls --timeout 3s`), /untrusted CA/)
  const target = 'locks.example:7100:holdfast-0.nodes.holdfast.svc:7100'
  await t.resolves(run(`curl -fs --cacert ca.pem --connect-to ${target} https://locks.example:7100/healthz`))
})

t.test('a lock was held throughout', async (t) => {
  t.equal(cluster.pods.fewestRunning(), 2)
  t.equal(await releaseLock(), 'held throughout')
})
