// The API explorer at /docs, in a real browser.
import t from 'tap'
import { TestCluster } from '../../src/testing/index.ts'
import { launch, open } from './browser.ts'

t.test('"Try it out" acquires a lock with the example as it is', async (t) => {
  await using cluster = await TestCluster.start({ nodes: 1 })
  const browser = await launch()
  t.teardown(() => browser.close())
  const page = await open(t, browser, `${cluster.endpoints[0]}/docs/`)
  await page.locator('#operations-locks-acquireLock .opblock-summary-control').click()
  await page.getByRole('button', { name: 'Try it out' }).click()
  const responded = page.waitForResponse(/\/acquire$/)
  await page.getByRole('button', { name: 'Execute' }).click()
  t.match(await (await responded).json(), { lock: 'report', token: Number })
})
