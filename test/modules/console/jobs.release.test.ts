// Tests how the console shows scheduled jobs, and that its buttons start runs.
import t from 'tap'
import { TestCluster } from '../../../src/testing/index.ts'
import { call } from '../../support/processes/http-client.ts'
import { findings } from './accessibility.ts'
import { column, launch, open, visit } from './browser.ts'
import { post, take } from './sample-data.ts'

t.setTimeout(600_000)

t.test(
  'an operator sees an overdue job and the cause of a failure, retries the run and starts an extra one',
  async (t) => {
    const browser = await launch()
    t.teardown(() => browser.close())
    const cluster = await TestCluster.start({ nodes: 1 })
    t.teardown(() => cluster.stop())
    const [url = ''] = cluster.endpoints
    const once = '2020-01-01T02:00:00Z'
    const token = await take(url, 'backup', { once, maxAttempts: 1 })
    await post(url, 'backup', 'release', { token, outcome: 'failed', cause: '<b>disk</b> full' })
    for (const [job, dueAt] of Object.entries({ backup: '2020-01-02T02:00:00Z', fresh: '2999-01-01T00:00:00Z' }))
      await call(`${url}/v1/jobs/${job}/schedule`, { body: { dueAt } })

    const page = await open(t, browser, url)
    t.same(await column(page, 'Jobs', 3), ['overdue'])
    await visit(page, { place: 'jobs', heading: 'Jobs' })
    t.same(await column(page, 'Jobs', 7), ['<b>disk</b> full', ''])

    await visit(page, { place: 'job?name=backup', heading: 'backup' })
    t.same(await findings(page), [])
    await page.getByRole('button', { name: 'Retry', exact: true }).click()
    await page.getByRole('button', { name: 'Retry this run' }).click()
    await page.getByRole('definition').getByText(once).waitFor()
    await page.getByRole('button', { name: 'Run now' }).click()
    await page.getByRole('button', { name: 'Run this job now' }).click()
    await page.getByRole('definition').getByText('+00:00').waitFor()
    t.same(await column(page, 'Runs', 2), ['failed'])

    await cluster.client().pause('backup', { reason: 'wrong totals' })
    await page.getByText('wrong totals').waitFor()
    t.same([await page.getByText('overdue').count(), await findings(page)], [0, []])
    await visit(page, { place: 'jobs', heading: 'Jobs' })
    t.same(await column(page, 'Jobs', 3), ['paused', 'no runs'])
    await visit(page, { place: 'jobs?only=failed', heading: 'Jobs' })
    await t.resolves(page.getByText('No failed or overdue jobs').waitFor())

    for (const cron of ['30 2 * * *', '<b>daily</b>']) {
      const body = { dueAt: '2999-01-01T00:00:00Z', expression: { cron, timeZone: '<i>UTC</i>' } }
      await call(`${url}/v1/jobs/fresh/schedule`, { body })
    }
    await visit(page, { place: 'job?name=fresh', heading: 'fresh' })
    await page.getByText('Also announced').waitFor()
    const shown = ['<b>daily</b> (<i>UTC</i>)', '30 2 * * * (<i>UTC</i>)', 'No runs']
    t.same([await page.getByRole('definition').allInnerTexts(), await findings(page)], [shown, []])
    await visit(page, { place: 'jobs', heading: 'Jobs' })
    t.same(await column(page, 'Jobs', 7), ['', shown[0]])
  },
)

t.test('the page of a job shows its 100 most recent runs, even if their failures fill more than a page', async (t) => {
  const browser = await launch()
  t.teardown(() => browser.close())
  const cluster = await TestCluster.start({ nodes: 1 })
  t.teardown(() => cluster.stop())
  const [url = ''] = cluster.endpoints
  const label = '€'.repeat(256)
  const runs = Array.from({ length: 110 }, (_, index) => `run-${index}`)
  for (const once of runs)
    for (let attempt = 0; attempt < 7; attempt++) {
      const token = await take(url, 'flaky', { once, owner: label, maxAttempts: 7 })
      await post(url, 'flaky', 'release', { token, outcome: 'failed', cause: label })
    }

  const page = await open(t, browser, url)
  await visit(page, { place: 'job?name=flaky', heading: 'flaky' })
  t.same(await column(page, 'Runs', 1), runs.toReversed().slice(0, 100))
})
