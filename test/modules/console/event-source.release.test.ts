// Tests the event stream with a browser's EventSource.
import t from 'tap'
import { TestCluster } from '../../../src/testing/index.ts'
import { launch, open } from './browser.ts'

t.setTimeout(600_000)

const browser = await launch()
t.teardown(() => browser.close())

t.test('an EventSource reconnects through a loss of quorum, and misses no event', async (t) => {
  await using cluster = await TestCluster.start()
  const [n1 = '', n2 = ''] = cluster.endpoints
  const page = await open(t, browser, `${n1}/healthz`)
  await page.evaluate(`{
    globalThis.heard = []
    globalThis.source = new EventSource('/v1/events?prefix=')
    for (const type of ['reset', 'synced', 'granted', 'dropped'])
      source.addEventListener(type, ({ data }) => heard.push([type, JSON.parse(data).lock].join(' ').trim()))
  }`)
  const until = async (condition: string): Promise<void> => {
    while (!(await page.evaluate(`source.readyState === EventSource.CLOSED || ${condition}`))) await cluster.advance(50)
  }
  await until(`heard.includes('synced')`)

  const partition = cluster.partition(['n1'])
  await cluster.client({ endpoints: [n2], followLeader: false, timeoutMs: 60_000 }).acquire('meanwhile')
  // The first `dropped` event ends the stream, and the second is the response to a reconnection.
  await until(`heard.filter((event) => event === 'dropped').length >= 2`)
  await partition.heal()
  await until(`heard.at(-1) === 'synced'`)

  t.same(await page.evaluate(`heard.filter((event) => event !== 'dropped')`), [
    'reset',
    'synced',
    'granted meanwhile',
    'synced',
  ])
})
