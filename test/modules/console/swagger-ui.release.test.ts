// The API explorer at /docs, in a real browser.
import t from 'tap'
import { TestCluster } from '../../../src/testing/index.ts'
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

t.test('a name that is typed as its hint shows it reaches the node unchanged', async (t) => {
  await using cluster = await TestCluster.start({ nodes: 1 })
  const browser = await launch()
  t.teardown(() => browser.close())
  const page = await open(t, browser, `${cluster.endpoints[0]}/docs/`)
  for (const [operation, parameter, field] of [
    ['locks-acquireLock', 'lock', 'lock'],
    ['jobs-readJob', 'lock', 'job'],
    ['partitions-readGroup', 'group', 'group'],
  ] as const) {
    const block = page.locator(`#operations-${operation}`)
    await block.locator('.opblock-summary-control').click()
    await block.getByRole('button', { name: 'Try it out' }).click()
    const row = block.locator(`tr[data-param-name="${parameter}"]`)
    t.match(await row.innerText(), /the plain name, such as jobs\/report/)
    for (const name of ['jobs/report', 'café + 100% ?a=b#c']) {
      await row.getByRole('textbox').fill(name)
      // The page takes over a value after a delay, or when its field loses the focus.
      await row.getByRole('textbox').blur()
      const responded = page.waitForResponse(/\/v1\//)
      await block.getByRole('button', { name: 'Execute' }).click()
      t.has(await (await responded).json(), { [field]: name }, operation)
    }
  }
})
