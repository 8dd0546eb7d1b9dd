// Runs the Node.js client and both interfaces of the Python client through the cells that they share.
import t from 'tap'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { edited } from '../../mutants/mutant.ts'
import { pythonEnvironment, pythons } from '../../python/python.ts'
import { compiled, root } from '../../support/compiled.ts'
import { clientMutants } from './client-mutants.ts'
import { runMatrix, startTestbed } from './driver.ts'
import { faults } from './faults.ts'
import { features, recipes } from './protocol.ts'

t.setTimeout(600_000)

const variables = Object.entries(pythonEnvironment).map(([name, value]) => `${name}=${value}`)
const python = ['env', ...variables, pythons.oldest, join(root, 'test/conformance/external/python_adapter.py')]
const adapters = {
  'Node.js': [process.execPath, compiled('test/conformance/external/node-adapter.js')],
  'blocking Python': [...python, 'blocking'],
  asyncio: [...python, 'asyncio'],
}

t.test('the clients behave alike', async (t) => {
  const testbed = await startTestbed(t)
  t.jobs = Object.keys(adapters).length
  for (const [name, command] of Object.entries(adapters))
    void t.test(name, async (t) => {
      t.has(await runMatrix(t, testbed, { name, command }), { recipes, features }, 'no cell is left out')
    })
})

t.test('every fault has a client mutant, and every mutant still applies', async (t) => {
  t.same(new Set(clientMutants.map(({ fault }) => fault)), new Set(Object.keys(faults)))
  for (const edit of clientMutants.flatMap(({ edits }) => edits))
    t.doesNotThrow(() =>
      edited(readFileSync(join(pythonEnvironment.PYTHONPATH, 'holdfast', edit.file), 'utf8'), [edit]),
    )
})
