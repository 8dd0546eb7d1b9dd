// Runs the Node.js client and both interfaces of the Python client through every cell, and the example client
// through every cell of its one recipe.
import t from 'tap'
import { adapters, pythonAdapter } from './adapters.ts'
import { runMatrix, startTestbed } from './driver.ts'
import { features, hasFeature, recipes, workerRecipes } from './protocol.ts'

t.setTimeout(900_000)

t.test('the clients behave alike', async (t) => {
  const testbed = await startTestbed(t)
  // The clients run one after another. This process carries all their connections, and the waiters of several clients
  // together would delay renewals by more than the cells allow.
  for (const [name, command] of Object.entries(adapters))
    await t.test(name, async (t) => {
      // The Node.js client plans for itself, and test/modules/client covers its workers.
      const expected = [...features, ...(name === 'Node.js' ? [] : workerRecipes)]
      const adapter = await runMatrix(t, testbed, { name, command })
      const lacking = expected.filter((feature) => !hasFeature(adapter, feature))
      t.same([adapter.recipes, lacking], [recipes, []], 'no cell is left out')
    })
  await t.test('examples/python', async (t) => {
    await runMatrix(t, testbed, {
      name: 'example',
      command: pythonAdapter('example'),
      lacks: ['modes', 'close', 'limits'],
    })
  })
})
