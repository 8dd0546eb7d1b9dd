// Checks that the alerts and dashboard in docs/monitoring use only metrics that a node exports.
import t from 'tap'
import { lstatSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { scrapeProcess } from '../../../scripts/reference/scrape.ts'
import { acquire, eventually, get, lockPath, post } from '../../support/http/calling.ts'
import { startOneMember } from '../../support/http/one-member.ts'
import { build, root } from '../../support/checkout.ts'

const directory = join(root, 'docs/monitoring')

build()
const withTls = await scrapeProcess()

/** Returns the names of all series that a node exports after serving a queued acquire. */
async function seriesOfNode(): Promise<ReadonlySet<string>> {
  await using member = await startOneMember()
  const { app, node } = member
  const { token } = (await acquire(app, 'a', { once: 'a run' })).body
  const waiting = acquire(app, 'a', { waitMs: 60_000 })
  await eventually(() => (node.replica?.calls.queued === 1 ? true : null))
  await post(app, lockPath('a', 'release'), { token })
  await waiting
  await post(app, '/v1/jobs/a/schedule', { dueAt: '2030-01-01T00:00:00Z' })
  const text = (await get(app, '/metrics')).text + withTls
  const shown = [...text.matchAll(/^(holdfast_\w+)/gm)].map(([name]) => name)
  // Peer metrics have samples only on a leader with followers, and others only with files to reload or identities.
  const declared = [...text.matchAll(/^# TYPE (holdfast_(?:peer|config|identity)_\w+)/gm)].map(([, name = '']) => name)
  return new Set([...shown, ...declared])
}

for (const file of ['alerts.yml', 'dashboard.json']) {
  t.test(`every metric in docs/monitoring/${file} is exported by a node`, async (t) => {
    const asked = readFileSync(join(directory, file), 'utf8').match(/\bholdfast_\w+/g) ?? []
    const has = await seriesOfNode()
    t.ok(asked.length > 10)
    t.same(
      asked.filter((name) => !has.has(name)),
      [],
    )
  })
}

t.test('every alert is documented and has a test', async (t) => {
  const alerts = [...readFileSync(join(directory, 'alerts.yml'), 'utf8').matchAll(/- alert: (\w+)/g)]
  const page = readFileSync(join(root, 'docs/operations/monitoring.md'), 'utf8')
  const tests = readFileSync(join(root, 'test/system/monitoring/alerts.test.yml'), 'utf8')
  t.ok(alerts.length > 10)
  for (const [, name = ''] of alerts) {
    t.ok(page.includes(`\`${name}\``), `${name} is in docs/operations/monitoring.md`)
    t.match(tests, new RegExp(`alertname: ${name}\n`), `${name} has a test in which it fires`)
  }
})

t.test('an end-to-end test injects the failure of every alert, except the one that only a bug can raise', async (t) => {
  const alerts = readFileSync(join(directory, 'alerts.yml'), 'utf8').match(/(?<=- alert: )\w+/g) ?? []
  const tests = ['alerts.lease.release', 'slow-failures.release']
    .map((name) => readFileSync(join(root, `test/system/monitoring/end-to-end/${name}.test.ts`), 'utf8'))
    .join()
  t.same(
    alerts.filter((name) => !tests.includes(`${name}: `)),
    ['HoldfastStatesDiffer'],
  )
})

t.test('the Helm chart has a copy of the alerts, because npm does not pack symbolic links', async (t) => {
  const copy = join(root, 'deploy/helm/alerts.yml')
  t.ok(lstatSync(copy).isFile(), 'it is a regular file')
  t.equal(
    readFileSync(copy, 'utf8'),
    readFileSync(join(directory, 'alerts.yml'), 'utf8'),
    'to update it, run: cp docs/monitoring/alerts.yml deploy/helm',
  )
})
