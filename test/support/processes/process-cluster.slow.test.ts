import { execFileSync } from 'node:child_process'
import t from 'tap'
import { fromRoot } from '../checkout.ts'
import { freePort } from './process-cluster.ts'

const module = fromRoot('test/support/processes/process-cluster.ts')

t.test('a port is not given to a second process, even while no server listens on it', async (t) => {
  const port = await freePort()
  // The other process draws the same port first.
  const other = `import { freePort } from ${JSON.stringify(module)}
    const { random } = Math
    Math.random = () => ((Math.random = random), ${(port - 15_000.5) / 15_000})
    console.log(await freePort())`
  t.not(Number(execFileSync(process.execPath, ['--input-type=module', '-e', other])), port)
})
