// Runs the Node.js client and both interfaces of the Python client through every cell.
import t from 'tap'
import { adapters } from './adapters.ts'
import { runMatrix, startTestbed } from './driver.ts'
import { features, recipes } from './protocol.ts'

t.setTimeout(600_000)

t.test('the clients behave alike', async (t) => {
  const testbed = await startTestbed(t)
  t.jobs = Object.keys(adapters).length
  for (const [name, command] of Object.entries(adapters))
    void t.test(name, async (t) => {
      t.has(await runMatrix(t, testbed, { name, command }), { recipes, features }, 'no cell is left out')
    })
})
