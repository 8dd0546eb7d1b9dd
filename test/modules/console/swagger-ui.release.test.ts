// The API explorer at /docs, in a real browser.
import t from 'tap'
import { TestCluster } from '../../../src/testing/index.ts'
import { launch, open } from './browser.ts'
import { post } from './sample-data.ts'

t.setTimeout(600_000)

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

t.test('the page says what to change in an example, and links to the console', async (t) => {
  await using cluster = await TestCluster.start({ nodes: 1 })
  const browser = await launch()
  t.teardown(() => browser.close())
  const [url = ''] = cluster.endpoints
  const page = await open(t, browser, `${url}/docs`)
  const acquire = page.locator('#operations-locks-acquireLock')
  await acquire.locator('.opblock-summary-control').click()
  await acquire.getByRole('button', { name: 'Try it out' }).click()
  await acquire.locator('.examples-select select').first().selectOption('waiting')
  const execute = async () => {
    const responded = page.waitForResponse(/\/acquire$/)
    await acquire.getByRole('button', { name: 'Execute' }).click()
    return (await responded).json()
  }
  await post(url, 'report', 'release', { token: (await execute()).token })
  t.match(await execute(), { code: 'already_released', detail: /send a new `requestId`$/ })
  t.match(await acquire.innerText(), 'Change requestId for each new acquire')

  await page.locator('#operations-locks-releaseLock .opblock-summary-control').click()
  await page.getByText('Replace token with the fencing token').waitFor()
  for (const path of ['docs', 'docs/', 'docs/static/']) {
    await page.goto(`${url}/${path}`)
    await page.getByRole('link', { name: 'Open the web console' }).click()
    await t.resolves(page.getByRole('heading', { name: 'The only member is up' }).waitFor(), path)
  }
})
